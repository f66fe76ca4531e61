package moves

import (
	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/objects"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// Moves serves the routes that move containers, and those of the backups of containers and volumes.
type Moves struct {
	*fleet.Fleet
	containers *containers.Containers
	objects    *objects.Objects
	images     *images.Images
}

// New returns a Moves that chooses hosts by the same rules as the creates of c.
func New(f *fleet.Fleet, c *containers.Containers, o *objects.Objects, i *images.Images) *Moves {
	return &Moves{Fleet: f, containers: c, objects: o, images: i}
}

// Routes returns the routes of moves and backups.
func (a *Moves) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Post, Path: protocol.PathMove, May: fleet.OwnContainer, Plan: a.planMoveOffer, Verb: a.containers.RevertingTerms(a.moveContainer)},
		{Method: wire.Get, Path: protocol.PathMove, May: fleet.SeeContainer, Verb: a.showMove},
		{Method: wire.Del, Path: protocol.PathMove, May: fleet.OwnContainer, Verb: a.cancelMove},
		{Method: wire.Post, Path: protocol.PathFailOver, May: fleet.OwnContainer, Verb: a.failOver},
		{Method: wire.Get, Path: protocol.PathBackups, May: fleet.Lists, Verb: a.listBackups},
		{Method: wire.Get, Path: protocol.PathBackup, May: fleet.OwnContainer, Find: a.findBackedUp, Verb: a.inspectBackup},
		{Method: wire.Post, Path: protocol.PathBackup, May: fleet.OwnContainer, Find: a.findBackedUp, Verb: a.setBackup},
		{Method: wire.Del, Path: protocol.PathBackup, May: fleet.OwnContainer, Find: a.findBackedUp, Plan: a.planBackupEnd, Verb: a.endBackup},
		{Method: wire.Head, Path: protocol.PathBackupArchive, May: fleet.OwnContainer, Find: a.findBackedUp, Verb: a.readBackup},
		{Method: wire.Get, Path: protocol.PathBackupArchive, May: fleet.OwnContainer, Find: a.findBackedUp, Verb: a.readBackup},
		{Method: wire.Get, Path: protocol.PathRestoreContainer, May: fleet.OwnContainer, Find: a.findBackedUp, Verb: a.restoreContainer},
		{Method: wire.Post, Path: protocol.PathRestoreContainer, May: fleet.OwnContainer, Find: a.findBackedUp, Verb: a.restoreContainer},
		{Method: wire.Head, Path: protocol.PathVolumeArchive, May: fleet.OwnVolume, Verb: a.readVolume},
		{Method: wire.Get, Path: protocol.PathVolumeArchive, May: fleet.OwnVolume, Verb: a.readVolume},

		// The name may be that of a removed volume's copy, so findVolume checks the right.
		{Method: wire.Get, Path: protocol.PathVolumeBackups, May: fleet.Lists, Verb: a.listVolumeBackups},
		{Method: wire.Get, Path: protocol.PathVolumeBackup, May: fleet.Lists, Verb: a.withVolume(a.inspectVolumeBackup)},
		{Method: wire.Post, Path: protocol.PathVolumeBackup, May: fleet.Lists, Verb: a.withVolume(a.setVolumeBackup)},
		{Method: wire.Del, Path: protocol.PathVolumeBackup, May: fleet.Lists, Plan: a.planVolumeBackupEnd, Verb: a.withVolume(a.endVolumeBackup)},
		{Method: wire.Head, Path: protocol.PathVolumeBackupArchive, May: fleet.Lists, Verb: a.withVolume(a.readVolumeBackup)},
		{Method: wire.Get, Path: protocol.PathVolumeBackupArchive, May: fleet.Lists, Verb: a.withVolume(a.readVolumeBackup)},
		{Method: wire.Get, Path: protocol.PathVolumeRestores, May: fleet.Lists, Verb: a.restoreVolumes},
		{Method: wire.Post, Path: protocol.PathVolumeRestores, May: fleet.Lists, Verb: a.restoreVolumes},
		{Method: wire.Get, Path: protocol.PathVolumeRestore, May: fleet.Lists, Verb: a.withVolume(a.restoreVolume)},
		{Method: wire.Post, Path: protocol.PathVolumeRestore, May: fleet.Lists, Verb: a.withVolume(a.restoreVolume)},
	}
}
