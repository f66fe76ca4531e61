package moves

import (
	"errors"
	"net/http"

	"github.com/containerd/errdefs"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/machine/files"
)

// readVolume answers with present files of a volume, without a container.
func (a *Moves) readVolume(w http.ResponseWriter, c *fleet.Call) error {
	name, path := a.CallVolumes(c).Of(c.Ref), c.URL.Query().Get("path")
	if path == "" {
		return wire.Invalid("the path is missing: write %s:PATH, or %[1]s:/. for all files", name)
	}
	if _, err := a.objects.IdentifyVolume(c.Context(), c.Ref, c.Volume); err != nil {
		return err
	}
	if err := a.objects.CheckVolumeMeant(c); err != nil {
		return err
	}
	node, err := a.objects.FindVolumeFiles(c)
	if err != nil {
		return err
	}

	_, volume := a.CutNode(c.Ref)
	archive, err := a.Cfg.Files.Read(c.Context(), node, files.Excerpt{Volume: volume, Path: path})
	if err == nil {
		defer archive.Close()
		err = sendArchive(w, c, path, archive, nil)
	}

	switch {
	case errors.Is(err, files.ErrUnsupported):
		return wire.Invalid(`host %s cannot read volume %s directly: mount the volume in a container, and use "ddocker cp"`, a.Hosts.Name(node), name)
	case errors.Is(err, errdefs.ErrNotFound):
		return wire.Refusef(http.StatusNotFound, "volume %s has no file %s (/ is the top of the volume): --from-backup looks in its restore points", name, path)
	}
	return a.CallVolumes(c).InError(err)
}
