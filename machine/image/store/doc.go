// Package store reads the images that a Docker Engine keeps on its disk, and packs images for the
// engine's load. Its types implement [image.Backend]:
//
//	library := store.NewLibrary(store.LibraryConfig{Engine: engine, Root: root})
//	mover := image.New(image.Config{Engine: engine, Backend: library, …})
//
// The agent uses a [Library], which chooses the best way that works for its engine. [Overlay2] and
// [Containerd] read the engine's own files; they never write to them. [EngineAPI] works with every
// engine, but slowly: it uses docker save.
//
// An engine with containerd's store does not download a layer that it has unpacked, even if its blob
// of that layer has another digest than the new manifest names. Such an image is partial: it runs, but
// cannot be saved, pushed or copied. [Library.Complete] loads a second manifest for it.
//
// [StripNames] removes the names from an archive that a user loads, so that the cluster can decide
// who gets a name.
//
// The package must not know other nodes or the ledger.
package store
