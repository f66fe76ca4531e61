package agent

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
)

// A host has its containers in its engine or in its archive. Judges read the archive from the disk, without the agent's code.
// They ask the engine first, because a container is in the archive before it leaves the engine.

// listHeld returns all containers of the host.
func (h *member) listHeld() ([]container.Summary, error) {
	rows, err := h.engine().ContainerList(h.of.soon(), container.ListOptions{All: true})
	for _, row := range h.listArchived() {
		if !slices.ContainsFunc(rows, func(r container.Summary) bool { return r.ID == row.ID }) {
			rows = append(rows, row)
		}
	}
	return rows, err
}

// inspectHeld returns the host's container with this whole ID.
func (h *member) inspectHeld(id string) (container.InspectResponse, error) {
	in, err := h.engine().ContainerInspect(h.of.soon(), id)
	if !errdefs.IsNotFound(err) {
		return in, err
	}
	record, packed := h.readArchiveRecord(id), h.readArchived(id, "inspections.json.gz")
	if record == nil || packed == nil {
		return in, err
	}

	var versions []struct{ Body container.InspectResponse }
	h.of.must(nil, json.NewDecoder(must(gzip.NewReader(bytes.NewReader(packed)))).Decode(&versions))
	in = versions[0].Body

	in.Name = "/" + record.Name
	if record.Settings != nil {
		h.of.must(nil, json.Unmarshal(record.Settings, in.HostConfig))
	}
	if record.Networks != nil {
		clear(in.NetworkSettings.Networks)
		h.of.must(nil, json.Unmarshal(record.Networks, &in.NetworkSettings.Networks))
	}
	return in, nil
}

func (h *member) listArchived() (rows []container.Summary) {
	for _, dir := range must(filepath.Glob(h.archivedPath("*", ""))) {
		if record := h.readArchiveRecord(filepath.Base(dir)); record != nil {
			row := record.Rows[0].Body
			row.Names = []string{"/" + record.Name}
			rows = append(rows, row)
		}
	}
	return rows
}

func (h *member) hasArchived(id string) bool { return h.readArchiveRecord(id) != nil }

// readArchivedFiles returns the files in a directory of an archived member, by their paths in the container.
func (h *member) readArchivedFiles(in container.InspectResponse, dir string) map[string]string {
	onDisk := h.archivedPath(in.ID, "layer"+dir)
	for _, mount := range in.Mounts {
		if mount.Destination == dir {
			onDisk = h.twin.VolumeDirs()[mount.Name]
		}
	}

	files := map[string]string{}
	entries, _ := os.ReadDir(onDisk) // the judge reports what is missing
	for _, e := range entries {
		files[dir+"/"+e.Name()] = string(must(os.ReadFile(filepath.Join(onDisk, e.Name()))))
	}
	return files
}

// archiveRecord has the fields of member.json that judges need.
type archiveRecord struct {
	Name               string
	Rows               []struct{ Body container.Summary }
	Settings, Networks json.RawMessage
}

// readArchiveRecord returns nil if the container is not archived.
func (h *member) readArchiveRecord(id string) (record *archiveRecord) {
	if text := h.readArchived(id, "member.json"); text != nil {
		h.of.must(nil, json.Unmarshal(text, &record))
	}
	return record
}

// readArchived returns nil if the file does not exist.
func (h *member) readArchived(id, file string) []byte {
	text, err := os.ReadFile(h.archivedPath(id, file))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return must(text, err)
}

func (h *member) archivedPath(id, part string) string {
	return filepath.Join(h.disks.ArchiveDir(), "members", id, part)
}
