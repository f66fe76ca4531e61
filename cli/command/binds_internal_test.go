package command

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"ddocker/cli/platform"
)

func TestSomePathsCanOnlyBeALaptops(t *testing.T) {
	for _, c := range []struct {
		system     platform.System
		bind, want string
	}{
		{"windows", `C:\my data:/data:ro`, `C:\my data`},
		{"windows", `c:/data:/data`, `c:/data`},
		{"windows", `\\nas\sets:/data`, `\\nas\sets`},
		{"windows", `~/data:/data`, `~/data`},
		{"windows", `/c/Users/ann:/data`, `/c/Users/ann`},
		{"windows", `//c/Users:/data`, `//c/Users`},
		{"windows", `/u/ann:/data`, ""},
		{"windows", `/data:/data`, ""},
		{"windows", `c:/data:ro`, ""},
		{"linux", `C:\data:/data`, `C:\data`},
		{"linux", `/Users/ann:/data`, ""},
		{"darwin", `/Users/ann:/data`, "/Users/ann"},
		{"darwin", `/Volumes/disk:/data`, "/Volumes/disk"},
		{"darwin", `/Users2:/data`, ""},
		{"darwin", `/nfs/ann:/Users/ann`, ""},
		{"darwin", `data:/data`, ""},
	} {
		if got := findLaptopPath(&container.HostConfig{Binds: []string{c.bind}}, c.system); got != c.want {
			t.Errorf("-v %s on %s: got %q", c.bind, c.system, got)
		}
		if got := findLaptopPath(&container.HostConfig{Mounts: []mount.Mount{{Type: mount.TypeBind, Source: c.want}}}, c.system); got != c.want {
			t.Errorf("--mount of %s on %s: got %q", c.want, c.system, got)
		}
	}
}

func TestTheHostMustHaveThePathsThatTheClientHas(t *testing.T) {
	dir := t.TempDir()
	stay := []string{"data:/v", dir + "/missing:/m", dir + ":/z:ro,z", "/:/host"}
	given := container.HostConfig{Binds: append([]string{dir + "/:/a:ro,rslave,cached"}, stay...)}
	got, local := requireLocalPaths(given)
	want := []mount.Mount{{Type: mount.TypeBind, Source: dir, Target: "/a", ReadOnly: true, BindOptions: &mount.BindOptions{Propagation: mount.PropagationRSlave}}}
	if !slices.Equal(got.Binds, stay) || !reflect.DeepEqual(got.Mounts, want) || !slices.Equal(local, []string{dir}) {
		t.Errorf("got %v, %+v and %v", got.Binds, got.Mounts, local)
	}
	for refusal, advised := range map[error]bool{
		errdefs.ErrInvalidArgument.WithMessage("bind source path does not exist: " + dir + " (on host h2)"): true,
		errdefs.ErrInvalidArgument.WithMessage("bind source path does not exist: " + dir + "2"):             false,
		errdefs.ErrPermissionDenied.WithMessage(dir + " is not among the host paths that you may mount"):    true,
		errdefs.ErrPermissionDenied.WithMessage("Privileged is not allowed for ordinary users"):             false,
	} {
		if got := adviseOnLocalPaths(refusal, local); strings.Contains(got.Error(), "with --code DIR") != advised {
			t.Errorf("%v becomes: %v", refusal, got)
		}
	}
}
