package metrics

import (
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/protocol"
)

type server struct{ *fleet.Fleet }

// Routes returns the routes of usage and metrics.
func Routes(f *fleet.Fleet) []fleet.Route {
	a := server{f}
	return []fleet.Route{
		{Method: wire.Get, Path: protocol.PathUsage, May: fleet.Lists, Verb: a.usage},
		{Method: wire.Get, Path: "/metrics", May: fleet.Lists, Verb: a.metrics},
		{Method: wire.Get, Path: "/ddocker/metrics/hosts", May: fleet.Open, Verb: a.targets},
	}
}
