package doctor

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol/advice"
)

const (
	endsContainers = `this stops the host's containers, unless you first move them with "ddocker node drain --move"`
	setAside       = "bind a GPU that is not meant for containers to pci-stub"
)

// readingFault proposes a reboot only if waiting cannot help.
func readingFault(what, why string, fault gpu.Fault, advice string) []complaint {
	if fault == gpu.FaultNeedsReset {
		return one(what+why, "reboot", advice)
	}
	return one(what+why, "", `this may be temporary: check again in a few minutes; if it persists, read "dmesg | grep NVRM", and reboot when the containers can be stopped`)
}

func driverFaults(f *Facts) []complaint {
	why, fault := f.GPUs.Reason, f.GPUs.Fault
	if len(f.GPUs.GPUs) > 0 {
		why, fault = f.GPUs.GPUs[0].Unavailable, f.GPUs.GPUs[0].Fault
	}
	wanted := len(f.Registered) > 0 || slices.ContainsFunc(f.Bus, func(c BusGPU) bool { return !c.Display || c.Driver != "nouveau" })
	switch {
	case fault == gpu.FaultUpgraded:
		return one(why, "reboot", "running containers keep working until the reboot; new containers get no GPU")
	case fault == gpu.FaultNoUVM:
		return one("its GPUs are unavailable: "+why, "modprobe nvidia-uvm", `if that fails, "dmesg | grep -i nvidia" says why; the module must have the version of the loaded driver`)
	case f.GPUs.Known, fault == gpu.FaultLeftAlone, fault == gpu.FaultNotRead, !wanted:
		return nil
	case fault == gpu.FaultNoLibrary:
		return one(why, "", "install the NVIDIA driver of the host's distribution, and reboot; "+setAside)
	case fault == gpu.FaultNotLoaded:
		return one("its GPUs cannot be read: "+why, "modprobe nvidia", `if this kernel has no such module, "dkms autoinstall" builds it`)
	}
	return readingFault("its GPUs cannot be read: ", why, fault, endsContainers+`; "dmesg | grep NVRM" may say more`)
}

func driverUpdates(f *Facts) []complaint {
	if len(f.SelfUpdating) == 0 {
		return nil
	}
	return one("unattended-upgrades may replace the NVIDIA driver, and then new containers get no GPU until a reboot",
		"apt-mark hold "+advice.Shell(f.SelfUpdating...), "upgrade the driver by hand, when the host can be rebooted")
}

func gpuFaults(f *Facts) (found []complaint) {
	if !f.GPUs.Known {
		return nil
	}
	const rebootAdvice = endsContainers + "; if it happens again, check the GPU's power and cooling"
	shown := map[string]bool{} // UUIDs and addresses
	for _, g := range f.GPUs.GPUs {
		shown[g.UUID], shown[g.Of], shown[gpu.KernelAddress(g.Bus)] = true, true, true
		if g.Unavailable != "" && g.Fault != gpu.FaultUpgraded && g.Fault != gpu.FaultNoUVM && g.Fault != gpu.FaultNoFabric {
			whole, _, _ := strings.Cut(g.Index, ":")
			remedy := endsContainers
			if g.Fault == gpu.FaultNeedsReset {
				remedy += `; or drain the host, run "nvidia-smi --gpu-reset -i ` + whole + `" and activate the host`
			}
			if g.Fault == gpu.FaultNeedsReset && g.Record != "" {
				remedy += `; the agent cannot detect that reset, so afterwards run "` + advice.Shell("rm", g.Record) + `"`
			}
			// For a drained GPU this is only a note: the fault is known, and a replacement may take weeks.
			found = append(found, complaint{Problem: "GPU " + whole + " is unavailable: " + g.Unavailable, Command: "reboot", Advice: remedy, Note: f.isDrained(&g)})
		}
	}
	found = slices.Compact(found) // the MIG devices of one GPU
	found = append(found, fabricFaults(f)...)
	for _, leak := range f.Leaks {
		found = append(found, leakFault(leak))
	}
	if why := f.GPUs.Reason; f.GPUs.Fault == gpu.FaultNoParts {
		return append(found, one(why, "", `create MIG devices with "nvidia-smi mig -cgi PROFILE -C", or turn MIG off`)...)
	} else if why != "" {
		return append(found, readingFault("a GPU is lost: ", why, f.GPUs.Fault, rebootAdvice)...)
	}
	var missing []string
	addressed := !slices.ContainsFunc(f.GPUs.GPUs, func(g gpu.GPU) bool { return g.Bus == "" })
	for _, c := range f.Bus {
		switch {
		case !addressed, shown[c.Address]:
		case c.Driver == "nouveau", c.Display && c.Driver != "nvidia": // for the screen, unless it is registered
		case c.Driver != "nvidia":
			found = append(found, one("the GPU at "+c.Address+" is on the PCI bus, but is not bound to the NVIDIA driver", "",
				`"dmesg | grep NVRM" says whether it needs another driver; `+setAside)...)
		default:
			missing = append(missing, "the GPU at "+c.Address+" is on the PCI bus, but")
		}
	}
	if len(missing) == 0 {
		for _, g := range f.Registered {
			if !shown[g.UUID] && (g.Of == "" || !shown[g.Of]) {
				missing = append(missing, g.UUID+" ("+g.Model+") is lost:")
			}
		}
	}
	for _, which := range missing {
		found = append(found, one(which+" the driver does not show it", "reboot", rebootAdvice)...)
	}
	return found
}

// fabricFaults proposes no restart of a running service, because that ends the programs on the host's other GPUs.
func fabricFaults(f *Facts) []complaint {
	var indexes []string
	why := ""
	for _, g := range f.GPUs.GPUs {
		if g.Fault == gpu.FaultNoFabric {
			indexes, why = append(indexes, g.Index), cmp.Or(why, g.Unavailable)
		}
	}
	if len(indexes) == 0 {
		return nil
	}

	problem := "GPU " + indexes[0] + " is unavailable: " + why
	if len(indexes) > 1 {
		problem += "; likewise GPU " + strings.Join(indexes[1:], ", ")
	}
	return one(problem, "systemctl enable --now nvidia-fabricmanager",
		`its package must have the version of the driver, `+f.GPUs.Driver+`, and "journalctl -u nvidia-fabricmanager" says why it fails; `+
			"in a rack such as an NVL72 the switch trays run it, as part of NMX-C; in a virtual machine, ask its provider")
}

// leakFault proposes no kill, because an open device file does not prove that a process holds the memory.
func leakFault(leak Leak) complaint {
	g := &leak.GPU
	problem := fmt.Sprintf("GPU %s is busy: %d of its %d MiB are in use by no process that the driver lists", g.Index, g.Unexplained()>>20, g.Memory>>20)
	if leak.IsOverused {
		problem += ", which may be managed memory (cudaMallocManaged) beyond the GPU's shares"
	}

	if leak.IsOverused && len(leak.Openers) == 0 {
		return complaint{Problem: problem, Advice: `ask the owners of the shares in "ddocker nvidia-smi" to use less memory, or to take larger shares`}
	}
	if len(leak.Openers) == 0 {
		whole, _, _ := strings.Cut(g.Index, ":")
		return complaint{
			Problem: problem + ", and the agent sees no other process that has the GPU open",
			Advice: `look for one with "fuser -v /dev/nvidia*" as root; if there is none, drain the host, run "nvidia-smi --gpu-reset -i ` + whole +
				`" once its GPUs are idle, and activate the host`,
		}
	}
	var openers, pids []string
	for _, p := range leak.Openers {
		where := "outside any container"
		if p.Container != "" {
			where = "in container " + withOwner(cmp.Or(p.ContainerName, ledger.Short(p.Container)), p.Owner)
		}
		openers = append(openers, fmt.Sprintf("%s (pid %d, %s) %s", p.Command, p.PID, p.User, where))
		pids = append(pids, strconv.Itoa(p.PID))
	}
	return complaint{
		Problem: problem + "; the GPU is held open by " + some(openers),
		Command: advice.Shell("ps", "-f", "-p", strings.Join(pids, ",")),
		Advice:  "these may be workers of a program that was killed: ask their owners to end those that they no longer need",
	}
}

func toolkitFaults(f *Facts) []complaint {
	closed := "its GPUs are " + f.Toolkit.String()
	if f.SomeGiven {
		closed = "a GPU is " + f.Toolkit.String()
	}
	const ifItStays = "if the problem persists, reinstall nvidia-container-toolkit, or try another version of it"
	switch {
	case f.Unsupported != "":
		return one("GPUs are not supported on "+f.Unsupported+": NVIDIA's toolkit cannot give single GPUs by their UUIDs there", "",
			"use this host only for containers without GPUs")
	case f.EngineSilent || f.StartFault != "" || len(f.GPUs.GPUs) == 0 || f.GPUs.GPUs[0].Fault == gpu.FaultUpgraded:
		return nil // the trial fails for a reason that another check names
	case f.NoToolkit:
		return one(closed, f.install("nvidia-container-toolkit")+" && systemctl restart docker",
			endsContainers+"; the package is in NVIDIA's repository")
	case !f.Toolkit.IsZero() && f.Describe != "":
		return one(closed, f.Describe, ifItStays)
	case !f.Toolkit.IsZero():
		return one(closed, "", `this may be temporary: run "ddocker doctor" again to repeat the test; if it persists, read "journalctl -u docker" and "nvidia-container-cli info"`)
	case f.CDI != "" && f.WithoutRoot:
		return []complaint{{
			Note:    true,
			Problem: "an agent without root cannot write CDI specifications, so a container is recreated whenever it gets different GPUs",
			Advice:  "the container keeps its name and files; only an agent that runs as root avoids this",
		}}
	case f.CDI != "":
		return one("CDI does not work, so a container is recreated whenever it gets different GPUs: "+f.CDI, f.Describe, ifItStays)
	}
	return nil
}

var usesDNF = regexp.MustCompile(`Red Hat|Rocky|Alma|CentOS|Fedora|Oracle|Amazon`)

func (f *Facts) install(name string) string {
	if usesDNF.MatchString(f.Engine.System) {
		return "dnf install -y " + name
	}
	return "apt-get install -y " + name
}

var (
	// runcResets matches versions that rewrite a container's device rules at each update.
	runcResets = regexp.MustCompile(`^v?(0\.|1\.0\.0[-~]rc)`)
	// runcNeedsLinks matches versions that tell systemd only of devices with a link in /dev/char.
	runcNeedsLinks = regexp.MustCompile(`^v?1\.1\.[3-6](\D|$)`)
)

func runcFaults(f *Facts) []complaint {
	switch runc := f.Engine.Runc; {
	case len(f.GPUs.GPUs) == 0:
	case runcResets.MatchString(runc):
		return one("runc "+runc+" may take the GPUs from a container whose limits are changed", "",
			"upgrade runc to 1.1.7 or later; its package is runc or containerd.io")
	case runcNeedsLinks.MatchString(runc) && f.Engine.CgroupDriver == "systemd" && len(f.Unlinked) > 0:
		return one(fmt.Sprintf("containers may lose their GPUs when they are updated or systemd reloads: runc %s with the cgroup driver systemd needs links in /dev/char, which lacks %s", runc, some(f.Unlinked)),
			"nvidia-ctk system create-dev-char-symlinks --create-all", "the links last until the next boot; runc 1.1.7 and later do not need them")
	}
	return nil
}

func lostAccess(f *Facts) (found []complaint) {
	for _, c := range f.Outdated {
		found = append(found, one(owned(c)+" has device rules with outdated GPU device numbers, which may give it access to other devices", "",
			`when its programs can be stopped, run "`+advice.Shell("ddocker", "stop", c.Name)+`" and "`+advice.Shell("ddocker", "start", c.Name)+`" to recreate it; `+
				"do not do so if it runs with --rm, because stopping would delete it")...)
	}
	for _, c := range f.Denied {
		found = append(found, one(owned(c)+" cannot open its GPUs any more, as happens after a plain docker update or a reload of systemd",
			advice.Shell(client(c), "restart", c.Name), "programs that already have a GPU open keep working until the restart")...)
	}
	return found
}
