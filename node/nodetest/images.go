package nodetest

import (
	"cmp"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/node/images"
)

// Publish gives the host an image with this name, and reports it to the cluster.
func (h *Host) Publish(name string, layers ...string) (id string) {
	h.W.Helper()
	var content [][]byte
	for _, l := range append([]string{"base"}, layers...) {
		content = append(content, []byte(l))
	}
	id = h.Twin.AddLayered(name, content...)
	h.Look()
	return id
}

// BringImage makes the host bring an image, and fails the test if that fails.
func (h *Host) BringImage(id, name string) {
	h.W.Helper()
	if err := h.Images.Bring(h.W.Context(), id, name, disk.ForImage, nil); err != nil {
		h.W.Fatal(err)
	}
}

// Claim reserves a name for an image that is to be made on this host.
func (h *Host) Claim(claim, name string) (index uint64) {
	h.W.Helper()
	return h.W.Propose(ledger.Command{Claim: &ledger.Claim{Claim: claim, Name: name, Node: h.ID, Owner: "alice"}})
}

// CommitAs commits the container "box" for a claim.
func (h *Host) CommitAs(claim, name string, index uint64) (int, []byte, error) {
	return h.Images.Commit(h.W.Context(), ledger.Image{Claim: claim, Name: name, Owner: "alice", Index: index}, "", "container=box", nil)
}

// WantMade checks that the cluster has an image with this name, which alice made here, and that
// this host has it under the same name.
func (h *Host) WantMade(name string) {
	h.W.Helper()
	id := h.W.Named(name)
	if len(id) < 64 {
		h.W.Errorf("%s is %q in the cluster", name, id)
	}
	h.WantTag(name, id)
	WantList(h.W.T, "holders", h.W.Holders(id), h.Cfg.Name)
	h.W.Log.Replica().View(func(l *ledger.Ledger) {
		if i := l.Image(name); i != nil && (i.Owner != "alice" || i.Node != h.ID || len(i.Layers) == 0) {
			h.W.Errorf("%s is %+v", name, *i)
		}
	})
}

// Unname removes a name from the cluster, as docker rmi does.
func (w *World) Unname(name string, force bool) (index uint64) {
	w.Helper()
	return w.Propose(ledger.Command{Unname: &ledger.Unname{Name: name, ID: w.Named(name), Force: force}})
}

// Named returns the ID of the image that has the name in the cluster, or the ID of its claim, or
// "".
func (w *World) Named(name string) (id string) {
	w.Log.Replica().View(func(l *ledger.Ledger) {
		if i := l.Image(name); i != nil {
			id = cmp.Or(i.ID, i.Claim)
		}
	})
	return id
}

// Holders returns the names of the hosts that have the image, as far as the cluster knows.
func (w *World) Holders(id string) []string {
	names := []string{}
	w.Log.Replica().View(func(l *ledger.Ledger) {
		for _, node := range l.ImageHolders(id) {
			names = append(names, l.Node(node).Name)
		}
	})
	slices.Sort(names)
	return names
}

// Pending returns the names that this host must still remove.
func (h *Host) Pending() []string {
	names := []string{}
	h.W.Log.Replica().View(func(l *ledger.Ledger) {
		for _, r := range l.Removals(h.ID) {
			names = append(names, r.Name)
		}
	})
	return names
}

// Tags returns the IDs of the engine's images by their names.
func (h *Host) Tags() map[string]string {
	h.W.Helper()
	list, err := h.Docker.Images(h.W.Context())
	if err != nil {
		h.W.Fatal(err)
	}
	tags := map[string]string{}
	for _, i := range list {
		for _, ref := range i.Refs {
			tags[ref] = i.ID
		}
		if len(i.Refs) == 0 {
			tags["<none> "+i.ID] = i.ID
		}
	}
	return tags
}

// WantTag checks which image has the name on this host; "" is none.
func (h *Host) WantTag(name, id string) {
	h.W.Helper()
	if got := h.Tags()[name]; got != id {
		h.W.Errorf("%s: %s is %q, want %q", h.Cfg.Name, name, got, id)
	}
}

// StockOf returns the host's images as they are now.
func (h *Host) StockOf() *images.Stock {
	h.W.Helper()
	have, err := h.Images.TakeNaming(h.W.Context())
	if err != nil {
		h.W.Fatal(err)
	}
	h.Images.Naming.Release()
	return have
}

// Fill makes the host's disk too full, and removes copies.
func (h *Host) Fill() {
	h.Disk.Set(1, 100)
	h.Cfg.Room.Relieve(h.W.Context())
}

// Says returns the variables of an image on this host that name GPUs.
func (h *Host) Says(image string) (names []string) {
	h.W.Helper()
	config, err := h.Docker.ImageConfig(h.W.Context(), image)
	if err != nil {
		h.W.Fatal(err)
	}
	return slices.DeleteFunc(config.Env, func(v string) bool { return !strings.HasPrefix(v, "NVIDIA_VISIBLE") })
}
