package layers

import (
	"archive/tar"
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

// These errors mean that only an engine can answer. Nothing has been written.
var (
	ErrNeedsBase  = errors.New("the path needs files of the container's image")
	ErrNeedsMount = errors.New("the path needs files of a mount")
)

// Stack is the files of a container that does not run.
type Stack struct {
	Upper  string   // the upper directory of its overlay, with whiteouts and opaque directories
	Code   string   // the uncompressed tar of the layer below it, or ""; it must not change, as its index is cached beside it
	Shared []string // the result of [FindShared]
	Mounts []string // the destinations of its mounts
	// Volumes has the directories of some of these mounts, by their destinations.
	Volumes map[string]string
	// IsBaseGone makes the base count as empty.
	IsBaseGone bool
}

// pathStat is the content of the header X-Docker-Container-Path-Stat.
type pathStat struct {
	Name       string      `json:"name"`
	Size       int64       `json:"size"`
	Mode       fs.FileMode `json:"mode"`
	Mtime      time.Time   `json:"mtime"`
	LinkTarget string      `json:"linkTarget"`
}

// Serve answers a GET or a HEAD, also with the engine's refusals. After an error other than [ErrNeedsBase] and [ErrNeedsMount],
// the answer may have begun. The caller must then abort it, because a tar that ends between two files looks complete.
func (s Stack) Serve(w http.ResponseWriter, r *http.Request, containerName string) error {
	asked := r.URL.Query().Get("path")
	if asked == "" {
		return refuse(w, r, http.StatusBadRequest, "bad parameter: path cannot be empty")
	}
	// The engine cleans the path only for a GET.
	at, wantsContent := asked, r.Method != http.MethodHead
	if wantsContent {
		at = archive.PreserveTrailingDotOrSeparator(path.Join("/", asked), asked)
	}

	o, err := openOverlay(s.Upper, s.Code)
	if err != nil {
		return err
	}
	defer o.close()
	v := &view{overlay: o, shared: s.Shared, isBaseGone: s.IsBaseGone}
	v.setMounts(s.Mounts)
	if err := v.openVolumes(s.Volumes); err != nil {
		return err
	}

	var target string
	f, _, err := v.resolve(at, false)
	if err == nil && f.is(tar.TypeSymlink) {
		target, err = v.findTarget(f)
	} else if err == nil && wantsContent {
		err = v.checkComplete(f)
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
	if !wantsContent {
		w.WriteHeader(http.StatusOK)
		return nil
	}
	w.Header().Set("Content-Type", "application/x-tar")
	w.WriteHeader(http.StatusOK)
	return o.pack(w, f, strings.TrimSuffix(path.Base(at), "/"))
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
