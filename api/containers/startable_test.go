package containers

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
)

// modes has the files of a container. Those below /broken cannot be read.
type modes map[string]fs.FileMode

func (m modes) stat(name string) (container.PathStat, error) {
	if mode, has := m[name]; has {
		return container.PathStat{Mode: mode}, nil
	} else if strings.HasPrefix(name, "/broken/") {
		return container.PathStat{}, errors.New("no answer")
	}
	return container.PathStat{}, fs.ErrNotExist
}

func (modes) read(string) ([]byte, error) { return []byte("root:x:0:0\nann:x:1000:1000\n"), nil }

func TestOnlyWhatIsSurelyMissingMakesAContainerUnstartable(t *testing.T) {
	files := modes{
		"/": fs.ModeDir | 0o755, "/etc/passwd": 0o644, "/usr/bin/sh": 0o755, "/opt/bin/python": fs.ModeSymlink | 0o777,
		"/work/train.py": 0o644, "/work/run": 0o700, "/bin/dir": fs.ModeDir | 0o755,
	}
	for _, c := range []struct{ command, path, user, mount, want string }{
		{command: "sh"},
		{command: "python", path: "/bin:/opt/bin"},
		{command: "python", want: `"python" is not an executable file in its $PATH`},
		{command: "pyhton", path: "/bin:/broken"},
		{command: "dir", want: "not an executable file"},
		{command: "./run"},
		{command: "run", path: "/bin:"},
		{command: "../run"},
		{command: "/work/train.py", want: "not an executable file"},
		{command: "nvidia-smi"},
		{command: "sh", user: "ann:7"},
		{command: "sh", user: "4242"},
		{command: "sh", user: "an", want: `no user "an"`},
		{command: "sh", user: "an", mount: "/etc/passwd"},
		{command: "sh", user: "ann:staff", want: `no group "staff"`},
	} {
		in := &container.InspectResponse{
			ContainerJSONBase: &container.ContainerJSONBase{Path: c.command},
			Config:            &container.Config{User: c.user, WorkingDir: "/work"}, Mounts: []container.MountPoint{{Destination: c.mount}},
		}
		if c.path != "" {
			in.Config.Env = []string{"PATH=" + c.path}
		}
		if got := whyUnstartable(in, files); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %q", c, got)
		}
		if got := whyUnstartable(in, modes{}); got != "" {
			t.Errorf("%+v, when the container is gone: %q", c, got)
		}
	}
}
