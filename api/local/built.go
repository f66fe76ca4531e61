package local

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"

	"ddocker/api/wire"
	"ddocker/internal/durable"
)

// PathBuilt answers with the [BuiltImages] of this node.
const PathBuilt = "/ddocker/local/built"

// BuiltImages are the images that users' builds have made on one node, by the cluster's IDs.
type BuiltImages map[string]BuiltImage

// BuiltImage says whose build has made an image.
type BuiltImage struct {
	User     string `json:"user"`
	EngineID string `json:"engineId"`
}

// NoteBuilt stores more images, and forgets those that are gone. Calls must not overlap.
func (l *Local) NoteBuilt(more BuiltImages, isGone func(id string, i BuiltImage) bool) error {
	if l.Cfg.BuiltFile == "" {
		return nil
	}

	all := l.readBuilt()
	maps.DeleteFunc(all, isGone)
	maps.Copy(all, more)
	return durable.Write(l.Cfg.BuiltFile, wire.Raw(all))
}

// readBuilt returns nothing for a missing or damaged file. Only administrators can then remove these images.
func (l *Local) readBuilt() BuiltImages {
	var all BuiltImages
	if text, err := os.ReadFile(l.Cfg.BuiltFile); err != nil || json.Unmarshal(text, &all) != nil || all == nil {
		return BuiltImages{}
	}
	return all
}

func (l *Local) built(w http.ResponseWriter) { wire.Reply(w, http.StatusOK, l.readBuilt()) }
