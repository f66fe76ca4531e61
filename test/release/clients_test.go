//go:build release

package release

import (
	"path/filepath"
	"strings"
	"testing"

	"ddocker/test/lab"
)

// checkClients lets each program talk to an agent of the other: h1 is old.
func checkClients(t *testing.T, l *lab.Lab, upgraded *lab.Host, old, current string) {
	t.Helper()
	for program, h := range map[string]*lab.Host{old: upgraded, current: l.Host(1)} {
		t.Setenv("DDOCKER_BIN", program)
		for line, want := range map[string]string{
			"nodes": "TITAN Xp", "nvidia-smi": "TITAN Xp", "top": "3 alive", "raft peers": "leader", "ca ls": "h3", "usage": "USER",
			"why --gpus 9": "never", "images": "busybox", "audit": "/containers/create", "version": "ddocker: ",
		} {
			if out := h.DDocker(t, strings.Fields(line)...); !strings.Contains(out, want) {
				t.Errorf("%s on %s: %q is missing in\n%s", line, h.Name(), want, out)
			}
		}
	}
	t.Setenv("DDOCKER_BIN", current)
	for line, want := range map[string]string{
		"run --secret PATH busybox true":     "too old for --secret",
		"commit --secret PATH before mine:1": "too old for --secret",
		"submit --no-code busybox true":      "too old for jobs",
		"chown root container before":        "older than this program",
		"system df --by owner":               "older ddocker",
	} {
		if r := l.Host(1).Run(strings.Fields("ddocker " + line)...); r.Code == 0 || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s: %q is missing in %+v", line, want, r)
		}
	}
	for h, warns := range map[*lab.Host]bool{l.Host(1): true, upgraded: false} {
		if r := h.Run("ddocker", "raft", "snapshot", "save", filepath.Join(t.TempDir(), "saved")); r.Code != 0 || strings.Contains(r.Stderr, "too old") != warns {
			t.Errorf("a snapshot from %s: %+v", h.Name(), r)
		}
	}
}

// checkBinds mounts directories from a client with a key: one that the hosts share with it, and one of its own.
func checkBinds(t *testing.T, h *lab.Host) {
	t.Helper()
	name := "ann-" + h.Name()
	laptop := h.NewLaptop(t, name)
	h.DDocker(t, "user", "role", name, "admin")
	laptop.Want(t, "mkdir shared; echo seen >shared/file; ddocker run --rm -v ./shared:/data:ro busybox cat /data/file", "seen")
	laptop.Want(t, `mkdir own; unshare -m sh -ec 'mount -t tmpfs own own; cd own; mkdir data; ! ddocker run -v ./data:/data busybox true'; rmdir own`,
		"cannot mount files that only this machine has: .*/own/data .*--code")
	laptop.Want(t, "ddocker why -v ./out:/out", "WARNING: ./out will be created on the container's host")
}
