package apitest

import (
	"net/http"
	"time"

	"ddocker/api/wire"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// Card returns a GPU with so many GiB of memory. It has none of the values that some GPUs do not
// offer.
func Card(uuid, index, model string, size int64) gpu.Card {
	return gpu.Card{
		UUID: uuid, Index: index, Model: model, Memory: size << 30, NUMA: gpu.Unread,
		Utilization: gpu.Unread, Temperature: gpu.Unread, Power: gpu.Unread,
	}
}

// PlugGPUs gives n1 two GPUs and n2 one, and waits until the cluster knows them.
func (w *World) PlugGPUs() {
	w.Hosts[0].Machine.Plug(Card("GPU-n1", "0", "TITAN Xp", 12), Card("GPU-n1b", "1", "TITAN Xp", 12))
	w.Hosts[1].Machine.Plug(Card("GPU-n2", "0", "NVIDIA A100-SXM4-80GB", 80))
	time.Sleep(3 * time.Minute)
}

// InstallRuntimes installs the runtime nvidia on every engine, as an administrator would.
func (w *World) InstallRuntimes() {
	for _, h := range w.Hosts {
		h.Twin.SetToolkit(enginetest.Runtime)
	}
	w.Settle()
}

// Cards returns the list of GPUs.
func (h *Host) Cards() []protocol.Card {
	h.w.Helper()
	return Read[[]protocol.Card](h.w, h.Want(http.StatusOK, "", wire.Get, "/ddocker/gpus", ""))
}
