package images

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"time"

	"github.com/opencontainers/go-digest"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/image"
	"ddocker/protocol"
)

// saveEnvironment makes an environment of a directory in a container, on the container's host. A commit would be simpler, but with
// containerd's store it compresses the layer on one core, which takes several times as long.
func (a *Images) saveEnvironment(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.Reach(w, c, c.Container.Target)
	switch {
	case err != nil:
		return err
	case t.Node != a.Cfg.Self && !c.HandedOver:
		a.HandOver(w, c, t.Node)
		return nil
	case t.Node != a.Cfg.Self, t.Placement == nil:
		return wire.Refusef(http.StatusConflict, "container %s has moved, or was created outside the cluster", t.Name)
	}

	var asked protocol.NewEnvironment
	if err := json.NewDecoder(http.MaxBytesReader(w, c.Body, wire.MaxBody)).Decode(&asked); err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	if !wire.ImageID.MatchString(asked.Digest) || !path.IsAbs(asked.Dir) {
		return wire.Invalid("an environment needs the SHA-256 digest of its packages, and an absolute directory")
	}

	// The name says of which base an environment is, so an update must begin with one that has such a name.
	baseID := t.Placement.ImageID
	if earlier := asked.Updates; earlier != nil {
		a.ReadSoon(c.Context())
		baseID = earlier.BaseID
		if was := a.chooseEnvironment(c.Context(), a.Who(c).Name, baseID, earlier.Digest); !was.Exists || a.findID(was.Name) != t.Placement.ImageID {
			return wire.Refusef(http.StatusConflict, "the image of container %s is not your environment of that base and digest", t.Name)
		}
	}
	labels := map[string]string{}
	maps.Copy(labels, asked.Labels)
	labels[protocol.LabelPackagesBaseID] = baseID
	asked.Labels = labels

	find := func() protocol.Environment {
		return a.chooseEnvironment(c.Context(), a.Who(c).Name, baseID, asked.Digest)
	}
	found := find()
	if !found.Exists {
		err := a.makeEnvironment(c, t, found.Name, asked)

		// If another command was faster, its environment is as good.
		a.ReadSoon(c.Context())
		if found = find(); !found.Exists {
			return fmt.Errorf("save the environment on host %s: %w", a.Cfg.Name, cmp.Or(err, errUnlisted))
		}
	}
	wire.Reply(w, http.StatusOK, found)
	return nil
}

var errUnlisted = errors.New(`the cluster does not list it: see "ddocker nodes", and try again`)

// makeEnvironment loads the image into this node's engine, and only then gives it its name.
func (a *Images) makeEnvironment(c *fleet.Call, t ledger.Target, name string, asked protocol.NewEnvironment) error {
	ctx := c.Context()

	// The engine needs the layer's digest first. Reading the directory twice saves the disk space for another copy.
	sum, size, err := a.measureDirectory(ctx, t.Container, asked.Dir)
	if err != nil {
		return err
	}
	layer, err := a.openDirectory(ctx, t.Container, asked.Dir)
	if err != nil {
		return err
	}
	defer layer.Close()

	id, err := a.Cfg.Images.Extend(ctx, image.Extension{
		Base: t.Placement.ImageID, DiffID: sum.String(), Size: size, Content: layer,
		Step: "environment " + name, Labels: asked.Labels, Env: asked.Env, Created: time.Now(),
	})

	// The claim keeps the image of a command that was faster from losing the name.
	var claim ledger.Claim
	if err == nil {
		claim, _, err = a.claim(c, ledger.Claim{Name: name, Node: a.Cfg.Self, Commit: true})
	}
	if err == nil {
		err = a.fulfil(ctx, claim, ledger.Image{ID: id}, nil)
	}
	if err != nil {
		a.dropUnnamed(ctx, id)
	}
	return err
}

func (a *Images) measureDirectory(ctx context.Context, container, dir string) (digest.Digest, int64, error) {
	layer, err := a.openDirectory(ctx, container, dir)
	if err != nil {
		return "", 0, err
	}
	defer layer.Close()

	sum := digest.SHA256.Digester()
	size, err := io.Copy(sum.Hash(), layer)
	return sum.Digest(), size, err
}

// openDirectory streams a tar of what is in a directory of a container on this node.
func (a *Images) openDirectory(ctx context.Context, container, dir string) (io.ReadCloser, error) {
	return wire.OpenArchive(ctx, a.Local, container, dir+"/.")
}
