package doctor

// Docker's snap has other units and files than Docker's packages, and brings its own runc and NVIDIA toolkit.

// engineSetup has the commands and files by which an administrator reaches the engine.
type engineSetup struct {
	restart, restartAll string // the second includes containerd
	log, logAll         string
	settings            string
}

func (f *Facts) engineSetup() engineSetup {
	if f.Snap {
		const restart, log = "snap restart docker", "snap logs -n 100 docker"
		return engineSetup{restart, restart, log, log, SnapSettings}
	}
	return engineSetup{
		"systemctl restart docker", "systemctl restart containerd docker",
		"journalctl -u docker", "journalctl -u containerd -u docker", "/etc/docker/daemon.json",
	}
}

// SnapSettings is the daemon.json of the snap.
const SnapSettings = "/var/snap/docker/current/config/daemon.json"

// toolkitOrSnapFaults is toolkitFaults with the remedies of the snap, where that is the engine.
func toolkitOrSnapFaults(f *Facts) []complaint {
	found := toolkitFaults(f)
	for i, c := range found {
		if f.Snap && (c.Command != "" || !f.Toolkit.IsZero()) {
			found[i].Command = "snap set docker nvidia-support.cdi.device-name-strategy=uuid && " + f.engineSetup().restart
			found[i].Advice = endsContainers + "; this Docker is a snap with its own NVIDIA toolkit, which must name GPUs by UUID. " +
				`Since version 29.2 it provides no GPUs if the host has a toolkit installed, too; "` + f.engineSetup().log + `" says more`
		}
	}
	return found
}
