package datasets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/machine/disk"
	"ddocker/machine/files"
	"ddocker/protocol"
)

// importContainer makes a version from a path in a container. The container's host does the work.
func (a *Datasets) importContainer(w http.ResponseWriter, c *fleet.Call) error {
	v, err := a.admit(c, c.URL.Query().Get("name"))
	if err != nil {
		return err
	}
	path := c.URL.Query().Get("path")
	if path == "" {
		return wire.Invalid("the path is missing: write %s:PATH", c.Ref)
	}
	t, err := a.Reach(w, c, c.Container.Target)
	if err != nil {
		return err
	}
	if t.Node != a.Cfg.Self && !c.HandedOver {
		a.HandOver(w, c, t.Node)
		return nil
	}
	v.origin = filepath.Join("/", path)
	return a.importSource(w, c, v, source{
		name: t.Name + ":" + path,
		open: func() (io.ReadCloser, error) {
			archive, err := wire.OpenArchive(c.Context(), a.Local, t.Container, path)
			if wire.StatusFor(err) == http.StatusNotFound {
				return nil, wire.Refusef(http.StatusNotFound, "container %s has no file %s", t.Name, path)
			}
			return archive, err
		},
	})
}

// importVolume makes a version from a whole volume. The volume's host does the work.
func (a *Datasets) importVolume(w http.ResponseWriter, c *fleet.Call) error {
	v, err := a.admit(c, c.URL.Query().Get("name"))
	if err != nil {
		return err
	}
	name := "volume " + a.CallVolumes(c).Of(c.Ref)
	node, err := a.Objects.FindVolumeFiles(c)
	if err != nil {
		return err
	}
	if node != a.Cfg.Self && !c.HandedOver {
		a.HandOver(w, c, node)
		return nil
	}
	_, volume := a.CutNode(c.Ref)
	return a.importSource(w, c, v, source{name: name, open: func() (io.ReadCloser, error) {
		archive, err := a.Cfg.Files.Read(c.Context(), node, files.Excerpt{Volume: volume, Path: "/.", HardLinks: true}) // a credential may have further names
		if errors.Is(err, files.ErrUnsupported) {
			return nil, wire.Invalid("the agent cannot read %s directly: mount the volume in a container, and use CONTAINER:PATH as the source", name)
		}
		return archive, a.CallVolumes(c).InError(err)
	}})
}

// importSource measures a source, chooses a host with room for it, and copies it there.
func (a *Datasets) importSource(w http.ResponseWriter, c *fleet.Call, v newVersion, from source) error {
	ctx := c.Context()
	v.isArchive = true
	checkRoom := func(soFar disk.Mark) error {
		v.size = soFar
		_, err := a.chooseHost(ctx, v, nil)
		return err
	}

	archive, err := from.open()
	if err != nil {
		return err
	}
	answerEvents(w, func(p *progress) (*protocol.Dataset, error) {
		first, err := from.measure(archive, p, checkRoom)
		if err != nil {
			return nil, err
		}
		v.size = first.size
		var tooSmall []string
		for {
			node, err := a.chooseHost(ctx, v, tooSmall)
			if err != nil {
				return nil, err
			}
			d, err := from.copyUnchanged(first, p, func(archive io.Reader) (*protocol.Dataset, error) { return a.sendArchive(ctx, node, v, archive) })
			if wire.StatusFor(err) != http.StatusInsufficientStorage {
				return d, err
			}
			tooSmall = append(tooSmall, a.Hosts.Name(node))
		}
	})
	return nil
}

// sendArchive makes a version on any node.
func (a *Datasets) sendArchive(ctx context.Context, node string, v newVersion, archive io.Reader) (*protocol.Dataset, error) {
	if node == a.Cfg.Self {
		return a.receive(ctx, v, archive)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(protocol.DatasetSilence, cancel)
	defer silence.Stop()
	request, err := http.NewRequestWithContext(ctx, wire.Put, "http://ddocker"+PathImport+"?"+v.query().Encode(), archive)
	if err != nil {
		return nil, err
	}
	var last protocol.DatasetEvent
	answer, err := a.Cfg.Peer(node).RoundTrip(request)
	if err == nil {
		defer answer.Body.Close()
		last, err = protocol.ReadDatasetEvents(answer.Body, func(protocol.DatasetEvent) { silence.Reset(protocol.DatasetSilence) })
	}
	if err != nil {
		return nil, fmt.Errorf(`the copy of dataset %s to host %s broke off (%v): see "ddocker dataset ls", and try again`, v.name, a.Hosts.Name(node), err)
	}
	if last.Error != "" {
		return nil, &wire.StatusError{Status: last.Status, Message: last.Error}
	}
	return last.Created, nil
}
