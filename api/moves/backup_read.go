package moves

import (
	"archive/tar"
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/protocol"
)

// readBackup answers with files of a copy. It needs only the host that keeps the copy.
func (a *Moves) readBackup(w http.ResponseWriter, c *fleet.Call) error {
	p, err := requireManaged(c.Container)
	if err != nil {
		return err
	}
	has, err := a.chooseCopy(c, p)
	if err != nil {
		return err
	}
	x := files.Excerpt{Stage: has.Stage}
	var omitted []protocol.Omission
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		omitted = listOmitted(l, p, has)
		for _, v := range l.OwnVolumesIn(p, has) {
			x.Volumes = append(x.Volumes, v.At)
		}
	})
	return a.sendCopy(w, c, p.Thing(), has, x, omitted)
}

// sendCopy answers with the path in a copy that the call names, unless it returns an error.
func (a *Moves) sendCopy(w http.ResponseWriter, c *fleet.Call, of ledger.Belonging, has *ledger.Copy, x files.Excerpt, omitted []protocol.Omission) error {
	x.Path = c.URL.Query().Get("path")
	if err := checkCopied(of, x, omitted); err != nil {
		return err
	}
	archive, err := a.Cfg.Files.Read(c.Context(), has.Node, x)
	if err != nil {
		return a.explainUnread(of, has, x.Path, err)
	}
	defer archive.Close()
	var head bytes.Buffer
	first, err := tar.NewReader(io.TeeReader(archive, &head)).Next()
	if err != nil {
		return a.explainUnread(of, has, x.Path, err)
	}
	w.Header().Set("X-Docker-Container-Path-Stat", encodePathStat(x.Path, first))
	if c.Method == wire.Head {
		return nil
	}
	w.Header().Set("Content-Type", "application/x-tar")
	w.Header().Set(protocol.HeaderWarning, url.PathEscape(warnOfCopy(of, has, x, omitted)))
	if _, err := io.Copy(w, io.MultiReader(&head, archive)); err != nil {
		panic(http.ErrAbortHandler) // the client must not take a part for the whole
	}
	return nil
}

// checkCopied returns an error if the path is in a mount that the copy lacks. The layer has only the empty mount point there.
func checkCopied(of ledger.Belonging, x files.Excerpt, omitted []protocol.Omission) error {
	if x.Path == "" {
		return wire.Invalid("the path is missing: write %s:PATH", of.Name)
	}
	at := path.Clean("/" + x.Path)
	for _, o := range omitted {
		isNested := func(volume string) bool {
			return request.BelowAny(at, []string{volume}) && request.BelowAny(volume, []string{o.Path})
		}
		if o.Path != "" && request.BelowAny(at, []string{o.Path}) && !slices.ContainsFunc(x.Volumes, isNested) {
			return &wire.StatusError{Status: http.StatusNotFound, Message: fmt.Sprintf("the backup of %s %s does not include %s", of.Kind, of.Name, o)}
		}
	}
	return nil
}

func (a *Moves) explainUnread(of ledger.Belonging, has *ledger.Copy, at string, err error) error {
	if errors.Is(err, errdefs.ErrNotFound) && of.Kind == ledger.Volume {
		return &wire.StatusError{Status: http.StatusNotFound, Message: fmt.Sprintf(
			"the backup of volume %s has no file %s: the path begins at the volume, not at its mount point in a container", of.Name, at)}
	} else if errors.Is(err, errdefs.ErrNotFound) {
		return &wire.StatusError{Status: http.StatusNotFound, Message: fmt.Sprintf(
			"the backup of container %s has no file %s: a backup contains the volumes and what the container has written, but not the files of the image", of.Name, at)}
	}
	return &wire.StatusError{Status: http.StatusServiceUnavailable, Message: fmt.Sprintf(
		`cannot read the backup of %s %s on host %s (see "ddocker nodes" and "%s %s"): %s`, of.Kind, of.Name, a.Hosts.Name(has.Node), ledger.BackupCommand(of.Kind), of.Name, err)}
}

func encodePathStat(at string, first *tar.Header) string {
	stat := container.PathStat{Name: path.Base(first.Name), Size: first.Size, Mode: first.FileInfo().Mode(), Mtime: first.ModTime, LinkTarget: first.Linkname}
	if first.Typeflag == tar.TypeSymlink && !path.IsAbs(first.Linkname) {
		stat.LinkTarget = path.Join("/", path.Dir(at), first.Linkname)
	}
	return base64.StdEncoding.EncodeToString(wire.Raw(stat))
}

// warnOfCopy returns what the reader of an excerpt should know, or "".
func warnOfCopy(of ledger.Belonging, has *ledger.Copy, x files.Excerpt, omitted []protocol.Omission) string {
	below := func(o protocol.Omission) bool {
		return o.Path != "" && request.BelowAny(o.Path, []string{path.Clean("/" + x.Path)})
	}
	var flaw string
	switch {
	case has.Loss == ledger.CopyDamaged:
		flaw = "is damaged"
	case has.Consistency == protocol.Inconsistent:
		flaw = "is inconsistent"
	case slices.ContainsFunc(omitted, below):
		flaw = "does not include the mounts below this path"
	default:
		return ""
	}
	return fmt.Sprintf(`the backup of %s UTC %s: see "%s %s"`, has.At.Format(time.DateTime), flaw, ledger.BackupCommand(of.Kind), of.Name)
}
