package image

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"ddocker/internal/crash"
	"ddocker/internal/durable"
)

// Copy is an image that the cluster copied to this host.
type Copy struct {
	// ID is the image's ID.
	ID string
	// Used is when the image arrived or was last used for a new container. It may be off by
	// usedEvery.
	Used time.Time
}

// usedEvery is the precision of Copy.Used. A host that creates many containers of one image need
// not write to the disk for each.
const usedEvery = time.Minute

// lateLoad is how long an engine may take to finish an abandoned load.
const lateLoad = 2 * time.Minute

// record is the journal's entry for one image, in a file of its own.
type record struct {
	ID string `json:"id"`
	// Loading means that a load was started and its end was not seen. If the image is there and
	// has no name, it is unwanted and may be removed.
	Loading bool      `json:"loading,omitempty"`
	Used    time.Time `json:"used"`
	// Missed is when an image of such a load was first found missing. A slow engine may still
	// finish the load.
	Missed time.Time `json:"missed,omitzero"`
}

// journal records which images this host's agent has copied here. It survives restarts. Files are
// replaced atomically, so that a crash leaves either the old or the new one.
type journal struct {
	dir   string
	crash crash.Point
	mu    sync.Mutex // held while a file changes
}

func (j *journal) path(id string) string {
	return filepath.Join(j.dir, strings.TrimPrefix(id, "sha256:")+".json")
}

// write writes a record. It is on the disk when write returns.
func (j *journal) write(r record) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.put(r)
}

// use records that an image was used, if the cluster copied it here.
func (j *journal) use(id string, now time.Time) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	r, found := j.find(id)
	if !found || r.Loading || now.Sub(r.Used) < usedEvery {
		return nil
	}
	r.Used = now
	return j.put(r)
}

// put writes a record. j.mu must be held.
func (j *journal) put(r record) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(j.dir, 0o700); err != nil {
		return err
	}
	path := j.path(r.ID)
	if err := durable.Create(path+".new", text); err != nil {
		return err
	}
	j.crash.At(crash.ImageNoting)
	return durable.Replace(path, path+".new")
}

// miss records that the image of an interrupted load is not there. After lateLoad it forgets the
// image.
func (j *journal) miss(id string, now time.Time) error {
	j.mu.Lock()
	r, found := j.find(id)
	if found && r.Loading && r.Missed.IsZero() {
		r.Missed = now
		defer j.mu.Unlock()
		return j.put(r)
	}
	j.mu.Unlock()
	if found && r.Loading && now.Sub(r.Missed) < lateLoad {
		return nil
	}
	return j.forget(id)
}

func (j *journal) forget(id string) error {
	if !isDigest(id) {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := os.Remove(j.path(id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// find returns the record of an image, if there is a readable one.
func (j *journal) find(id string) (r record, found bool) {
	if !isDigest(id) {
		return r, false
	}
	text, err := os.ReadFile(j.path(id))
	return r, err == nil && json.Unmarshal(text, &r) == nil && r.ID == id
}

// tidy removes files that were half written when an earlier agent ended.
func (j *journal) tidy() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	half, err := filepath.Glob(filepath.Join(j.dir, "*.json.new"))
	for _, path := range half {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// all returns all readable records.
func (j *journal) all() ([]record, error) {
	files, err := os.ReadDir(j.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the image journal: %w", err)
	}
	var all []record
	for _, file := range files {
		hex, ok := strings.CutSuffix(file.Name(), ".json")
		if !ok {
			continue
		}
		if r, found := j.find("sha256:" + hex); found {
			all = append(all, r)
		}
	}
	return all, nil
}

// Copies returns the images that the cluster copied to this host, in no particular order. Images
// that were on the host anyway are not included, and neither are those that Forget was called
// for.
func (m *Mover) Copies() []Copy {
	records, err := m.journal.all()
	if err != nil {
		m.cfg.Logger.Warn("cannot read the image journal", "err", err)
	}
	var copies []Copy
	for _, r := range records {
		if !r.Loading {
			copies = append(copies, Copy{ID: r.ID, Used: r.Used})
		}
	}
	return copies
}

// Used records that a container was created from an image. It does nothing for images that the
// cluster did not copy here.
func (m *Mover) Used(id string) {
	if err := m.journal.use(id, time.Now()); err != nil {
		m.cfg.Logger.Warn("cannot record the use of an image", "image", id, "err", err)
	}
}

// Forget records that an image was removed from this host, or that it belongs to the host from
// now on.
func (m *Mover) Forget(id string) {
	if err := m.journal.forget(id); err != nil {
		m.cfg.Logger.Warn("cannot remove an image from the journal", "image", id, "err", err)
	}
}
