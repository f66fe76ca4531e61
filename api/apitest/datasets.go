package apitest

import (
	"archive/tar"
	"bytes"
	"cmp"
	"io"
	"maps"
	"slices"

	"ddocker/api/objects"
	"ddocker/consensus/ledger"
)

// AddDataset makes a new version of a dataset on this host. Files has the content of each path.
func (h *Host) AddDataset(name, owner string, files map[string]string) *ledger.Dataset {
	h.w.Helper()
	ctx := h.w.Context()
	store := ledger.See(h.API.Cfg.Log, func(l *ledger.Ledger) string { return l.ChooseStore(name, owner) })
	draft, err := h.API.Cfg.DatasetStore.OpenDraft(ctx, cmp.Or(store, name), owner)
	if err != nil {
		h.w.Fatal(err)
	}
	defer draft.Close()
	if err := draft.AddArchive(ctx, "", "", archiveDirectory(files)); err != nil {
		h.w.Fatal(err)
	}
	d, err := h.Node.Datasets.Publish(ctx, draft, ledger.AddDataset{ID: objects.NewID(), Name: name, Owner: owner, Store: store})
	if err != nil {
		h.w.Fatal(err)
	}
	return d
}

// ShareDataset lets all users read an owner's dataset.
func (w *World) ShareDataset(name, owner string) {
	w.Helper()
	w.Propose(ledger.Command{ID: objects.NewID(), ShareDataset: &ledger.ShareDataset{Owner: owner, Name: name}})
}

// archiveDirectory returns Docker's archive of a directory with these files. A mistake shows when the archive is read.
func archiveDirectory(files map[string]string) io.Reader {
	var archive bytes.Buffer
	out, written := tar.NewWriter(&archive), map[string]bool{}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		name := "data/" + file
		for i := range name {
			if dir := name[:i+1]; name[i] == '/' && !written[dir] {
				written[dir] = true
				out.WriteHeader(&tar.Header{Name: dir, Typeflag: tar.TypeDir, Mode: 0o755})
			}
		}
		out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(files[file]))})
		io.WriteString(out, files[file])
	}
	out.Close()
	return &archive
}
