package engine

import (
	"archive/tar"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"regexp"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/client"
)

// place is a volume and the path at which a container mounts it.
type place struct {
	volume, at string
	named      bool // a user has chosen the volume's name
}

// AnonymousName matches the names that engines give to anonymous volumes.
var AnonymousName = regexp.MustCompile(`^[0-9a-f]{64}$`)

// FindChanges returns what would be lost if the container were removed and created again: "it has run",
// a file that was copied into it, or a file in its volumes that does not come from its image. It
// returns "" if nothing would be lost. After an error that is unknown. It does not look into the volumes for which
// stays returns true.
func (e *Engine) FindChanges(ctx context.Context, id string, stays func(volume string) bool) (what string, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return "", err
	}
	_, _, what, err = e.written(ctx, c, id, stays)
	return what, err
}

// Discard removes a container if [Engine.FindChanges] finds nothing in it, and otherwise returns what
// it found. It also removes the container's anonymous volumes, and the named ones for which goes
// returns true. It checks each volume again after the container's removal, because until then files
// could be copied into it through the container.
func (e *Engine) Discard(ctx context.Context, id string, stays, goes func(volume string) bool) (what string, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return "", err
	}
	from, places, what, err := e.written(ctx, c, id, stays)
	if err != nil || what != "" {
		return what, err
	}
	if err := c.ContainerRemove(ctx, id, container.RemoveOptions{}); err != nil {
		return "", fmt.Errorf("remove container %s: %w", id, err)
	}
	for _, p := range places {
		if p.named && !goes(p.volume) {
			continue
		}
		if found, err := e.discard(ctx, c, from, p); found != "" || err != nil {
			e.log.Warn("kept a volume of a removed container", "volume", p.volume, "there is", found, "err", err)
		}
	}
	return "", nil
}

// DiscardVolume removes a volume if it is empty and no container uses it. Otherwise it returns what
// it found.
func (e *Engine) DiscardVolume(ctx context.Context, name string) (found string, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return "", err
	}
	if found, err = e.discard(ctx, c, "", place{volume: name}); IsNotFound(err) {
		return "", nil
	}
	return found, err
}

// FindFile returns the name of a file in one of the volumes, or "" if all of them are empty.
func (e *Engine) FindFile(ctx context.Context, volumes []string) (file string, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return "", err
	}
	var places []place
	for _, name := range volumes {
		places = append(places, place{volume: name})
	}
	return e.added(ctx, c, "", places)
}

// discard removes a volume, or returns why it cannot be removed.
func (e *Engine) discard(ctx context.Context, c *client.Client, from string, p place) (found string, err error) {
	if found, err = e.added(ctx, c, from, []place{p}); found != "" || err != nil {
		return found, err
	}
	if err := c.VolumeRemove(ctx, p.volume, false); errdefs.IsConflict(err) {
		return "a container that uses volume " + p.volume, nil
	} else if err != nil {
		return "", fmt.Errorf("remove volume %s: %w", p.volume, err)
	}
	return "", nil
}

// written does what [Engine.FindChanges] describes. It also returns the container's image and its volumes.
func (e *Engine) written(ctx context.Context, c *client.Client, id string, stays func(volume string) bool) (from string, places []place, what string, err error) {
	in, err := c.ContainerInspect(ctx, id)
	if err != nil {
		return "", nil, "", fmt.Errorf("inspect container %s: %w", id, err)
	}
	if in.State.Status != container.StateCreated {
		return "", nil, "it has run", nil
	}
	made := []string{in.Config.WorkingDir} // directories that the engine creates
	for _, m := range in.Mounts {
		made = append(made, m.Destination)
		if m.Type == mount.TypeVolume && !stays(m.Name) {
			places = append(places, place{m.Name, m.Destination, !AnonymousName.MatchString(m.Name)})
		}
	}
	changes, err := c.ContainerDiff(ctx, id)
	if err != nil {
		return "", nil, "", fmt.Errorf("list changed files of container %s: %w", id, err)
	}
	for _, change := range changes {
		if !leadsTo(change.Path, made) {
			return "", nil, change.Path, nil
		}
	}
	what, err = e.added(ctx, c, in.Image, places)
	return in.Image, places, what, err
}

// leadsTo reports whether a path is one of the directories, or a parent of one.
func leadsTo(name string, dirs []string) bool {
	for _, dir := range dirs {
		if strings.HasPrefix(path.Clean("/"+dir)+"/", strings.TrimSuffix(name, "/")+"/") {
			return true
		}
	}
	return false
}

// volumePath is the prefix of the paths at which a trial container mounts volumes.
const volumePath = "/ddocker-volume-"

// added returns a file in one of the volumes that the image does not have at the volume's path, as
// "/file in volume data". If from is empty, there is no image to compare with, and any file counts.
// It reads the volumes through a trial container, because the engine may be on another machine.
func (e *Engine) added(ctx context.Context, c *client.Client, from string, places []place) (file string, err error) {
	t := trial{Image: from, Cmd: []string{noProgram}, NetworkDisabled: true}
	var local []place
	for _, p := range places {
		v, err := c.VolumeInspect(ctx, p.volume)
		if err != nil {
			return "", fmt.Errorf("inspect volume %s: %w", p.volume, err)
		}
		if kind := v.Options["type"]; strings.HasPrefix(kind, "nfs") || kind == "cifs" {
			continue // removing the volume does not remove files on a server
		}
		t.HostConfig.Binds = append(t.HostConfig.Binds, fmt.Sprintf("%s:%s%d:ro,nocopy", p.volume, volumePath, len(local)))
		local = append(local, p)
	}
	if len(local) == 0 {
		return "", nil
	}
	if from == "" {
		if t.Image, err = e.emptyImage(ctx, c); err != nil {
			return "", fmt.Errorf("make an empty image: %w", err)
		}
		defer func() {
			after, cancel := context.WithTimeout(context.WithoutCancel(ctx), dialTimeout)
			defer cancel()
			_, err := c.ImageRemove(after, t.Image, image.RemoveOptions{})
			e.noteLeftover(err)
		}()
	}
	id, end, err := e.open(ctx, c, t)
	if err != nil {
		return "", fmt.Errorf("read volume %s: %w", local[0].volume, err)
	}
	defer end()
	for i, p := range local {
		known := files{}
		if p.at != "" {
			if _, err := known.compare(ctx, c, id, p.at, true); err != nil && !IsNotFound(err) {
				return "", err
			}
		}
		name, err := known.compare(ctx, c, id, fmt.Sprint(volumePath, i), false)
		if err != nil {
			return "", fmt.Errorf("read volume %s: %w", p.volume, err)
		}
		if name != "" {
			return "/" + name + " in volume " + p.volume, nil
		}
	}
	return "", nil
}

// open creates a trial container, which is not started. End removes it.
func (e *Engine) open(ctx context.Context, c *client.Client, t trial) (id string, end func(), err error) {
	mark := rand.Text()
	t.Labels = map[string]string{LabelTrial: mark, LabelPlacement: ""} // a committed image has its container's
	e.setActive(mark, true)
	end = func() {
		after, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
		defer cancel()
		e.noteLeftover(c.ContainerRemove(after, probeName+mark, container.RemoveOptions{Force: true, RemoveVolumes: true}))
		e.setActive(mark, false)
	}
	body, err := json.Marshal(t)
	if err != nil {
		end()
		return "", nil, err
	}
	status, reply, err := e.change(ctx, changeTimeout, "", "/containers/create?name="+probeName+mark, body)
	e.noteLeftover(err)
	if err == nil && status != http.StatusCreated {
		err = errors.New(sentence(status, reply))
	}
	if err != nil {
		end()
		return "", nil, err
	}
	return probeName + mark, end, nil
}

// setActive sets whether the trial container with this mark is in use. While it is, sweep does not
// remove it.
func (e *Engine) setActive(mark string, active bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.activeTrials == nil {
		e.activeTrials = map[string]bool{}
	}
	e.activeTrials[mark] = active
	if !active {
		delete(e.activeTrials, mark)
	}
}

// files has the files of a directory by their paths in it. The value has everything about a file
// that matters: type, mode, owner, link and content.
type files map[string]string

// compare reads a directory of a container. With note, it adds the directory's files to f.
// Otherwise it returns the first path that f does not have, or that differs from f.
func (f files) compare(ctx context.Context, c *client.Client, id, dir string, note bool) (other string, err error) {
	packed, _, err := c.CopyFromContainer(ctx, id, dir+"/.")
	if err != nil {
		return "", err
	}
	defer packed.Close()
	for in := tar.NewReader(packed); ; {
		h, err := in.Next()
		if err == io.EOF {
			return "", nil
		}
		if err != nil {
			return "", fmt.Errorf("read %s of container %s: %w", dir, id, err)
		}
		_, name, _ := strings.Cut(strings.TrimPrefix(h.Name, "/"), "/")
		if name == "" {
			continue // the directory itself
		}
		if _, known := f[name]; !known && !note {
			return name, nil
		}
		sum := sha256.New()
		if _, err := io.Copy(sum, in); err != nil {
			return "", fmt.Errorf("read %s of container %s: %w", dir, id, err)
		}
		link := h.Linkname
		if h.Typeflag == tar.TypeLink {
			_, link, _ = strings.Cut(strings.TrimPrefix(link, "/"), "/")
		}
		is := fmt.Sprintf("%c %o %d:%d %s %x", h.Typeflag, h.Mode, h.Uid, h.Gid, link, sum.Sum(nil))
		if note {
			f[name] = is
		} else if f[name] != is {
			return name, nil
		}
	}
}
