package doctor

import (
	"fmt"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/protocol/advice"
)

// maxGivenUp is how many things one piece of advice names.
const maxGivenUp = 50

// Missing is what a host had, and its engine lacks.
type Missing struct{ Containers, Volumes []MissingThing }

// MissingThing is a lost container or volume.
type MissingThing struct {
	Name, Owner string
	// Ref selects it in an admin's command. The name of a container may be another one's by now.
	Ref string
	// Backup is the ID of the container whose copy has its files, if there is one.
	Backup string
	// Done says that this container is a job that has succeeded.
	Done bool
	// HasOwnBackup says that a volume has a backup of its own.
	HasOwnBackup bool
}

// FindMissing returns what is listed as lost, by the names of the hosts.
func FindMissing(l *ledger.Ledger) map[string]Missing {
	all, copies, called := map[string]Missing{}, l.CopiesByVolume(), l.AdminVolumeNames()
	for host, lacks := range l.MissingByHost() {
		var m Missing
		restoredWith := map[*ledger.Object]*ledger.Placement{}
		for i := range lacks.Containers {
			p := lacks.Containers[i].Placement
			thing := MissingThing{Name: p.Name, Owner: p.Owner, Ref: ledger.Short(lacks.Containers[i].ID())}
			if c := l.CopyOf(p); c != nil {
				thing.Backup, thing.Done = thing.Ref, p.IsDoneJob()
				for _, part := range l.NamedPoints(p, c) {
					restoredWith[part.Of] = p
				}
			}
			m.Containers = append(m.Containers, thing)
		}
		for _, o := range lacks.Volumes {
			name := string(called.Of(o.Name))
			thing := MissingThing{Name: name, Owner: o.Owner, Ref: name, HasOwnBackup: l.CopyOf(o) != nil}
			if p := restoredWith[o]; p != nil && !p.IsDoneJob() {
				copies[o], thing.HasOwnBackup = p, false
			}
			if p := copies[o]; p != nil && !thing.HasOwnBackup {
				thing.Backup, thing.Done = ledger.Short(p.Container), p.IsDoneJob()
			}
			m.Volumes = append(m.Volumes, thing)
		}
		all[host] = m
	}
	return all
}

// missingData complains of containers and volumes that a host had, and that its engine lacks. It has no
// command, because only an administrator knows whether they are gone for good.
func missingData(c *Cluster) (found []complaint) {
	for _, h := range c.Hosts {
		var what, commands, backups, results, restores []string
		restored := map[string]bool{}
		for _, kind := range []struct {
			plural, giveUp string
			things         []MissingThing
		}{{"containers", "ddocker rm", h.Missing.Containers}, {"volumes", "ddocker volume rm", h.Missing.Volumes}} {
			var names, refs []string
			for _, thing := range kind.things {
				names = append(names, withOwner(thing.Name, thing.Owner))
				switch {
				case thing.HasOwnBackup:
					restores = append(restores, thing.Ref)
				case thing.Backup == "":
					refs = append(refs, thing.Ref)
				case restored[thing.Backup]:
				case thing.Done:
					results = append(results, withOwner(thing.Backup, thing.Owner))
				default:
					backups = append(backups, thing.Backup)
				}
				restored[thing.Backup] = true
			}
			if len(names) > 0 {
				what = append(what, kind.plural+" "+some(names))
			}
			if len(refs) > 0 {
				commands = append(commands, kind.giveUp+" "+advice.Shell(refs[:min(len(refs), maxGivenUp)]...))
			}
		}
		if len(what) == 0 {
			continue
		}
		words := "mount Docker's disk, or undo the change of data-root, image store or userns-remap, and restart Docker: the owners then get everything back. If the data is permanently lost"
		if len(results) > 0 {
			words += fmt.Sprintf(", %s reads the results of the finished jobs %s", advice.ReadBackup("ID"), some(results))
		}
		if len(backups) > 0 {
			words += ", restore what has a backup: " + string(advice.Restore(advice.Shell(backups[:min(len(backups), maxGivenUp)]...)))
		}
		if len(restores) > 0 {
			words += fmt.Sprintf(", %s restores each of the volumes %s", advice.RestoreVolume("NAME"), some(restores))
		}
		if len(backups)+len(results)+len(restores) > 0 && len(commands) > 0 {
			words += " ; the rest has no backup"
		}
		if len(commands) > 0 {
			words += ": " + strings.Join(commands, "; ")
		}
		found = append(found, complaint{Host: h.Name, Problem: "its Docker Engine no longer sees some of its data. Missing: " + strings.Join(what, "; "), Advice: words})
	}
	return found
}

// withOwner returns a name with its owner, if there is one.
func withOwner(name, owner string) string {
	if owner == "" {
		return name
	}
	return name + " (" + owner + ")"
}
