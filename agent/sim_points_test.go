package agent

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"ddocker/consensus/ledger"
)

// pointID identifies a restore point. The ledger only says where that is, and its files are read from the disk.
type pointID struct {
	stage  string
	number uint64
}

// seenPoint is a restore point as it was first seen. Files has the contents by part and path, such as "volume/latest".
type seenPoint struct {
	subject string
	files   map[string]string
}

// judgePoints notes the files of new restore points, and reports those that have changed since.
func (c *caravan) judgePoints() {
	for _, m := range c.machines {
		for id, subject := range m.listPoints() {
			files, err := m.readStage(id.stage)
			if err != nil || m.listPoints()[id] == "" {
				continue // it has just been deleted
			}
			c.change(func() {
				if first, isKnown := c.points[id]; !isKnown {
					c.count("restore points")
				} else if !maps.Equal(first.files, files) {
					c.wrong("restore point %d of %s has changed on %s: from %v to %v", id.number, subject, m.name, first.files, files)
				}
				c.points[id] = seenPoint{subject, files}
			})
		}
	}
}

// listPoints returns the restore points that the machine's agent believes to have, with the names of their subjects.
func (m *simHost) listPoints() map[pointID]string {
	points := map[pointID]string{}
	if a := m.inside(); a != nil {
		a.Log.View(func(l *ledger.Ledger) {
			for s := range l.SubjectsOrLost() {
				for _, c := range l.PointsOf(s) {
					if c.Node == a.ID.NodeID() {
						points[pointID{c.Stage, c.Index}] = s.Thing().Name
					}
				}
			}
		})
	}
	return points
}

// readStage returns the files in the parts of a stage.
func (m *simHost) readStage(stage string) (map[string]string, error) {
	storage, files := must(m.disks.Storage(m.of.on)), map[string]string{}
	_, err := os.Stat(filepath.Join(storage.Data, "ddocker-stages", stage))
	for _, dir := range []string{storage.Layers, storage.Data} {
		for _, generation := range must(filepath.Glob(filepath.Join(dir, "ddocker-stages", stage, "[0-9]*"))) {
			err = errors.Join(err, fs.WalkDir(os.DirFS(generation), ".", func(path string, e fs.DirEntry, err error) error {
				if err != nil || !e.Type().IsRegular() || !strings.Contains(path, "/") { // indexes lie beside the parts
					return err
				}
				text, err := os.ReadFile(filepath.Join(generation, path))
				files[path] = string(text)
				return err
			}))
		}
	}
	return files, err
}
