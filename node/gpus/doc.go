// Package gpus tells the cluster which GPUs this host has, and which of them must not be granted.
//
// Package node creates one Inventory and runs Run. Before it creates a container, it asks
// whether the granted GPUs can be used, and how the Docker Engine gives them to containers. A
// trial container finds that out. "GPU" includes MIG devices.
//
// The package does not place containers and does not write their bodies: the ledger grants GPUs,
// and package node gives them to containers. It talks to the driver only through host.Machine.
package gpus
