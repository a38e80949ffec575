package mesh

import "testing"

func TestDigestsAreShort(t *testing.T) {
	t.Parallel()
	s := map[string]map[string]string{driftVersion: {}, "limits": {"a": "1", "b": "2"}, "auth": {}, "cluster": {}, "flags": {}}
	if got := digests(s); len(got) != len(digested)*digestLength || got != digests(s) {
		t.Errorf("digests are %q", got)
	}
	for section := range s {
		before := digests(s)
		s[section]["new"] = "1"
		if changed := digests(s) != before; changed != (section != driftVersion) {
			t.Errorf("%s: changed %v", section, changed)
		}
	}
}
