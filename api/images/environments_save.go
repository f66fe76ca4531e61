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

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/image"
	"ddocker/protocol"
)

// saveEnvironment makes an environment of a directory in a container, on the container's host.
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
	extension := image.Extension{Step: "environment " + name, Labels: asked.Labels, Env: asked.Env, Created: time.Now()}

	return a.Cfg.Images.SaveDirectory(c.Context(), t.Container, asked.Dir, image.Draft{
		Base: t.Placement.ImageID, Configure: extension.Configure,
		Write: func(w io.Writer) error { return a.copyDirectory(c.Context(), w, t.Container, asked.Dir) },
		Keep: func(ctx context.Context, id string) error {
			// The claim keeps the image of a command that was faster from losing the name.
			claim, _, err := a.claim(c, ledger.Claim{Name: name, Node: a.Cfg.Self, Commit: true})
			if err != nil {
				return err
			}
			return a.fulfil(ctx, claim, ledger.Image{ID: id}, nil)
		},
	})
}

// copyDirectory writes a tar of what is in a directory of a container on this node.
func (a *Images) copyDirectory(ctx context.Context, w io.Writer, container, dir string) error {
	archive, err := wire.OpenArchive(ctx, a.Local, container, dir+"/.")
	if err != nil {
		return err
	}
	defer archive.Close()

	_, err = io.Copy(w, archive)
	return err
}
