package apitest

import (
	"net/http"
	"time"

	"ddocker/api/wire"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// GPU returns a GPU with so many GiB of memory. It has none of the values that some GPUs do not
// offer.
func GPU(uuid, index, model string, size int64) gpu.GPU {
	return gpu.GPU{
		UUID: uuid, Index: index, Model: model, Memory: size << 30, NUMA: gpu.Unread,
		Utilization: gpu.Unread, Temperature: gpu.Unread, Power: gpu.Unread,
	}
}

// PlugGPUs gives n1 two GPUs and n2 one, and waits until the cluster knows them.
func (w *World) PlugGPUs() {
	w.Hosts[0].Machine.Plug(GPU("GPU-n1", "0", "TITAN Xp", 12), GPU("GPU-n1b", "1", "TITAN Xp", 12))
	w.Hosts[1].Machine.Plug(GPU("GPU-n2", "0", "NVIDIA A100-SXM4-80GB", 80))
	time.Sleep(3 * time.Minute)
}

// InstallRuntimes installs the runtime nvidia on every engine, as an administrator would.
func (w *World) InstallRuntimes() {
	for _, h := range w.Hosts {
		h.Twin.SetToolkit(enginetest.Runtime)
	}
	w.Settle()
}

// GPUs returns the list of GPUs.
func (h *Host) GPUs() []protocol.GPU {
	h.w.Helper()
	return Read[[]protocol.GPU](h.w, h.Want(http.StatusOK, "", wire.Get, "/ddocker/gpus", ""))
}
