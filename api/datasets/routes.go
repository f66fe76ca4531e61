package datasets

import (
	"io"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/objects"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// Paths of the requests that nodes send each other about a new version.
const (
	// PathHasDraft asks whether a node has files of an unfinished upload.
	PathHasDraft = "/ddocker/local/dataset-draft"
	// PathSpace asks whether a node can receive the version now.
	PathSpace = "/ddocker/local/dataset-space"
	// PathImport makes the version from the archive in the body, and answers with events.
	PathImport = "/ddocker/local/dataset-import"
)

// Datasets serves the routes of datasets.
type Datasets struct {
	*fleet.Fleet
	Objects *objects.Objects
}

// Routes returns the rows of the API's table that this package serves.
func (a *Datasets) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Get, Path: protocol.PathDatasets, May: fleet.Lists, Verb: a.list},
		{Method: wire.Get, Path: protocol.PathDatasetArchive, May: fleet.ReadDataset, Verb: a.read},
		{Method: wire.Get, Path: protocol.PathDatasetFiles, May: fleet.ReadDataset, Verb: a.listFiles},
		{Method: wire.Get, Path: protocol.PathDatasetRecords, May: fleet.ReadDataset, Verb: a.listRecords},
		{Method: wire.Del, Path: protocol.PathDataset, May: fleet.OwnDataset, Plan: a.planRemoval, Verb: a.remove},
		{Method: wire.Post, Path: protocol.PathDatasetSharing, May: fleet.OwnDataset, Verb: a.share},
		{Method: wire.Post, Path: protocol.PathPruneDatasets, May: fleet.Lists, Plan: a.planPrune, Verb: a.prune},

		// A new version always goes to the caller's own dataset.
		{Method: wire.Get, Path: protocol.PathDatasetDraft, May: fleet.Open, Verb: a.prepareUpload},
		{Method: wire.Put, Path: protocol.PathDatasetDraft, May: fleet.Open, Verb: auditEvents(a.upload)},
		{Method: wire.Post, Path: protocol.PathContainerDataset, May: fleet.OwnContainer, Verb: auditEvents(a.importContainer)},
		{Method: wire.Post, Path: protocol.PathVolumeDataset, May: fleet.OwnVolume, Verb: auditEvents(a.importVolume)},
	}
}

// ServeNode answers a request of another node, which has checked the user's rights.
func (a *Datasets) ServeNode(w http.ResponseWriter, r *http.Request) {
	ctx, v := r.Context(), parseVersion(r.URL.Query())
	switch r.URL.Path {
	case PathHasDraft:
		wire.Reply(w, http.StatusOK, a.Cfg.DatasetStore.HasDraft(ctx, v.storeName(), v.draftKey()))
	case PathSpace:
		if err := a.checkSpace(ctx, a.Cfg.Self, v); err != nil {
			wire.FailWith(w, err)
		}
	case PathImport:
		answerUpload(w, r, func(body io.Reader) (*protocol.Dataset, error) { return a.receive(ctx, v, body) })
	}
}
