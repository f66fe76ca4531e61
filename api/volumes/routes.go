package volumes

import (
	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/objects"
)

// Volumes serves the routes that move volumes, and those of their backups.
type Volumes struct {
	*fleet.Fleet
	Objects    *objects.Objects
	Containers *containers.Containers
}

// Routes returns the rows of the API's table that this package serves.
func (a *Volumes) Routes() []fleet.Route {
	return []fleet.Route{}
}
