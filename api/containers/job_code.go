package containers

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

// sendCode serves [protocol.PathMemberCode].
func (a *Containers) sendCode(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.Reach(w, c, c.Container.Target)
	switch {
	case err != nil:
		return err
	case t.Placement == nil || t.Placement.Job == nil || !ledger.IsCodeName(t.Placement.Image):
		return wire.Refusef(http.StatusConflict, "container %s is not a member of a job with a submitted directory", t.Name)
	case t.Node != a.Cfg.Self && !c.HandedOver:
		a.HandOver(w, c, t.Node)
		return nil
	}

	code, err := a.Cfg.Images.OpenCode(c.Context(), t.Placement.ImageID)()
	if err != nil {
		return fmt.Errorf("read the code of %s on host %s: %w", t.Name, a.Cfg.Name, err)
	}
	defer code.Close()

	w.Header().Set("Content-Type", wire.TypeTar)
	if err := copyCode(w, code, c.Caller.Manages(t.Owner())); err != nil {
		a.Log.Info("could not send the code of a member", "container", t.Name, "err", err)
		panic(http.ErrAbortHandler) // the client must not take the part for the whole
	}
	return nil
}

// copyCode copies the tar of a submitted directory.
func copyCode(w io.Writer, code io.Reader, withCredentials bool) error {
	in, out := tar.NewReader(code), tar.NewWriter(w)
	for {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}

		isPrivate := !withCredentials && h.Typeflag != tar.TypeDir && filestream.CheckNoCredential(h.Name, false) != nil
		if isPrivate {
			h = &tar.Header{Typeflag: tar.TypeReg, Name: h.Name, PAXRecords: map[string]string{protocol.PAXPrivate: "1"}}
		}
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		if _, err := io.CopyN(out, in, h.Size); err != nil {
			return err
		}
	}

	// A merged layer reports damage only after its last entry.
	if _, err := io.Copy(io.Discard, code); err != nil {
		return err
	}
	return out.Close()
}
