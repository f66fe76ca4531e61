package doctor

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

func engineFaults(f *Facts) []complaint {
	e := f.engineSetup()
	if f.EngineSilent {
		return one(ledger.EngineSilent, "timeout 60 docker -c default ps -q || "+e.restart,
			`restarting Docker stops its containers, so this command first gives it a minute to answer; "`+e.log+`" says what happened`)
	}
	if f.EngineStalls {
		return one("its Docker Engine answers pings, but not \"docker info\", as when containerd hangs", "timeout 60 docker -c default info || "+e.restartAll,
			`restarting Docker stops its containers, so this command first gives it a minute to answer; "`+e.logAll+`" says what happened`)
	}
	if f.StartFault != "" {
		return one(host.StartsNothing+f.StartFault, "",
			`fix that error, and the host takes containers again by itself; "`+e.restart+`" restores a missing bridge or iptables chains, but stops the host's containers`)
	}
	if lacks := f.Engine.Lacks.String(); lacks != "" {
		return one(lacks, "", "enable these cgroup controllers; for rootless Docker, delegate them to its user")
	}
	return nil
}

// plenty is free space that is enough on a disk of any size, in bytes.
const plenty = 100 * units.GB

// Tight reports whether the disk closes its host for lack of space, or is more than 90 per cent full and has not plenty.
func (d Disk) Tight() bool { return d.ToFree.Bytes > 0 || d.Free < min(d.Total/10, plenty) }

func (d Disk) title() string {
	if d.Engine {
		return "the disk of the Docker Engine (" + d.Path + ")"
	}
	return "the disk of the agent (" + d.Path + ")"
}

func size(bytes int64) string { return protocol.FormatDiskSize(bytes) }

func memoryKills(f *Facts) (found []complaint) {
	for _, k := range f.Kills {
		age := f.Now.Sub(k.At)
		if age > 24*time.Hour || k.Gone && age > time.Hour {
			continue
		}
		c := complaint{Problem: owned(k.Container) + " ran out of memory and was killed at " + k.At.Local().Format("15:04 MST")}
		c.Command, c.Advice = advice.Shell(client(k.Container), "start", k.Name), "or leave it to the container's owner: this is shown for a day"
		if k.Running {
			c.Problem = "a process of " + c.Problem
		}
		switch {
		case k.Gone:
			c.Problem += ", and was removed"
			if k.AutoRemove {
				c.Problem += " because of --rm"
			}
			c.Command, c.Advice = "", "run it again with more memory; this is shown for an hour"
		case k.Memory == 0:
			c.Problem += ": the container has no memory limit, and the host had no memory left"
			c.Command, c.Advice = "", `tell its owner; "ddocker stats" shows who uses the memory; this is shown for a day`
		default:
			c.Problem += "; its limit is " + units.BytesSize(float64(k.Memory))
			twice := fmt.Sprint(2*k.Memory/units.MiB, "m")
			update := advice.Shell(client(k.Container), "update", "--memory", twice, "--memory-swap", twice, k.Name)
			if c.Command = update + " && " + c.Command; k.Running {
				c.Command = update
			}
		}
		found = append(found, c)
	}
	return found
}

func dockerGroup(f *Facts) (found []complaint) {
	ours, exists := f.Groups["ddocker"]
	for _, name := range f.Groups["docker"] {
		if name == "root" {
			continue
		}
		command := advice.Shell("gpasswd", "-d", name, "docker")
		if exists && !slices.Contains(ours, name) {
			command += " && " + advice.Shell("gpasswd", "-a", name, "ddocker")
		}
		found = append(found, one(name+" is in the group docker, and so can become root and create containers without an owner",
			command, `takes effect at the user's next login; "ddocker context install" lets plain docker use the cluster`)...)
	}
	return found
}

func openEngine(f *Facts) (found []complaint) {
	for _, address := range f.Engine.Open {
		c := complaint{
			Problem: "its Docker Engine listens on " + address + " without requiring a certificate: anyone who reaches that port has root access",
			Advice:  `remove the address from dockerd's flag -H or from "hosts" in daemon.json, and restart Docker`,
		}
		if file := f.EngineFiles[address]; file != "" {
			edit := `s#(-H|--host)[ =]*%s##`
			if strings.HasSuffix(file, ".json") {
				edit = `s#,\s*"%[1]s"|"%[1]s"\s*,?##`
			}
			c.Command = advice.Shell("sed", "-i.bak", "-zE", fmt.Sprintf(edit, regexp.QuoteMeta(address)), file)
			if !strings.HasSuffix(file, ".json") {
				c.Command += " && systemctl daemon-reload"
			}
			c.Command += " && " + f.engineSetup().restart
			c.Advice = endsContainers + `; remote clients can use "ddocker login"`
		}
		found = append(found, c)
	}
	return found
}
