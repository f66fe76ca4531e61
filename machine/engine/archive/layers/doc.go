// Package layers answers GET and HEAD /containers/{id}/archive from a container's own layers, without an engine or a mount.
//
// A container's own layers are its upper directory and the tar of its code. [FindShared] notes where the base image shows through
// them, so that [Stack.Serve] knows when they decide an answer alone. Where engines differ, the package follows the newest.
package layers
