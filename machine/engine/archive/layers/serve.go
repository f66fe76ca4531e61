package layers

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/moby/go-archive"
	"golang.org/x/sys/unix"
)

// These errors mean that only an engine can answer in full.
var (
	ErrNeedsBase  = errors.New("the path needs files of the container's image")
	ErrNeedsMount = errors.New("the path needs files of a mount")
)

// Stack is the files of a container that does not run.
type Stack struct {
	Upper  string   // the upper directory of its overlay, with whiteouts and opaque directories
	Code   string   // the uncompressed tar of the layer below it, or ""; it and its [FileChanges] must not change, as their index is cached
	Shared []string // the result of [FindShared], or nil if the base may have files anywhere
	Mounts []string // the destinations of its mounts
	// Volumes has the directories of some of these mounts, by their destinations.
	Volumes map[string]string
	// CheckCode returns an error if Code is damaged. It is called before each read of that.
	CheckCode func() error

	// Fault says why no engine answers what needs one, or why the paths in Damaged must not be read.
	Fault   error
	Damaged map[string]bool
}

// pathStat is the content of the header X-Docker-Container-Path-Stat.
type pathStat struct {
	Name       string      `json:"name"`
	Size       int64       `json:"size"`
	Mode       fs.FileMode `json:"mode"`
	Mtime      time.Time   `json:"mtime"`
	LinkTarget string      `json:"linkTarget"`
}

// open returns the view for a request, and the path that it asks for.
func (s Stack) open(r *http.Request) (v *view, at string, err error) {
	// The engine cleans the path only for a GET.
	if at = r.URL.Query().Get("path"); r.Method != http.MethodHead {
		at = archive.PreserveTrailingDotOrSeparator(path.Join("/", at), at)
	}

	o, err := openOverlay(s.Upper, s.Code, s.CheckCode)
	if err != nil {
		return nil, "", err
	}
	v = &view{overlay: o, shared: s.Shared, visited: map[string]bool{}}
	v.setMounts(s.Mounts)
	if err := v.openVolumes(s.Volumes); err != nil {
		o.close()
		return nil, "", err
	}
	return v, at, nil
}

// Trace returns on which paths of Upper the answer to a request depends. Needs is [ErrNeedsBase], [ErrNeedsMount] or nil; other
// errors are left to [Stack.Serve].
func (s Stack) Trace(r *http.Request) (reads func(path string) bool, needs error) {
	if r.URL.Query().Get("path") == "" {
		return func(string) bool { return false }, nil
	}
	all := func(string) bool { return true }
	v, at, err := s.open(r)
	if err != nil {
		return all, nil
	}
	defer v.close()

	f, _, err := v.find(at)
	wantsContent := r.Method != http.MethodHead
	reads = func(at string) bool { return v.visited[at] || wantsContent && f != nil && hasAny(f.path, []string{at}) }
	switch {
	case err == ErrNeedsBase && f == nil && wantsContent: // a link in the base may lead anywhere
		return all, err
	case err == ErrNeedsBase, err == ErrNeedsMount:
		return reads, err
	case s.Shared == nil:
		return reads, ErrNeedsBase
	case err != nil, !wantsContent:
		return reads, nil
	}

	switch mounts, shared := v.listLacking(f); {
	case len(mounts) > 0:
		return reads, ErrNeedsMount
	case len(shared) > 0:
		return reads, ErrNeedsBase
	}
	return reads, nil
}

// Serve answers a GET or a HEAD as far as it can, also with the engine's refusals. After an error, the answer may have begun. The
// caller must then abort it, because a tar that ends between two files looks complete.
func (s Stack) Serve(w http.ResponseWriter, r *http.Request, containerName string) error {
	asked := r.URL.Query().Get("path")
	if asked == "" {
		return refuse(w, r, http.StatusBadRequest, "bad parameter: path cannot be empty")
	}
	v, at, err := s.open(r)
	if err != nil {
		return cmp.Or(s.Fault, err)
	}
	defer v.close()

	f, target, err := v.find(at)
	for visited := range v.visited {
		if s.Damaged[visited] {
			return s.Fault
		}
	}
	if err == ErrNeedsBase || err == ErrNeedsMount {
		if f == nil {
			return cmp.Or(s.Fault, err)
		}
		err = nil // a link is whole without its target
	}
	switch refusal, isRefused := errors.AsType[lookupError](err); {
	case refusal.Errno == unix.ENOENT:
		return refuse(w, r, http.StatusNotFound, fmt.Sprintf("Could not find the file %s in container %s", asked, containerName))
	case isRefused:
		return refuse(w, r, http.StatusInternalServerError, fmt.Sprintf("lstat %s: %v", at, refusal))
	case err != nil:
		return err
	}

	stat, err := json.Marshal(pathStat{path.Base(at), f.size, f.header.FileInfo().Mode(), f.header.ModTime, target})
	if err != nil {
		return err
	}
	w.Header().Set("X-Docker-Container-Path-Stat", base64.StdEncoding.EncodeToString(stat))
	if r.Method == http.MethodHead {
		w.WriteHeader(http.StatusOK)
		return nil
	}
	return s.send(w, r, v, f, strings.TrimSuffix(path.Base(at), "/"))
}

func refuse(w http.ResponseWriter, r *http.Request, status int, message string) error {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if r.Method == http.MethodHead {
		return nil
	}
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	return out.Encode(map[string]string{"message": message})
}
