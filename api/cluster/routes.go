package cluster

import (
	"ddocker/api/fleet"
	"ddocker/api/types"
	"ddocker/api/wire"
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

		{Method: wire.Get, Path: types.PathNow, May: fleet.Lists, Verb: a.showNow},
		{Method: wire.Get, Path: types.PathNodes, May: fleet.Open, Verb: a.listNodes},
		{Method: wire.Get, Path: types.PathNode, May: fleet.Lists, Verb: a.inspectNode},
		{Method: wire.Post, Path: types.PathNodeDrain, May: fleet.Admins, Verb: a.drainNode},
		{Method: wire.Post, Path: types.PathNodeActivate, May: fleet.Admins, Verb: a.activateNode},
		{Method: wire.Post, Path: types.PathNodeLabels, May: fleet.Admins, Verb: a.labelNode},
		{Method: wire.Del, Path: types.PathNode, May: fleet.Admins, Verb: a.removeNode},
		{Method: wire.Get, Path: types.PathChecks, May: fleet.Admins, Verb: a.showChecks},
		{Method: wire.Get, Path: types.PathLeave, May: fleet.Admins, Verb: a.inspectLeave},
		{Method: wire.Post, Path: types.PathLeave, May: fleet.Admins, Verb: a.leave},
		{Method: wire.Get, Path: types.PathSettings, May: fleet.Open, Verb: a.showSettings},
		{Method: wire.Post, Path: types.PathSettings, May: fleet.Admins, Verb: a.applySettings},
		{Method: wire.Post, Path: types.PathTrial, May: fleet.Admins, Verb: a.trySettings},
		{Method: wire.Get, Path: types.PathTokens, May: fleet.Admins, Verb: a.listTokens},
		{Method: wire.Post, Path: types.PathTokens, May: fleet.Admins, Verb: a.createToken},
		{Method: wire.Del, Path: types.PathToken, May: fleet.Admins, Verb: a.revokeToken},
		{Method: wire.Get, Path: types.PathKeys, May: fleet.Open, Verb: a.listKeys},
		{Method: wire.Post, Path: types.PathRotate, May: fleet.Admins, Verb: a.rotateKey},
		{Method: wire.Get, Path: types.PathUsers, May: fleet.Open, Verb: a.listUsers},
		{Method: wire.Post, Path: types.PathUsers, May: fleet.Admins, Verb: a.addUser},
		{Method: wire.Del, Path: types.PathUser, May: fleet.Admins, Verb: a.removeUser},
		{Method: wire.Post, Path: types.PathUserRole, May: fleet.Admins, Verb: a.changeUser},
		{Method: wire.Post, Path: types.PathAddKey, May: fleet.Admins, Verb: a.addKey},
		{Method: wire.Post, Path: types.PathLogin, May: fleet.Open, Verb: a.logIn},
		{Method: wire.Get, Path: types.PathUserKeys, May: fleet.Lists, Verb: a.listUserKeys},
		{Method: wire.Del, Path: types.PathUserKey, May: fleet.Open, Verb: a.revokeKey},
		{Method: wire.Get, Path: types.PathUserThings, May: fleet.Admins, Verb: a.showBelongings},
		{Method: wire.Get, Path: types.PathChown, May: fleet.Admins, Verb: a.chown},
		{Method: wire.Post, Path: types.PathChown, May: fleet.Admins, Verb: a.chown},
		{Method: wire.Get, Path: types.PathRaft, May: fleet.Open, Verb: a.raftStatus},
		{Method: wire.Post, Path: types.PathTransferLeader, May: fleet.Admins, Verb: a.transferLeader},
		{Method: wire.Post, Path: types.PathSnapshot, May: fleet.Admins, Verb: a.snapshot},
		{Method: wire.Get, Path: types.PathPromote, May: fleet.Admins, Verb: a.outlookPromoted},
		{Method: wire.Get, Path: types.PathDemote, May: fleet.Admins, Verb: a.outlookDemoted},
		{Method: wire.Get, Path: types.PathAutomatic, May: fleet.Admins, Verb: a.outlookAuto},
		{Method: wire.Post, Path: types.PathPromote, May: fleet.Admins, Verb: a.promoteServer},
		{Method: wire.Post, Path: types.PathDemote, May: fleet.Admins, Verb: a.demoteServer},
		{Method: wire.Post, Path: types.PathAutomatic, May: fleet.Admins, Verb: a.autoServer},
		{Method: wire.Get, Path: types.PathAudit, May: fleet.Lists, Verb: a.showAudit},
		{Method: wire.Get, Path: types.PathGPUs, May: fleet.Lists, Verb: a.cards.List},
		{Method: wire.Get, Path: types.PathSMI, May: fleet.Lists, Verb: a.smi},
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
