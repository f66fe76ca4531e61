package local

import (
	"net/http"

	"ddocker/api/wire"
)

// PathDatasetSizes returns the bytes that datasets take on a node, by their names.
const PathDatasetSizes = "/ddocker/local/dataset-sizes"

func (l *Local) datasetSizes(w http.ResponseWriter, r *http.Request) {
	sizes, err := l.Cfg.DatasetStore.Usage(r.Context())
	if err != nil {
		wire.Fail(w, http.StatusInternalServerError, "%s", err)
		return
	}
	wire.Reply(w, http.StatusOK, sizes)
}
