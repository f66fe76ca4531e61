package volumes

import (
	"ddocker/api/fleet"
	"ddocker/api/objects"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// Volumes serves the routes that move volumes.
type Volumes struct {
	*fleet.Fleet
	Objects *objects.Objects
}

// Routes returns the rows of the API's table that this package serves.
func (a *Volumes) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Post, Path: protocol.PathVolumeMove, May: fleet.OwnVolume, Verb: a.moveVolume},
		{Method: wire.Get, Path: protocol.PathVolumeMove, May: fleet.SeeVolume, Verb: a.showMove},
		{Method: wire.Del, Path: protocol.PathVolumeMove, May: fleet.OwnVolume, Verb: a.cancelMove},
	}
}
