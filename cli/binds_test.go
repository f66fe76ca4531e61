package cli

import (
	"net/http"
	"os"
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

func TestNoCommandSendsALaptopsPath(t *testing.T) {
	for command, code := range map[string]int{"run": 125, "container create": 1, "create --type 0": 125, "submit --no-code": 125, "why --image": 1} {
		for _, flag := range []string{`--volume=C:\data:/data`, `--mount=type=bind,src=C:\data,dst=/data`} {
			g, words := seedCluster(t), append(strings.Fields(command), "ubuntu")
			at := slices.IndexFunc(words, func(w string) bool { return w[0] == '-' || w == "ubuntu" })
			g.runs(t, "", slices.Insert(words, at, flag)...).wants(t, code, "", `cannot mount C:\data:`, "--code DIR", "ddocker cp", "volume")
			if len(g.changes()) > 0 {
				t.Errorf("%s %s did %v", command, flag, g.changes())
			}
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

func TestAHostMountsItsOwnPathsAsTheyAreTyped(t *testing.T) {
	g := seedCluster(t)
	g.answers("POST /containers/0123/wait", http.StatusOK, `{}`)
	g.runs(t, "", "run", "-d", "-v", os.TempDir()+":/t", "-v", "./missing:/m", "ubuntu").wants(t, 0, "0123\n", "mind the step")
	var body container.CreateRequest
	if g.body(t, "POST /containers/create", &body); len(body.HostConfig.Binds) != 2 {
		t.Errorf("it asks for %+v", body.HostConfig)
	}
}
