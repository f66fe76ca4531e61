package local

import (
	"encoding/json"

	"ddocker/api/request"
	"ddocker/api/wire"
)

// OwnSocket changes the body of a create that mounts the engine's socket: the container gets this
// node's socket, and so works with the cluster.
func (l *Local) OwnSocket(body []byte) ([]byte, error) {
	if l.Cfg.Socket == "" {
		return body, nil
	}
	var top map[string]json.RawMessage
	if err := json.Unmarshal(body, &top); err != nil {
		return nil, wire.Invalid("read the request: %s", err)
	}
	found := false
	err := request.RenameSources(top, func(m request.Mount) string {
		if request.EngineSocket(m.Source) {
			m.Source, found = l.Cfg.Socket, true
		}
		return m.Source
	})
	if err != nil || !found {
		return body, err
	}
	return json.Marshal(top)
}
