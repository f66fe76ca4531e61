// Package code turns a user's directory into one layer of an image.
//
//	tree, err := code.Scan(ctx, ".", system)                   // which files are sent
//	layer, err := tree.Pack(ctx)                               // their contents as they are now
//	changes, err := tree.PackChanges(ctx, memory.Recall(tree)) // or only what differs from an earlier layer
//
// The same files give the same [Layer.Identity], as long as their times have the same order. The package does not know the
// cluster: package image sends the layer.
package code
