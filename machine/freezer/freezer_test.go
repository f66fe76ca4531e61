package freezer

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// newGroup returns a directory with the files of a cgroup whose processes stand still at once.
func newGroup(t *testing.T, dir, state string) string {
	err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(dir+"/cgroup.freeze", []byte(state), 0o600),
		os.WriteFile(dir+"/cgroup.events", []byte("populated 1\nfrozen 1\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func wantStates(t *testing.T, notes, want string, noted int, groups ...string) {
	t.Helper()
	var got []byte
	for _, group := range groups {
		state, _ := os.ReadFile(group + "/cgroup.freeze")
		got = append(got, state...)
	}
	if all, _ := os.ReadDir(notes); string(got) != want || len(all) != noted {
		t.Errorf("the states are %s with %d notes, want %s with %d", got, len(all), want, noted)
	}
}

func TestTheChildThawsWhenItsInputEnds(t *testing.T) {
	dir := t.TempDir()
	notes, groups := dir+"/notes", []string{newGroup(t, dir+"/a", "0"), newGroup(t, dir+"/b", "0")}
	in, agent := io.Pipe()
	said, out := io.Pipe()
	ended := make(chan error)
	go func() { ended <- Child(in, out, notes, groups) }()
	said.Read(make([]byte, 100))
	wantStates(t, notes, "11", 2, groups...)
	agent.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	wantStates(t, notes, "00", 0, groups...)
}

func TestAUsersPauseIsLeftAlone(t *testing.T) {
	dir := t.TempDir()
	groups := []string{newGroup(t, dir+"/a", "0"), newGroup(t, dir+"/b", "1")}
	if Child(strings.NewReader(""), io.Discard, dir+"/notes", groups) == nil {
		t.Error("the pause counts")
	}
	wantStates(t, dir+"/notes", "01", 0, groups...)
}

func TestWhatAKilledChildHasLeftIsThawed(t *testing.T) {
	dir := t.TempDir()
	notes, left, ended := dir+"/notes", newGroup(t, dir+"/a", "0"), newGroup(t, dir+"/b", "0")
	if err := errors.Join(freeze(notes, left), freeze(notes, ended), os.RemoveAll(ended), ThawAll(notes)); err != nil {
		t.Error(err)
	}
	wantStates(t, notes, "0", 0, left)
}

func TestOnlyAContainersOwnGroupIsFound(t *testing.T) {
	root := t.TempDir()
	v2 := newGroup(t, filepath.Join(root, "sys/fs/cgroup/system.slice/docker-abc.scope"), "0")
	hybrid := newGroup(t, filepath.Join(root, "sys/fs/cgroup/unified/docker/abc"), "0")
	sliced := newGroup(t, filepath.Join(root, "sys/fs/cgroup/unified/lab.slice/lab-gpu.slice/docker-abc.scope"), "0")
	newGroup(t, filepath.Join(root, "sys/fs/cgroup"), "0")
	for groups, want := range map[string]string{
		"1:name=systemd:/x\n0::/lab.slice/lab-gpu.slice/docker-abc.scope/container\n": sliced,
		"0::/../docker-abc.scope\n":                                    "",
		"0::/system.slice/docker-abc.scope/init.scope\n":               v2,
		"6:freezer:/docker/abc\n0::/docker/abc\n":                      hybrid,
		"6:freezer:/docker/abc\n0::/system.slice/containerd.service\n": "",
		"6:freezer:/docker/abc\n":                                      "",
	} {
		if got := FindGroup(root, groups, "abc"); got != want {
			t.Errorf("%q gives %q, want %q", groups, got, want)
		}
	}
}
