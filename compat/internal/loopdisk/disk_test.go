package loopdisk

import "testing"

func TestVolumeRefusesOtherFileSystems(t *testing.T) {
	v := volume{image: "/no.img", dir: t.TempDir()}
	if root, err := v.open(); err == nil {
		root.Close()
		t.Error("a directory of the machine was taken for the volume")
	}
}
