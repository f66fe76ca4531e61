package agent

import (
	"net/http"
	"path/filepath"

	"ddocker/agent/link"
	"ddocker/files"
)

// dirStages is the directory in which the agent records the copies of containers' files that this host has.
const dirStages = "stages"

// buildFiles builds the part that copies the files of containers between hosts.
func (a *agent) buildFiles() {
	disks := a.Cfg.Disks
	if disks == nil {
		disks = files.EngineDisks{Engine: a.engine}
	}
	a.files = files.New(files.Config{
		Self: a.ID.NodeID(), Name: a.Cfg.Name, Dir: filepath.Join(a.Cfg.DataDir, dirStages),
		Inspect: a.engine.Inspect, ImageID: a.library.ConfigID, Disks: disks,
		Peer:  func(id string) http.RoundTripper { return link.NodeTransport{Transport: a.Transport, ID: id} },
		Crash: a.Cfg.Crash,
	})
}
