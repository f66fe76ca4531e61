// Package host has what all parts of a node share: its configuration, its life, and its reports to
// the cluster.
//
// The packages node, node/gpus and node/images embed the same Host. Package agent fills in its
// Config, and implements the interfaces Log, Peers and Machine.
//
// The package knows nothing of the parts that use it, and nothing of how containers, GPUs or images
// are handled.
package host
