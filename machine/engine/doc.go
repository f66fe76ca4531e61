// Package engine is the client of this host's Docker Engine.
//
// Packages main, api and node use it. It tells them what the engine can give to containers
// ([Engine.Capacity]) and what its containers hold ([Engine.Containers]), and creates, changes and
// removes containers, images, networks and volumes. Requests of the cluster's users pass through
// [Engine.RoundTripper] unchanged.
//
// Engines from 20.10 to 29 are supported, each in the newest API version that both sides know. The package
// keeps no state of its own except caches: the truth is in the engine. It knows nothing of the
// cluster. Docker's types change with Docker, so only engine, api and cli may use them.
//
// Every method that calls the engine has a time limit of its own, and ends earlier if its context
// does. A method that transfers an image has no limit for the whole, but ends when the transfer
// stalls. An [Engine] is safe for concurrent use.
package engine
