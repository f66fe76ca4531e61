package enginetest

import (
	"maps"
	"os"
	"slices"
	"time"
)

// Disk is the data directory of an engine that does not run with it.
type Disk struct {
	id         string
	containers map[string]*box
	names      map[string]*box
	images     map[string]*image
	refs       map[string]*image
	layers     map[string]*layer
	objects    objects
	files      string // where the directory of KeepOnDisk is meanwhile, or ""
}

// KeepOnDisk makes a real directory, which need not exist, leave and return with the engine's containers.
func (t *Twin) KeepOnDisk(dir string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.onDisk = dir
}

// SwapDisk restarts the engine with another data directory, or with an empty one if d is nil. Its
// containers end. SwapDisk returns the directory that the engine had.
func (t *Twin) SwapDisk(d *Disk) *Disk {
	if d == nil {
		d = newDisk()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.swapDisk(d)
}

// SwitchStore is like [Twin.SwapDisk] for a change of the storage driver, which keeps networks and volumes. An
// empty driver is the first one.
func (t *Twin) SwitchStore(driver string, d *Disk) *Disk {
	if d == nil {
		d = newDisk()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	d.id, d.objects, t.store = t.id, t.objects, driver
	return t.swapDisk(d)
}

func newDisk() *Disk {
	return &Disk{newID(), map[string]*box{}, map[string]*box{}, map[string]*image{}, map[string]*image{}, map[string]*layer{}, newObjects(), ""}
}

// swapDisk is called with the lock held.
func (t *Twin) swapDisk(d *Disk) *Disk {
	t.restart()
	for _, b := range t.containers {
		if b.running {
			b.running, b.finished, b.exit, b.pid = false, time.Now(), killed, 0
			t.release(b)
			t.report(b)
		}
	}
	had := &Disk{t.id, t.containers, t.names, t.images, t.refs, t.layers, t.objects, t.swapFiles(d.files)}
	t.id, t.containers, t.names, t.images, t.refs, t.layers, t.objects = d.id, d.containers, d.names, d.images, d.refs, d.layers, d.objects
	clear(t.execs)
	t.objects.renewBridge(t.containers)
	return had
}

// swapFiles exchanges the directory of KeepOnDisk. Both paths are those of [Disk.files].
func (t *Twin) swapFiles(next string) (former string) {
	if _, err := os.Stat(t.onDisk); err == nil {
		former = t.onDisk + "." + newID()
		must(os.Rename(t.onDisk, former))
	}
	if next != "" {
		must(os.Rename(next, t.onDisk))
	}
	return former
}

// renewBridge gives the default network a new ID, as an engine does that starts without running containers.
func (o *objects) renewBridge(containers map[string]*box) {
	bridge, id := o.network("bridge"), newID()
	for _, b := range containers {
		if b.on[bridge.ID] {
			delete(b.on, bridge.ID)
			b.on[id] = true
		}
	}
	delete(o.networks, bridge.ID)
	bridge.ID, o.networks[id] = id, bridge
}

// Contents returns the IDs and names of the disk's containers, the IDs of its images and the names of its volumes.
func (d *Disk) Contents() []string {
	return slices.Concat(slices.Collect(maps.Keys(d.containers)), slices.Collect(maps.Keys(d.names)), slices.Collect(maps.Keys(d.images)), slices.Collect(maps.Keys(d.objects.volumes)))
}
