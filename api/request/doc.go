// Package request reads the body that creates a container, and works out what the container wants of
// its host: cores, memory, GPUs, ports, devices, mounts, networks, and rules about the host
// itself. The result is the request for the ledger.
//
// The packages api/containers and api/objects use it to choose a host, and api/local uses it for
// the mounts on that host. It only computes from the body, the settings and what others have found
// out. It asks no engine and no ledger, and does not decide whether the user may have what the body
// asks for: see api/admission.
package request
