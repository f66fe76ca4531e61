package containers

import (
	"io/fs"
	"testing"

	"github.com/docker/docker/api/types/container"
)

// withPasswd gives every file of a container the same text.
type withPasswd struct {
	modes
	text string
}

func (f withPasswd) read(string) ([]byte, error) { return []byte(f.text), nil }

func TestAnUnlistedUIDGetsAnAccountInTheContainersOwnFile(t *testing.T) {
	const listed = "root:x:0:0::/root:/bin/sh\nann:x:1000:1000::/home/ann:/bin/sh"
	plain := modes{"/etc": fs.ModeDir, "/etc/passwd": 0o644}
	alice := []string{"USER=alice", "HOME=/home/alice"}

	for _, c := range []struct {
		why, user, mount string
		env              []string
		files            modes
		want             string // the new line
	}{
		{why: "a lab's user", user: "6701:100", env: alice, files: plain, want: "alice:*:6701:100::/home/alice:/bin/sh"},
		{why: "only a number", user: "6701", files: plain, want: "ddocker-6701:*:6701:0::/:/bin/sh"},
		{why: "a taken name", user: "6701:staff", env: []string{"USER=ann"}, files: plain, want: "ddocker-6701:*:6701:0::/:/bin/sh"},
		{why: "odd variables", user: "6701", env: []string{"USER=a@lab", "HOME=/a:b\nc"}, files: plain, want: "ddocker-6701:*:6701:0::/:/bin/sh"},

		{why: "the image's default", files: plain},
		{why: "root", user: "0:0", files: plain},
		{why: "a name", user: "bob", files: plain},
		{why: "a listed UID", user: "1000:1000", env: alice, files: plain},

		{why: "a mounted file", user: "6701", mount: "/etc/passwd", files: plain},
		{why: "a mounted directory", user: "6701", mount: "/etc", files: plain},
		{why: "a linked file", user: "6701", files: modes{"/etc": fs.ModeDir, "/etc/passwd": fs.ModeSymlink}},
		{why: "a linked directory", user: "6701", files: modes{"/etc": fs.ModeSymlink, "/etc/passwd": 0o644}},
		{why: "no file", user: "6701", files: modes{"/etc": fs.ModeDir}},
	} {
		in := &container.InspectResponse{Config: &container.Config{User: c.user, Env: c.env}, Mounts: []container.MountPoint{{Destination: c.mount}}}
		want := ""
		if c.want != "" {
			want = listed + "\n" + c.want + "\n"
		}

		for _, text := range []string{listed, listed + "\n"} {
			if got := string(addAccount(in, withPasswd{c.files, text})); got != want {
				t.Errorf("%s: got %q, want %q", c.why, got, want)
			}
		}

		// A retry starts the same container again.
		if again := addAccount(in, withPasswd{c.files, want}); want != "" && again != nil {
			t.Errorf("%s: the second start writes %q", c.why, again)
		}
	}
}
