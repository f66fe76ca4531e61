package nodetest

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/files/filestest"
)

// datasetDisks has real directories, and the space of a fake disk.
type datasetDisks struct {
	*filestest.Disks
	fake *fakeDisk
}

func (d datasetDisks) Space(dir string) (disk.Space, error) { return d.fake.Space(dir) }

func (h *Host) buildDatasets(room *disk.Room) *dataset.Store {
	return dataset.New(dataset.Config{
		Self: h.ID, Name: h.ID[len("id-"):], Disks: datasetDisks{filestest.NewDisks(h.Twin, h.Disk.Root), &h.Disk}, Room: room,
		Peer: func(id string) http.RoundTripper { return wire{h.W, h.ID, id} }, Logger: slog.New(slog.DiscardHandler),
	})
}

func (h *Host) bringDataset(ctx context.Context, node, id string, purpose disk.Purpose) error {
	peers := Peers{h.W}
	if !peers.Alive(node) {
		return ErrUnplugged
	}
	if h.W.Asking != nil {
		if err := h.W.Asking(ctx, node); err != nil {
			return err
		}
	}
	return cmp.Or(peers.Host(node).Datasets.Provide(ctx, id, purpose), h.Replica.Read(ctx))
}

func (h *Host) checkDataset(ctx context.Context, node, id string) error {
	if peers := (Peers{h.W}); peers.Alive(node) {
		return peers.Host(node).Datasets.Check(ctx, id)
	}
	return ErrUnplugged
}

// DraftDataset returns a draft with these files, by name. The caller must close it.
func (h *Host) DraftDataset(name string, files map[string]string) *dataset.Draft {
	h.W.Helper()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	w.WriteHeader(&tar.Header{Name: "data/", Typeflag: tar.TypeDir, Mode: 0o755})
	for _, file := range slices.Sorted(maps.Keys(files)) {
		w.WriteHeader(&tar.Header{Name: "data/" + file, Size: int64(len(files[file])), Mode: 0o644})
		w.Write([]byte(files[file]))
	}
	draft, err := h.Cfg.Datasets.OpenDraft(h.W.Context(), name, "test")
	if err == nil {
		err = cmp.Or(w.Close(), draft.AddArchive(h.W.Context(), "", "", &archive))
	}
	if err != nil {
		h.W.Fatal(err)
	}
	return draft
}

// AddDataset makes a version with these files on the host.
func (h *Host) AddDataset(name string, files map[string]string) *ledger.Dataset {
	h.W.Helper()
	draft := h.DraftDataset(name, files)
	defer draft.Close()
	h.W.made++
	d, err := h.Datasets.Publish(h.W.Context(), draft, ledger.AddDataset{ID: fmt.Sprint("d", h.W.made), Name: name})
	if err != nil {
		h.W.Fatal(err)
	}
	return d
}
