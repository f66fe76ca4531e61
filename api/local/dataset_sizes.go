package local

import (
	"net/http"

	"ddocker/api/wire"
	"ddocker/machine/dataset"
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

// PathScratchSizes returns the bytes that changes in scratch mounts take on a node, by the IDs of placements.
const PathScratchSizes = "/ddocker/local/scratch-sizes"

func (l *Local) scratchSizes(w http.ResponseWriter, r *http.Request) {
	root, err := l.Cfg.Engine.Root(r.Context())
	if err != nil {
		wire.FailWith(w, err)
		return
	}

	sizes := map[string]int64{}
	for placement, used := range dataset.MeasureLayers(r.Context(), root.Dir) {
		sizes[placement] = used.Bytes
	}
	wire.Reply(w, http.StatusOK, sizes)
}
