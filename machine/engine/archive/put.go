package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/versions"
	"github.com/tidwall/gjson"

	"ddocker/internal/crash"
	"ddocker/internal/durable"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/engine/archive/layers"
	"ddocker/machine/files/tree"
)

// A container's files are linked into a draft, which one rename makes a member. Only then is the container removed, so its
// files are whole in one of the two places at every moment.

// ErrInUse means that a container was used or changed while it was being archived.
var ErrInUse = errors.New("the container is in use")

// checksumTime is how long [Archive.Put] reads files.
const checksumTime = 5 * time.Second

// changedVersions are the versions of Docker's API that have changed the inspections or rows of stopped containers.
var changedVersions = []string{"1.41", "1.44", "1.45", "1.48", "1.52"}

// CheckFits returns an error if the archive would lack something of a container.
func (a *Archive) CheckFits(ctx context.Context, id string) error {
	if err := a.open(ctx); err != nil || a.Has(id) {
		return err
	}
	in, err := a.inspectInEngine(ctx, id, "")
	if err != nil {
		return err
	}

	switch {
	case engine.IsLogExternal(in.HostConfig.LogConfig):
		return fmt.Errorf("the log driver %s keeps its log elsewhere", in.HostConfig.LogConfig.Type)
	case in.Config.Labels[engine.LabelFiles] != "":
		return errors.New("some of its files are in an image of its own")
	case slices.ContainsFunc(in.Mounts, func(m container.MountPoint) bool { return m.Type == mount.TypeImage }):
		return errors.New("it mounts an image")
	}

	var anonymous []string
	for _, point := range in.Mounts {
		if isAnonymous(point) {
			anonymous = append(anonymous, point.Destination)
		}
	}
	dirs, err := a.cfg.Disks.Directories(ctx, id, anonymous)
	if err != nil {
		return err
	}
	return a.checkLinkable(dirs)
}

// checkLinkable returns an error if the files of a volume cannot get hard links beside the layer.
func (a *Archive) checkLinkable(dirs engine.Directories) error {
	for at, dir := range dirs.Volumes {
		layer, layerErr := a.cfg.Disks.Space(dirs.Layer)
		volume, volumeErr := a.cfg.Disks.Space(dir)
		if err := errors.Join(layerErr, volumeErr); err != nil {
			return err
		}
		if volume.Device != layer.Device && hasFiles(dir) {
			return fmt.Errorf("its anonymous volume at %s is on another disk than its files", at)
		}
	}
	return nil
}

// Put moves a stopped container that fits from the engine into the archive. If it fails, the next call goes on.
func (a *Archive) Put(ctx context.Context, id string, image Image) error {
	done, err := a.turns.Lock(ctx, id)
	if err != nil {
		return err
	}
	defer done()

	if err := a.makeDirs(ctx); err != nil {
		return err
	}
	if !a.Has(id) {
		if err := a.add(ctx, id, image); err != nil {
			return err
		}
		a.cfg.Crash.At(crash.ArchiveStored)
	}
	return a.removeOriginal(ctx, id)
}

// makeDirs prepares the archive for its first member. Only root may enter it: members have secrets and setuid programs.
func (a *Archive) makeDirs(ctx context.Context) error {
	dir, err := a.cfg.Dir(ctx)
	if err != nil {
		return err
	}

	err = errors.Join(os.MkdirAll(filepath.Join(dir, dirMembers), 0o700), os.MkdirAll(filepath.Join(dir, dirScratch), 0o700))
	if err != nil {
		return err
	}
	return errors.Join(durable.Sync(dir), durable.Sync(filepath.Dir(dir)), a.locate(ctx))
}

func (a *Archive) add(ctx context.Context, id string, image Image) error {
	if !a.beginLeaving(id) {
		return ErrInUse
	}
	defer a.endLeaving(id)

	draft := &member{id: id, dir: a.path(dirScratch, id), Format: format, Image: image}
	defer a.clearScratch(ctx, id)
	if err := errors.Join(tree.Remove(ctx, draft.dir), os.Mkdir(draft.dir, 0o700)); err != nil {
		return err
	}
	if err := a.recordAnswers(ctx, draft); err != nil {
		return err
	}
	if err := a.linkFiles(ctx, draft, id, draft.Started); err != nil {
		return err
	}

	// Starts and removals wait for this turn, so a large member is left to [Archive.RecordChecksums].
	brief, cancel := context.WithTimeout(ctx, checksumTime)
	defer cancel()
	if err := draft.recordChecksums(brief); err != nil && brief.Err() == nil {
		return err
	}

	e, err := draft.entry()
	if err != nil {
		return err
	}
	a.cfg.Crash.At(crash.ArchiveLinked)
	if err := ctx.Err(); err != nil {
		return err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.leaving[id] {
		return ErrInUse
	}
	if err := os.Rename(draft.dir, filepath.Join(a.dir, dirMembers, id)); err != nil {
		return err
	}
	a.index.set(id, e)
	return nil
}

// beginLeaving reports whether no request uses a container, and notes from now on if one does.
func (a *Archive) beginLeaving(id string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.users[id] > 0 {
		return false
	}
	a.leaving[id] = true
	return true
}

func (a *Archive) endLeaving(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.leaving, id)
}

// recordAnswers stores what the engine says about a container.
func (a *Archive) recordAnswers(ctx context.Context, draft *member) error {
	in, err := a.inspectInEngine(ctx, draft.id, "")
	if err != nil {
		return err
	}
	draft.Name, draft.HasTTY = strings.TrimPrefix(in.Name, "/"), in.Config.Tty
	draft.State, draft.ExitCode, draft.Started = in.State.Status, in.State.ExitCode, in.State.StartedAt
	if draft.Finished, err = time.Parse(time.RFC3339Nano, in.State.FinishedAt); err != nil {
		return err
	}

	// The engine's own ID of an image cannot be translated once the image has left the engine.
	imageID := in.Image
	if draft.Image.Code != "" {
		imageID = draft.Image.ID
	}

	spoken, err := a.listVersions(ctx)
	if err != nil {
		return err
	}
	var inspections answers
	for _, version := range spoken {
		inspection, row, err := a.askAbout(ctx, draft.id, version, imageID)
		if err != nil {
			return err
		}
		inspections, draft.Rows = inspections.with(version, inspection), draft.Rows.with(version, row)
	}
	draft.API = spoken[len(spoken)-1]
	return draft.writeInspections(inspections)
}

// listVersions returns the versions of the API in which the engine's answers are stored.
func (a *Archive) listVersions(ctx context.Context) (spoken []string, err error) {
	var speaks types.Version
	if err := a.ask(ctx, http.MethodGet, "/version", nil, &speaks); err != nil {
		return nil, err
	}

	for _, version := range changedVersions {
		if !versions.LessThan(version, speaks.MinAPIVersion) && versions.LessThan(version, speaks.APIVersion) {
			spoken = append(spoken, version)
		}
	}
	return append(spoken, speaks.APIVersion), nil
}

// askAbout returns a container's inspection and row, with another ID of its image.
func (a *Archive) askAbout(ctx context.Context, id, version, imageID string) (inspection, row json.RawMessage, err error) {
	var rows []json.RawMessage
	only := url.Values{"all": {"1"}, "filters": {fmt.Sprintf(`{"id":[%q]}`, id)}}
	err = errors.Join(
		a.ask(ctx, http.MethodGet, "/v"+version+"/containers/"+id+"/json", nil, &inspection),
		a.ask(ctx, http.MethodGet, "/v"+version+"/containers/json?"+only.Encode(), nil, &rows))
	if err != nil {
		return nil, nil, err
	}
	if len(rows) != 1 || gjson.GetBytes(rows[0], "State").Str != gjson.GetBytes(inspection, "State.Status").Str {
		return nil, nil, ErrInUse
	}

	if inspection, err = (fields{"Image": imageID}).applyTo(hideStandIns(inspection)); err != nil {
		return nil, nil, err
	}
	row, err = fields{"ImageID": imageID, "Status": ""}.applyTo(rows[0])
	return inspection, row, err
}

// linkFiles completes a draft with the files of a container of the engine, and returns when that is on the disk. Started is
// the container's last start.
func (a *Archive) linkFiles(ctx context.Context, draft *member, id, started string) error {
	anonymous, err := draft.anonymousVolumes()
	if err != nil {
		return err
	}
	var mountPoints []string
	for _, v := range anonymous {
		mountPoints = append(mountPoints, v.Destination)
	}
	dirs, err := a.cfg.Disks.Directories(ctx, id, mountPoints)
	if err != nil {
		return err
	}
	draft.LogDriver, draft.Remap = dirs.Log.Driver, dirs.Remap

	err = errors.Join(a.linkTree(ctx, tree.Source{Dir: dirs.Layer, Layer: true}, draft.path(partLayer)), a.linkLog(ctx, dirs.Log, draft.log()))
	for _, v := range anonymous { // they stay in the engine, but no container keeps plain docker from pruning them there
		err = errors.Join(err, a.linkTree(ctx, tree.Source{Dir: dirs.Volumes[v.Destination]}, draft.path(partVolumes, v.Name)))
	}
	if err == nil {
		draft.Shared, err = a.findShared(draft, dirs.Lower)
	}
	if err != nil {
		return err
	}

	// Plain docker may have started the container meanwhile, or begun to remove its files.
	now, err := a.inspectInEngine(ctx, id, "size=1")
	if err != nil {
		return err
	}
	isStopped := now.State.Status == container.StateExited || now.State.Status == container.StateCreated
	if !isStopped || now.State.StartedAt != started {
		return ErrInUse
	}
	if now.SizeRw != nil && now.SizeRootFs != nil {
		draft.SizeRw, draft.SizeRootFs = *now.SizeRw, *now.SizeRootFs
	}
	return errors.Join(draft.write(), a.syncDirs(ctx, draft.dir))
}

// linkTree is [tree.Clone] into a directory that may be missing. It makes the content of a copy durable.
func (a *Archive) linkTree(ctx context.Context, from tree.Source, to string) error {
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	isCopy, err := a.clone(ctx, from, to, disk.ForOptional)
	if err == nil && isCopy {
		return a.cfg.Disks.Sync(ctx, to)
	}
	return err
}

func (a *Archive) clone(ctx context.Context, from tree.Source, to string, purpose disk.Purpose) (isCopy bool, err error) {
	checkSpace := func(ctx context.Context, bytes, files int64) error {
		return a.cfg.Claim(purpose).Spend(ctx, to, disk.Mark{Bytes: bytes, Files: files})
	}
	return tree.Clone(ctx, from, tree.Target{Dir: to, CheckSpace: checkSpace})
}

// findShared returns [member.Shared], given [engine.Directories.Lower].
func (a *Archive) findShared(m *member, lower []string) ([]string, error) {
	const topOfImage = 1
	row, err := m.summary()
	isMountMoved := slices.ContainsFunc(row.Mounts, func(p container.MountPoint) bool { return hasLinkOn(p.Destination, lower) })
	if len(lower) <= topOfImage || m.Remap != "" || isMountMoved || err != nil {
		return nil, err
	}

	lower = slices.Delete(lower, topOfImage, min(len(lower), topOfImage+layers.CountCode(a.codeLayer(m))))
	shared, err := layers.FindShared(m.path(partLayer), a.codeLayer(m), lower)
	return append([]string{}, shared...), err
}

// hasLinkOn reports whether a path in a container leads through a symbolic link of one of these layers.
func hasLinkOn(path string, layers []string) bool {
	for ; len(path) > 1; path = filepath.Dir(path) {
		for _, layer := range layers {
			if _, err := os.Readlink(filepath.Join(layer, path)); err == nil {
				return true
			}
		}
	}
	return false
}

// codeLayer returns the path of the tar file with a member's code, or "".
func (a *Archive) codeLayer(m *member) string {
	if m.Image.Code == "" {
		return ""
	}
	return a.path(dirCode, m.Image.Code, "layer.tar")
}

// syncDirs makes the links in a tree durable. Syncing the whole file system would slow down the jobs that write to it, so that
// is only for trees whose paths are too long.
func (a *Archive) syncDirs(ctx context.Context, root string) error {
	err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return err
		}
		return errors.Join(durable.Sync(path), ctx.Err())
	})
	if err != nil {
		return a.cfg.Disks.Sync(ctx, root)
	}
	return nil
}

// removeOriginal removes a member's container from the engine, if it is still there. If plain docker has started the container
// again, the outdated member goes instead, and the error is [ErrInUse]. The caller must have the member's turn.
func (a *Archive) removeOriginal(ctx context.Context, id string) error {
	original, err := a.inspectInEngine(ctx, id, "")
	if isNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	m, err := a.read(id)
	if err != nil {
		return err
	}
	if original.State.StartedAt != m.Started {
		return errors.Join(ErrInUse, a.drop(ctx, id))
	}

	if err := durable.Sync(a.path(dirMembers)); err != nil {
		return err
	}
	if err := a.ask(ctx, http.MethodDelete, "/containers/"+id, nil, nil); !isNotFound(err) {
		return err
	}
	return nil
}
