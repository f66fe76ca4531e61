package request

import (
	"encoding/json"

	"ddocker/api/wire"
	"ddocker/machine/engine"
)

// SizeSharedMemory gives /dev/shm half of the container's memory unless the body
// names a size or uses another's. Data loaders pass their batches through it. W must have been read from the body.
func (w *Spec) SizeSharedMemory(body map[string]json.RawMessage, memory int64) error {
	if mode := w.HostConfig.IpcMode; w.HostConfig.ShmSize != 0 || mode != "" && mode != "private" && mode != "shareable" {
		return nil
	}
	var host map[string]json.RawMessage
	if err := DecodeField(body, "HostConfig", &host); err != nil {
		return err
	}
	if host == nil {
		host = map[string]json.RawMessage{}
	}
	host["ShmSize"] = wire.Raw(engine.SizeSharedMemory(memory))
	body["HostConfig"] = wire.Raw(host)
	return nil
}
