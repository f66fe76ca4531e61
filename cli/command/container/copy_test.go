package container_test

import (
	"archive/tar"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/cli/clitest"
	"ddocker/cli/command/container"
	"ddocker/cli/platform"
)

// holdFiles adds a container with files; files maps each path to its stat. GET returns archive, and
// put is called with the names in each archive that is copied to the container.
func holdFiles(g *clitest.Agent, name string, files map[string]map[string]any, archive []byte, put func(dir, names string)) {
	g.HandleFunc("/containers/"+name+"/archive", func(w http.ResponseWriter, r *http.Request) {
		path := r.URL.Query().Get("path")
		stat, ok := files[path]
		if r.Method == http.MethodPut {
			var names []string
			for t := tar.NewReader(r.Body); ; {
				h, err := t.Next()
				if err != nil {
					break
				}
				names = append(names, h.Name)
			}
			put(path, strings.Join(names, " "))
			return
		}
		if !ok {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusNotFound)
			io.WriteString(w, `{"message":"Could not find the file `+path+` in container `+name+`"}`)
			return
		}
		text, _ := json.Marshal(stat)
		w.Header().Set("X-Docker-Container-Path-Stat", base64.StdEncoding.EncodeToString(text))
		w.Write(archive)
	})
}

// tarOf returns an archive of empty files. Names that end with a slash are directories.
func tarOf(names ...string) []byte {
	var b bytes.Buffer
	t := tar.NewWriter(&b)
	for _, name := range names {
		kind := byte(tar.TypeReg)
		if strings.HasSuffix(name, "/") {
			kind = tar.TypeDir
		}
		t.WriteHeader(&tar.Header{Name: name, Typeflag: kind, Mode: 0o755, ModTime: time.Unix(1, 0)})
	}
	t.Close()
	return b.Bytes()
}

const (
	dirMode  = 1 << 31
	linkMode = 1 << 27
)

func TestCopyFromContainerToContainerIsDockersCopy(t *testing.T) {
	directory := map[string]any{"name": "d", "mode": uint32(dirMode | 0o755)}
	file := map[string]any{"name": "f", "mode": uint32(0o644)}
	for _, c := range []struct {
		from, to string
		archive  []byte
		dir, has string
		code     int
		says     string
	}{
		{"a:/f", "b:/dir", tarOf("f"), "/dir", "f", 0, ""},
		{"a:/f", "b:/dir/new", tarOf("f"), "/dir", "new", 0, ""},
		{"a:/f", "b:/file", tarOf("f"), "/", "file", 0, ""},
		{"a:/f", "b:/link", tarOf("f"), "/dir", "f", 0, ""},
		{"a:/d", "b:/dir", tarOf("d/", "d/x"), "/dir", "d/ d/x", 0, ""},
		{"a:/d", "b:/new", tarOf("d/", "d/x"), "/", "new/ new/x", 0, ""},
		{"a:/d/.", "b:/dir", tarOf("./", "./x"), "/dir", "./ ./x", 0, ""},
		{"a:/d", "b:/file", tarOf("d/"), "", "", 1, "Error: cannot copy directory"},
		{"a:/f", "b:/new/", tarOf("f"), "", "", 1, "Error: no such directory"},
		{"a:/nosuch", "b:/dir", nil, "", "", 1, "Error: Could not find the file /nosuch in container a\n"},
		{"a:/f", "b:", tarOf("f"), "", "", 1, "Error: copy: the source and the destination both need a path"},
	} {
		g := clitest.NewAgent(t)
		var dir, has string
		nothing := func(string, string) { t.Error("something was put into the source") }
		holdFiles(g, "a", map[string]map[string]any{"/f": file, "/d": directory, "/d/.": directory}, c.archive, nothing)
		holdFiles(g, "b", map[string]map[string]any{"/dir": directory, "/file": file,
			"/link": {"name": "link", "mode": uint32(linkMode | 0o777), "linkTarget": "dir"}}, nil,
			func(to, names string) { dir, has = to, names })
		r := g.Runs(t, "", "cp", c.from, c.to)
		if r.Code != c.code || !strings.HasPrefix(r.Stderr, c.says) || r.Stdout != "" {
			t.Errorf("cp %s %s: exit code %d, %s%s", c.from, c.to, r.Code, r.Stdout, r.Stderr)
		}
		if dir != c.dir || has != c.has {
			t.Errorf("cp %s %s put %q into %q, want %q into %q", c.from, c.to, has, dir, c.has, c.dir)
		}
	}
}

func TestADriveIsNoContainer(t *testing.T) {
	for system, want := range map[platform.System]bool{platform.Linux: true, platform.Windows: false} {
		if _, got := container.ParsePlace(`C:\data`, system); got != want {
			t.Errorf("on %s, C is a container: %v", system, got)
		}
	}
}
