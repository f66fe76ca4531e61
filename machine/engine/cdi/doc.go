// Package cdi keeps the aliases of GPUs in a file of the Container Device Interface (CDI), and checks
// NVIDIA's own specification, from which they are made.
//
// An engine fixes the names of a container's devices when it makes the container, but looks up what a
// CDI name means at every start. An alias is such a name for the GPUs of one container, so the
// container can have other GPUs at its next start.
//
// Packages engine and node use it. It knows only files: nothing of engines, nothing of the cluster.
package cdi
