// Package files copies what a container has of its own, its writable layer, its volumes and its log, from any node to
// this one, and makes it the files of a new container.
//
// The copy is a stage: plain directories beside the engine's own. [Store.Pull] makes it equal to the container, and is
// repeated while that runs. After a final pass, [Store.Install] exchanges its directories with those of a container that
// was created from the same image. A backup is a stage that is kept. Package tree does the copying; docs/dev/files.md has
// the whole way.
package files
