// Package image copies images between the Docker Engines of a cluster, without a registry and
// without a second copy on any disk. Every byte is verified on the way.
//
//	mover := image.New(image.Config{Engine: engine, Backend: library, …})
//	go mover.Run(ctx)
//	rpc.Handle("/rpc/image/", mover.Handler())                    // sends images to other nodes
//	err := mover.Bring(ctx, image.Request{ID: id, Holders: holders}) // fetches one from them
//
// Each agent has one [Mover]. Package node uses it when a container needs an image that its host
// lacks, and when the cluster keeps a further copy of an image.
//
// An image consists of its configuration and its layers, which are identified by their SHA-256.
// Only layers that the engine lacks are transferred. They go straight from the holder's disk into
// the engine's load. When a holder is lost, another one continues at the same byte. Nodes that
// fetch a layer at the same time forward it to each other in a chain.
//
// A [Backend] reads and packs the images of an engine; package image/store has one for every kind
// of engine. This package must not know the names of images, the ledger, or which nodes are alive:
// callers pass the holders in [Request.Holders] and give the image its name in [Request.Keep].
package image
