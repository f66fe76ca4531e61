//go:build training

package training

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/test/lab"
)

// indexToken is the password for all below /private.
const indexToken = "s3cret-token"

// index is a package index at /simple and /private, and a conda channel at /conda, on a host of the lab.
type index struct {
	host, url string
	files     map[string][]byte

	mu        sync.Mutex
	downloads map[string]int // by the file's base name
}

// serveIndex serves small wheels, a wheel of the real uv, conda-forge's Python, and what the functions add.
func serveIndex(t *testing.T, h *lab.Host, tools string, more ...func(*index)) *index {
	t.Helper()
	x := &index{files: map[string][]byte{}, downloads: map[string]int{}}

	uv, err := os.ReadFile(tools + "/installers/bin/uv")
	if err = errors.Join(err, x.addChannel(tools+"/channel")); err != nil {
		t.Fatal(err)
	}
	x.addWheel("uv", "1.0", "", map[string][]byte{"uv-1.0.data/scripts/uv": uv})
	for _, w := range [][3]string{{"alpha", "1.0", "beta"}, {"alpha", "2.0", "beta"}, {"beta", "1.0"}, {"gamma", "1.0"}, {"wheel", "9.0"}} {
		x.addWheel(w[0], w[1], w[2], map[string][]byte{w[0] + "/__init__.py": fmt.Appendf(nil, "__version__ = %q\n", w[1])})
	}
	for _, add := range more {
		add(x)
	}

	x.host, _, _ = strings.Cut(h.Address(t), ":")
	listener := h.Listen(t, x.host+":0")
	x.url = "http://" + listener.Addr().String()
	server := &http.Server{Handler: x, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }() // it ends with the test
	t.Cleanup(func() { server.Close() })
	return x
}

func (x *index) addWheel(name, version, needs string, files map[string][]byte) {
	info := name + "-" + version + ".dist-info/"
	files[info+"METADATA"] = fmt.Appendf(nil, "Metadata-Version: 2.1\nName: %s\nVersion: %s\n", name, version)
	for need := range strings.FieldsSeq(needs) {
		files[info+"METADATA"] = fmt.Appendf(files[info+"METADATA"], "Requires-Dist: %s\n", need)
	}
	files[info+"WHEEL"] = []byte("Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
	record := []byte(info + "RECORD,,\n")
	for file := range files {
		record = append(record, file+",,\n"...)
	}
	files[info+"RECORD"] = record

	var wheel bytes.Buffer
	w := zip.NewWriter(&wheel) // writing to a buffer cannot fail
	for file, content := range files {
		h := &zip.FileHeader{Name: file, Method: zip.Deflate} // uv cannot stream a stored file without a size
		h.SetMode(0o755)
		to, _ := w.CreateHeader(h)
		_, _ = to.Write(content)
	}
	_ = w.Close()

	file, page := name+"-"+version+"-py3-none-any.whl", "/simple/"+name+"/"
	x.files[page+file] = wheel.Bytes()
	x.files[page] = fmt.Appendf(x.files[page], "<a href=%q>%[1]s</a>\n", file)
}

// addChannel makes a channel of the archives in micromamba's cache, each of which is unpacked beside it.
func (x *index) addChannel(cache string) error {
	listed := map[string]map[string]map[string]any{} // by platform, kind of archive and file
	err := filepath.WalkDir(cache, func(file string, entry os.DirEntry, err error) error {
		if err != nil || entry.Name() != "repodata_record.json" {
			return err
		}

		var record map[string]any
		text, err := os.ReadFile(file)
		if err := errors.Join(err, json.Unmarshal(text, &record)); err != nil {
			return err
		}
		platform, name, kind := fmt.Sprint(record["subdir"]), fmt.Sprint(record["fn"]), "packages"
		if path.Ext(name) == ".conda" {
			kind = "packages.conda"
		}
		delete(record, "url")
		delete(record, "channel")

		if listed[platform] == nil {
			listed[platform] = map[string]map[string]any{"packages": {}, "packages.conda": {}}
		}
		listed[platform][kind][name] = record
		x.files["/conda/"+platform+"/"+name], err = os.ReadFile(filepath.Join(file, "../../..", name))
		return err
	})

	for platform, packages := range listed {
		x.files["/conda/"+platform+"/repodata.json"], _ = json.Marshal(packages) // cannot fail: it was read from JSON
	}
	return err
}

func (x *index) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Path
	if rest, isPrivate := strings.CutPrefix(name, "/private/"); isPrivate {
		if _, password, _ := r.BasicAuth(); password != indexToken {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		name = "/simple/" + rest
	}

	content, exists := x.files[name]
	switch {
	case !exists:
		http.NotFound(w, r)
	case strings.HasSuffix(name, "/"):
		w.Header().Set("Content-Type", "text/html")
		io.WriteString(w, "<!DOCTYPE html>\n"+string(content))
	default:
		if r.Method == http.MethodGet && r.Header.Get("Range") == "" { // uv first reads only the metadata
			x.mu.Lock()
			x.downloads[path.Base(name)]++
			x.mu.Unlock()
		}
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	}
}

// takeDownloads returns how often each file was downloaded since the last call.
func (x *index) takeDownloads() map[string]int {
	x.mu.Lock()
	defer x.mu.Unlock()
	taken := x.downloads
	x.downloads = map[string]int{}
	return taken
}
