package datasets

import (
	"context"
	"errors"
	"io"
	"net/http"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// openPath returns the archive of a path in a container of this host, under the rules of cp. It follows a link at the path.
func (a *Datasets) openPath(ctx context.Context, t ledger.Target, path string) (io.ReadCloser, error) {
	archive, err := wire.OpenArchive(ctx, a.Local, t.Container, path)
	if refusal, is := errors.AsType[*wire.StatusError](err); is && refusal.Status == http.StatusNotFound {
		return nil, wire.Refusef(http.StatusNotFound, "container %s has no file %s", t.Name, path)
	}
	return archive, err
}
