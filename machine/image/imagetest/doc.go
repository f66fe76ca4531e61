// Package imagetest has an engine that keeps its images in memory, and a network between nodes in
// memory. Tests use them to transfer images in virtual time:
//
//	net := imagetest.NewNet()
//	store := imagetest.NewStore()
//	id := store.Add(layer, another)
//	m := image.New(image.Config{Engine: store, Backend: store, Remove: store.Remove,
//		Self: "h1", Peer: net.Peer("h1"), From: imagetest.From, …})
//	net.Join("h1", m.Handler())
package imagetest
