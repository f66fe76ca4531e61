package setup

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/docker/docker/api/types/versions"
)

// lacks says what keeps an agent from running on a new host, and the command that repairs it.
func (f facts) lacks() string {
	switch {
	case !f.systemd:
		return `it does not run systemd: start "ddocker agent" there by other means`
	case f.snap && f.snapLacks() != "":
		return f.snapLacks()
	case f.docker == "" && f.dockerd:
		return "its Docker Engine does not answer: sudo systemctl enable --now docker"
	case f.docker == "" || versions.LessThan(f.docker, "20.10"):
		return "it needs Docker Engine 20.10 or later" + f.engineSource()
	case f.listening:
		return fmt.Sprintf("its port %s is in use; this shows by what: sudo ss -ltnp sport = :%[1]s", f.agentPort)
	case f.address == "":
		return "its address is not known: set DDOCKER_ADVERTISE in its /etc/default/ddocker"
	case !regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9.-]{0,62}$`).MatchString(f.name):
		return fmt.Sprintf("its name %q has more than letters, digits and dashes: %s", f.name, renameCommand)
	}
	return ""
}

const renameCommand = "sudo hostnamectl set-hostname NAME"

// gpusLack says what keeps containers from the host's GPUs. It can be a member all the same.
func (f facts) gpusLack() string {
	switch {
	case strings.Contains(f.driverFault, "version mismatch"):
		return "its NVIDIA driver was upgraded, and the old one is still loaded: sudo reboot"
	case f.hasGPUHardware && strings.Contains(f.driverFault, "couldn't communicate"):
		return `its NVIDIA driver is not loaded ("dkms autoinstall" builds it for a new kernel): sudo modprobe nvidia`
	case f.hasGPUHardware && f.driverFault != "":
		return "nvidia-smi fails there (" + f.driverFault + "); this may show why: sudo dmesg | grep NVRM"
	case f.hasGPUHardware && f.gpus == "":
		return "its GPUs need NVIDIA's driver" + f.driverSource()
	case f.gpus != "" && f.snap:
		return f.snapGPUsLack()
	case f.gpus != "" && !f.toolkit:
		return "its GPUs need the toolkit from NVIDIA's repository (https://nvidia.github.io/libnvidia-container): " +
			f.installCommand("nvidia-container-toolkit") + " && sudo systemctl restart docker"
	}
	return ""
}

// engineSource ends a sentence with where the engine comes from.
func (f facts) engineSource() string {
	const repository = " from Docker's repository (https://docs.docker.com/engine/install/)"
	switch {
	case f.format == "":
		return ", from its distribution or" + repository
	case f.isSUSE() || strings.HasPrefix(f.system, "Amazon"):
		return ": " + f.installCommand("docker")
	case f.format == "deb" && f.docker == "": // an engine that is too old may be the distribution's
		return ": " + f.installCommand("docker.io")
	}
	return repository + ": " + f.installCommand("docker-ce")
}

// driverSource ends a sentence with where NVIDIA's driver comes from.
func (f facts) driverSource() string {
	switch {
	case strings.HasPrefix(f.system, "Ubuntu"):
		return ": sudo ubuntu-drivers install && sudo reboot"
	case strings.HasPrefix(f.system, "Debian"):
		return ", with contrib, non-free and (from Debian 12) non-free-firmware in apt's sources: " +
			f.installCommand("linux-headers-"+f.arch+" nvidia-driver nvidia-smi") + " && sudo reboot"
	}
	return ", from its distribution or NVIDIA's repository (https://developer.download.nvidia.com/compute/cuda/repos/), and a reboot"
}

func (f facts) isSUSE() bool {
	return strings.Contains(f.system, "SUSE") || strings.HasPrefix(f.system, "SLE")
}

func (f facts) installCommand(packages string) string {
	switch {
	case f.format == "deb":
		return "sudo apt-get install " + packages
	case f.isSUSE():
		return "sudo zypper install " + packages
	case f.format == "rpm":
		return "sudo dnf install " + packages
	}
	return "install " + packages
}

// openCommand returns the command that opens the agent's port.
func (f facts) openCommand() string {
	command := "sudo iptables -I INPUT -p tcp --dport PORT -j ACCEPT && sudo iptables -I INPUT -p udp --dport PORT -j ACCEPT"
	switch f.firewall {
	case "ufw":
		command = "sudo ufw allow PORT"
	case "firewalld":
		command = "sudo firewall-cmd --permanent --add-port=PORT/tcp --add-port=PORT/udp && sudo firewall-cmd --reload"
	}
	return strings.ReplaceAll(command, "PORT", f.agentPort)
}
