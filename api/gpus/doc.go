// Package gpus says who holds which GPU of the cluster and what each GPU is doing.
//
// It serves the list of all GPUs, adds GPUs to the list of containers, and explains which
// containers hold the GPUs when a create is refused. Packages api, api/cluster, api/containers
// and api/why use it.
//
// It combines two sources: the hosts report what their drivers show, and the ledger knows which
// container was granted a GPU. It never reads a driver itself and never grants or releases a GPU.
package gpus
