package local

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"slices"
	"sort"
	"time"

	"ddocker/api/wire"
	"ddocker/internal/durable"
)

// PathBuilt answers with what is [Built] on this node.
const PathBuilt = "/ddocker/local/built"

// maxBuilders is how many changes of builders a node remembers.
const maxBuilders = 4000

// Built says whose builds have left things on one node.
type Built struct {
	Images   BuiltImages `json:"images"`
	Builders []Builders  `json:"builders"` // the oldest first
}

// BuiltImages are the images that users' builds have made, by the cluster's IDs.
type BuiltImages map[string]BuiltImage

// BuiltImage says whose build has made an image.
type BuiltImage struct {
	User     string `json:"user"`
	EngineID string `json:"engineId"`
}

// Builders are the users who had builds open from some time on. There may be none.
type Builders struct {
	Since time.Time `json:"since"`
	Users []string  `json:"users"`
}

// FindBuilders returns the users who may have been building at a time.
func (b Built) FindBuilders(at time.Time) []string {
	next := sort.Search(len(b.Builders), func(i int) bool { return b.Builders[i].Since.After(at) })
	if next == 0 {
		return nil
	}
	return b.Builders[next-1].Users
}

// NoteBuilt stores more images, and forgets those that are gone.
func (l *Local) NoteBuilt(more BuiltImages, isGone func(id string, i BuiltImage) bool) error {
	l.noting.Lock()
	defer l.noting.Unlock()

	built := l.ReadBuilt()
	maps.DeleteFunc(built.Images, isGone)
	maps.Copy(built.Images, more)
	return l.writeBuilt(built)
}

// NoteBuilders stores who is building from now on. It calls listUsers under its lock, so that the last note is the true one.
func (l *Local) NoteBuilders(listUsers func() []string) error {
	l.noting.Lock()
	defer l.noting.Unlock()

	built, users, now := l.ReadBuilt(), listUsers(), time.Now()
	if slices.Equal(built.FindBuilders(now), users) {
		return nil
	}

	// The list stays sorted if the clock was set back.
	earlier := slices.DeleteFunc(built.Builders, func(b Builders) bool { return b.Since.After(now) })
	built.Builders = append(earlier[max(0, len(earlier)+1-maxBuilders):], Builders{Since: now, Users: users})
	return l.writeBuilt(built)
}

// endBuilders notes at startup that nobody is building. After a crash, the file may still list a user as building.
func (l *Local) endBuilders() {
	if err := l.NoteBuilders(func() []string { return nil }); err != nil {
		l.Cfg.Logger.Warn("cannot note that earlier builds have ended", "err", err)
	}
}

// ReadBuilt returns nothing for a missing or damaged file. Only administrators can then remove what earlier builds have left.
func (l *Local) ReadBuilt() Built {
	var built Built
	if text, err := os.ReadFile(l.Cfg.BuiltFile); err != nil || json.Unmarshal(text, &built) != nil || built.Images == nil {
		return Built{Images: BuiltImages{}}
	}
	return built
}

func (l *Local) writeBuilt(built Built) error {
	if l.Cfg.BuiltFile == "" {
		return nil
	}
	return durable.Write(l.Cfg.BuiltFile, wire.Raw(built))
}

func (l *Local) built(w http.ResponseWriter) { wire.Reply(w, http.StatusOK, l.ReadBuilt()) }
