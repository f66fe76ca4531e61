package setup

import "github.com/docker/docker/api/types/versions"

// Docker's snap has its own unit and its own copy of NVIDIA's toolkit.

// snapLacks is lacks for the engine of the snap.
func (f facts) snapLacks() string {
	switch {
	case f.docker == "":
		return "its Docker Engine, a snap, does not answer: sudo snap start --enable docker"
	case versions.LessThan(f.docker, "20.10"):
		return "it needs Docker Engine 20.10 or later: sudo snap refresh --channel latest/stable docker"
	}
	return ""
}

// snapGPUsLack is gpusLack for a host with the snap and a working driver.
func (f facts) snapGPUsLack() string {
	switch {
	case f.toolkit && !versions.LessThan(f.docker, "29.2"):
		return "its Docker is a snap, which has its own NVIDIA toolkit, and from 29.2 on gives containers no GPUs while the host has a toolkit too: " +
			"remove the packages nvidia-container-toolkit and nvidia-container-toolkit-base unless other programs need them, and reboot"
	case f.snapNames != "uuid":
		return "its Docker is a snap, which has its own NVIDIA toolkit: do not install another. The toolkit must name GPUs by UUID (the restart stops the host's containers): " +
			"sudo snap set docker nvidia-support.cdi.device-name-strategy=uuid && sudo snap restart docker"
	}
	return ""
}
