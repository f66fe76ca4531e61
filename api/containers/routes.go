package containers

import (
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// Routes returns the routes of containers. Streams such as logs and attach are in package streams.
func (a *Containers) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Get, Path: wire.PathContainers, May: fleet.Lists, Verb: a.ListContainers},
		{Method: wire.Post, Path: "/containers/create", May: fleet.Open, Verb: a.create},
		a.PruneRoute("/containers/prune", a.pruneContainers()),
		a.PruneRoute(protocol.PathPruneContainers, a.pruneContainers()),
		{Method: wire.Get, Path: fleet.PathInspect, May: fleet.SeeContainer, Find: a.FindListed, Verb: a.inspectContainer},
		{Method: wire.Get, Path: fleet.PathTop, May: fleet.OwnContainer, Find: a.FindListed, Verb: a.listProcesses},
		{Method: wire.Get, Path: "/containers/{}/stats", May: fleet.SeeContainer, Verb: a.holder},
		{Method: wire.Get, Path: "/containers/{}/changes", May: fleet.ReadContainer, Verb: a.holder},
		{Method: wire.Get, Path: "/containers/{}/export", May: fleet.OwnContainer, Verb: a.holder},
		{Method: wire.Put, Path: "/containers/{}/archive", May: fleet.OwnContainer, Verb: a.upload},
		{Method: wire.Post, Path: fleet.PathStart, May: fleet.OwnContainer, Verb: a.RevertingTerms(a.start)},
		{Method: wire.Post, Path: fleet.PathStop, May: fleet.OwnContainer, Find: a.FindListed, Plan: a.planStop, Verb: a.stop},
		{Method: wire.Post, Path: "/containers/{}/restart", May: fleet.OwnContainer, Verb: a.RevertingTerms(a.start)},
		{Method: wire.Post, Path: fleet.PathKill, May: fleet.OwnContainer, Plan: a.planStop, Verb: a.stop},
		{Method: wire.Post, Path: "/containers/{}/pause", May: fleet.OwnContainer, Verb: a.pause},
		{Method: wire.Post, Path: "/containers/{}/unpause", May: fleet.OwnContainer, Verb: a.holder},
		{Method: wire.Post, Path: "/containers/{}/resize", May: fleet.OwnContainer, Verb: a.holder},
		{Method: wire.Post, Path: "/containers/{}/rename", May: fleet.OwnContainer, Verb: a.rename},
		{Method: wire.Post, Path: "/containers/{}/update", May: fleet.OwnContainer, Verb: a.update},
		{Method: wire.Post, Path: protocol.PathQueueAwait, May: fleet.OwnContainer, Verb: a.RevertingTerms(a.awaitPlace)},
		{Method: wire.Post, Path: protocol.PathQueueJoin, May: fleet.OwnContainer, Verb: a.joinQueue},
		{Method: wire.Post, Path: protocol.PathQueueFirst, May: fleet.OwnContainer, Verb: a.putFirst},
		{Method: wire.Post, Path: protocol.PathUnblock, May: fleet.OwnContainer, Verb: a.unblock},
		{Method: wire.Post, Path: protocol.PathRetryOutput, May: fleet.OwnContainer, Verb: a.retryOutput},
		{Method: wire.Get, Path: protocol.PathQueueCode, May: fleet.OwnContainer, Verb: a.compareCode},
		{Method: wire.Get, Path: protocol.PathMemberCode, May: fleet.ReadContainer, Verb: a.sendCode},
		{Method: wire.Post, Path: protocol.PathQueueCode, May: fleet.OwnContainer, Verb: a.giveCode},
		{Method: wire.Post, Path: protocol.PathJobUpdate, May: fleet.OwnContainer, Verb: a.updateJob},
		{Method: wire.Post, Path: protocol.PathContainerData, May: fleet.OwnContainer, Verb: a.updateData},
		{Method: wire.Get, Path: protocol.PathRenameJob, May: fleet.OwnContainer, Find: a.FindListed, Verb: a.planRenameJob},
		{Method: wire.Post, Path: protocol.PathRenameJob, May: fleet.OwnContainer, Find: a.FindListed, Verb: a.renameJob},
		{Method: wire.Post, Path: protocol.PathKeep, May: fleet.OwnContainer, Verb: a.keep},
		{Method: wire.Post, Path: protocol.PathDebug, May: fleet.OwnContainer, Verb: a.createCopy},
		{Method: wire.Del, Path: "/containers/{}", May: fleet.OwnContainer, Find: a.findToRemove, Plan: a.planRemoval, Verb: a.removeContainer},
	}
}
