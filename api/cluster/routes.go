package cluster

import (
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// EngineRoutes returns Docker's routes about an engine itself and about registries.
func (a *Cluster) EngineRoutes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Get, Path: "/_ping", May: fleet.Open, Verb: a.ping},
		{Method: wire.Head, Path: "/_ping", May: fleet.Open, Verb: a.ping},
		{Method: wire.Get, Path: "/version", May: fleet.Open, Verb: a.version},
		{Method: wire.Get, Path: "/info", May: fleet.Open, Verb: a.info},
		{Method: wire.Get, Path: "/system/df", May: fleet.Lists, Verb: a.diskUsage},
		{Method: wire.Post, Path: "/auth", May: fleet.Open, Verb: a.SendToAny},
		{Method: wire.Get, Path: "/distribution/{}/json", May: fleet.Open, Verb: a.SendToAny},
	}
}

// Routes returns the routes below /ddocker/ that this package serves, and the list of plugins.
func (a *Cluster) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Get, Path: "/plugins", May: fleet.Open, Verb: a.noPlugins},

		{Method: wire.Get, Path: protocol.PathNow, May: fleet.Lists, Verb: a.showNow},
		{Method: wire.Get, Path: protocol.PathAccount, May: fleet.Lists, Verb: a.showAccount},
		{Method: wire.Get, Path: protocol.PathNodes, May: fleet.Open, Verb: a.listNodes},
		{Method: wire.Get, Path: protocol.PathNode, May: fleet.Lists, Verb: a.inspectNode},
		{Method: wire.Post, Path: protocol.PathNodeDrain, May: fleet.Admins, Verb: a.drainNode},
		{Method: wire.Post, Path: protocol.PathNodeActivate, May: fleet.Admins, Verb: a.activateNode},
		{Method: wire.Post, Path: protocol.PathNodeLabels, May: fleet.Admins, Verb: a.labelNode},
		{Method: wire.Del, Path: protocol.PathNode, May: fleet.Admins, Plan: a.planNodeRemoval, Verb: a.removeNode},
		{Method: wire.Get, Path: protocol.PathChecks, May: fleet.Admins, Verb: a.showChecks},
		{Method: wire.Post, Path: protocol.PathGPUTest, May: fleet.Admins, Verb: a.testGPUs},
		{Method: wire.Get, Path: protocol.PathHostReport, May: fleet.Admins, Verb: a.showHostReport},
		{Method: wire.Get, Path: protocol.PathLeave, May: fleet.Admins, Verb: a.inspectLeave},
		{Method: wire.Post, Path: protocol.PathLeave, May: fleet.Admins, Verb: a.leave},
		{Method: wire.Get, Path: protocol.PathSettings, May: fleet.Open, Verb: a.showSettings},
		{Method: wire.Post, Path: protocol.PathSettings, May: fleet.Admins, Verb: a.applySettings},
		{Method: wire.Post, Path: protocol.PathTrial, May: fleet.Admins, Verb: a.trySettings},
		{Method: wire.Get, Path: protocol.PathTokens, May: fleet.Admins, Verb: a.listTokens},
		{Method: wire.Post, Path: protocol.PathTokens, May: fleet.Admins, Verb: a.createToken},
		{Method: wire.Del, Path: protocol.PathToken, May: fleet.Admins, Verb: a.revokeToken},
		{Method: wire.Get, Path: protocol.PathKeys, May: fleet.Open, Verb: a.listKeys},
		{Method: wire.Post, Path: protocol.PathRotate, May: fleet.Admins, Verb: a.rotateKey},
		{Method: wire.Get, Path: protocol.PathUsers, May: fleet.Lists, Verb: a.listUsers},
		{Method: wire.Post, Path: protocol.PathUsers, May: fleet.Admins, Verb: a.addUser},
		{Method: wire.Del, Path: protocol.PathUser, May: fleet.Admins, Plan: a.planUserRemoval, Verb: a.removeUser},
		{Method: wire.Post, Path: protocol.PathUserPurge, May: fleet.Admins, Verb: a.purgeUser},
		{Method: wire.Post, Path: protocol.PathUserRole, May: fleet.Admins, Plan: a.planRole, Verb: a.changeUser},
		{Method: wire.Post, Path: protocol.PathAddKey, May: fleet.Admins, Verb: a.addKey},
		{Method: wire.Post, Path: protocol.PathLogin, May: fleet.Open, Verb: a.logIn},
		{Method: wire.Get, Path: protocol.PathUserKeys, May: fleet.Lists, Verb: a.listUserKeys},
		{Method: wire.Del, Path: protocol.PathUserKey, May: fleet.Open, Verb: a.revokeKey},
		{Method: wire.Get, Path: protocol.PathUserThings, May: fleet.Admins, Verb: a.showBelongings},
		{Method: wire.Get, Path: protocol.PathChown, May: fleet.Admins, Verb: a.chown},
		{Method: wire.Post, Path: protocol.PathChown, May: fleet.Admins, Plan: a.planChown, Verb: a.chown},
		{Method: wire.Get, Path: protocol.PathRaft, May: fleet.Open, Verb: a.raftStatus},
		{Method: wire.Post, Path: protocol.PathTransferLeader, May: fleet.Admins, Verb: a.transferLeader},
		{Method: wire.Post, Path: protocol.PathSnapshot, May: fleet.Admins, Verb: a.snapshot},
		{Method: wire.Get, Path: protocol.PathPromote, May: fleet.Admins, Verb: a.outlookPromoted},
		{Method: wire.Get, Path: protocol.PathDemote, May: fleet.Admins, Verb: a.outlookDemoted},
		{Method: wire.Get, Path: protocol.PathAutomatic, May: fleet.Admins, Verb: a.outlookAuto},
		{Method: wire.Post, Path: protocol.PathPromote, May: fleet.Admins, Verb: a.promoteServer},
		{Method: wire.Post, Path: protocol.PathDemote, May: fleet.Admins, Verb: a.demoteServer},
		{Method: wire.Post, Path: protocol.PathAutomatic, May: fleet.Admins, Verb: a.autoServer},
		{Method: wire.Get, Path: protocol.PathAudit, May: fleet.Lists, Verb: a.showAudit},
		{Method: wire.Get, Path: protocol.PathGPUs, May: fleet.Lists, Verb: a.gpus.List},
		{Method: wire.Get, Path: protocol.PathSMI, May: fleet.Lists, Verb: a.smi},
	}
}

// SwarmRoutes returns the routes of swarm mode. All requests to them are refused, because no
// engine of the cluster may join a swarm.
func (a *Cluster) SwarmRoutes() (rows []fleet.Route) {
	for _, of := range []string{"swarm", "services", "nodes", "tasks", "secrets", "configs"} {
		rows = append(rows,
			fleet.Route{Method: wire.Get, Path: "/" + of, May: fleet.Open, Verb: a.refuseSwarm}, fleet.Route{Method: wire.Get, Path: "/" + of + "/{}", May: fleet.Open, Verb: a.refuseSwarm},
			fleet.Route{Method: wire.Post, Path: "/" + of + "/{}", May: fleet.Open, Verb: a.refuseSwarm}, fleet.Route{Method: wire.Del, Path: "/" + of + "/{}", May: fleet.Open, Verb: a.refuseSwarm})
	}
	return rows
}
