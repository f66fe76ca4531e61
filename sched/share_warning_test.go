package sched

import (
	"strings"
	"testing"
)

func TestAWarningSaysWhatIsTrueOfTheHosts(t *testing.T) {
	hostWith := func(name string, way Sharing) *Host {
		return &Host{Name: name, GPUs: []GPU{{UUID: name, Memory: 24 << 30, Sharing: way}}}
	}
	hosts := []*Host{hostWith("a", SharingEnforced), hostWith("b", SharingExclusive), hostWith("c", SharingWatched)}
	for host, want := range map[string]string{"a": "8 GiB is enforced: ", "c": "8 GiB is watched: ", "": "8 GiB is enforced on some GPUs"} {
		r := &Request{Host: host, GPUs: []GPURequest{{Share: 8 << 30}}}
		if got := r.WarnOfShare(r.SharingOn(hosts), true); len(got) != 2 || !strings.Contains(got[0], want) || !strings.Contains(got[1], "--rm") {
			t.Errorf("on %q: %q", host, got)
		}
	}
	if got := (&Request{GPUs: make([]GPURequest, 1)}).WarnOfShare(SharingWatched, true); got != nil {
		t.Errorf("for a whole GPU: %q", got)
	}
}
