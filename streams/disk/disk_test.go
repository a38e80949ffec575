package disk_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"shoal/streams/disk"
	"shoal/streams/disk/disktest"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestLock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "store")
	for range 2 {
		dir, err := disk.Open(path)
		must(t, err)
		if _, err := disk.Open(path); !errors.Is(err, disk.ErrLocked) || !strings.Contains(err.Error(), path) {
			t.Errorf("got %v, want a locked directory", err)
		}
		must(t, dir.Close())
	}
}

func TestRealAndSimulatedDiskAgree(t *testing.T) {
	dir, err := disk.Open(t.TempDir())
	must(t, err)
	defer dir.Close()
	for name, fs := range map[string]disk.FS{"real": dir, "simulated": disktest.New(1).FS()} {
		t.Run(name, func(t *testing.T) {
			f, err := fs.Create("a")
			must(t, err)
			_, err = f.WriteAt([]byte("end"), 2*disk.PageSize)
			must(t, err, f.Pace(disk.PageSize, disk.PageSize), f.Sync(), f.Close(), fs.Rename("a", "b"), fs.SyncDir())
			if _, err := fs.Open("a"); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("opening the old name: %v", err)
			}
			if names, err := fs.List(); !slices.Equal(names, []string{"b"}) {
				t.Errorf("listed %v, error %v", names, err)
			}
			if free, err := fs.Free(); free <= 0 {
				t.Errorf("%d bytes free, error %v", free, err)
			}

			f, err = fs.OpenDirect("b")
			must(t, err)
			page := disk.Pages(1)
			copy(page, "start")
			_, err = f.WriteAt(page, 0)
			must(t, err, f.Close())

			f, err = fs.Open("b")
			must(t, err, fs.Remove("b"))
			defer f.Close()
			got, want := disk.Pages(3), slices.Concat(page, disk.Pages(1), []byte("end"))
			n, err := f.ReadAt(got, 0)
			if size, _ := f.Size(); err != io.EOF || size != int64(n) || !bytes.Equal(got[:n], want) {
				t.Errorf("read %d of %d bytes, error %v", n, size, err)
			}
		})
	}
}

func TestSimulatedPowerCutKeepsAnySubsetOfPages(t *testing.T) {
	outcomes := map[[3]byte]bool{}
	for seed := range uint64(200) {
		d := disktest.New(seed)
		d.Put("a", disk.Pages(3))
		f, err := d.FS().OpenDirect("a")
		must(t, err)
		pages := disk.Pages(3)
		pages[0], pages[disk.PageSize], pages[2*disk.PageSize] = 1, 1, 1
		f.WriteAt(pages, 0)
		if d.Kill(); !bytes.Equal(d.Bytes("a"), pages) || !errors.Is(f.Sync(), disktest.ErrCrashed) {
			t.Fatal("Kill must keep the data and end the process")
		}
		d.PowerCut()
		b := d.Bytes("a")
		outcomes[[3]byte{b[0], b[disk.PageSize], b[2*disk.PageSize]}] = true
	}
	if len(outcomes) != 8 {
		t.Errorf("got only %v", outcomes)
	}
}
