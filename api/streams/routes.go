package streams

import (
	"context"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// Streams serves the requests whose answers last.
type Streams struct {
	*fleet.Fleet
	// Prepare makes a container ready to start for a client that attaches to it, and returns the one that will run.
	Prepare func(context.Context, ledger.Target) (ledger.Target, error)
	Open    OpenStreams // clients' streams that pass through this node
	execs   Execs
}

// Routes returns the rows of the API's table that this package serves.
func (a *Streams) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Get, Path: "/events", May: fleet.Lists, Verb: a.events},
		{Method: wire.Get, Path: fleet.PathLogs, May: fleet.ReadContainer, Find: a.FindListed, Verb: a.stream},
		{Method: wire.Get, Path: "/containers/{}/attach/ws", May: fleet.OwnContainer, Verb: a.stream},
		{Method: wire.Post, Path: fleet.PathAttach, May: fleet.OwnContainer, Verb: a.stream},
		{Method: wire.Post, Path: fleet.PathWait, May: fleet.SeeContainer, Verb: a.wait},
		{Method: wire.Post, Path: "/containers/{}/exec", May: fleet.OwnContainer, Verb: a.createExec},
		{Method: wire.Post, Path: fleet.PathExecStart, May: fleet.OwnSession, Verb: a.startExec},
		{Method: wire.Post, Path: "/exec/{}/resize", May: fleet.OwnSession, Verb: a.exec},
		{Method: wire.Get, Path: fleet.PathExec, May: fleet.OwnSession, Verb: a.exec},
		{Method: wire.Head, Path: "/containers/{}/archive", May: fleet.ReadContainer, Verb: a.sendFiles},
		{Method: wire.Get, Path: "/containers/{}/archive", May: fleet.ReadContainer, Verb: a.sendFiles},
		{Method: wire.Post, Path: protocol.PathFileChanges, May: fleet.ReadContainer, Verb: a.sendFiles},
		{Method: wire.Post, Path: protocol.PathDial, May: fleet.OwnContainer, Verb: a.containerWay},
		{Method: wire.Post, Path: protocol.PathListen, May: fleet.OwnContainer, Verb: a.containerWay},
		{Method: wire.Post, Path: protocol.PathAccept, May: fleet.OwnContainer, Verb: a.containerWay},
		{Method: wire.Post, Path: protocol.PathPorts, May: fleet.OwnContainer, Verb: a.containerWay},
		{Method: wire.Post, Path: protocol.PathSessionLogin, May: fleet.OwnContainer, Verb: a.containerWay},
		{Method: wire.Post, Path: protocol.PathSFTP, May: fleet.OwnContainer, Verb: a.containerWay},
		{Method: wire.Post, Path: protocol.PathSignals, May: fleet.OwnSession, Verb: a.sessionWay},
	}
}
