package local

import (
	"net/http"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/protocol"
)

// PathDiskSpace returns a [protocol.DiskSpace] for each file system of a node's engine, even if the engine has stopped.
const PathDiskSpace = "/ddocker/local/disk-space"

func (l *Local) diskSpace(w http.ResponseWriter) {
	var rule disk.Rule
	var was protocol.DiskShortage
	l.Cfg.Log.View(func(state *ledger.Ledger) {
		rule, was = disk.Rule{Buffer: state.Settings().Buffer.Disk}, state.Node(l.Cfg.Self).DiskShortage()
	})
	var list []protocol.DiskSpace
	for _, d := range l.Cfg.Disks.Read() {
		list = append(list, protocol.DiskSpace{
			Path: d.Path, Free: d.Free, Total: d.Total, FreeInodes: d.FreeFiles, TotalInodes: d.TotalFiles, Shortage: rule.Shortage(d.Space, was),
		})
	}
	wire.Reply(w, http.StatusOK, list)
}
