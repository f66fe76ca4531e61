package handback

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/archive"
)

// maxNames is how many containers a warning names. A sweep has thousands.
const maxNames = 10

// ListWarnings names what plain docker cannot do with the containers and volumes of a node, each with its remedy.
func ListWarnings(l *ledger.Ledger, node string) (warnings []string) {
	concerned := map[string][]string{}
	volumes := l.AdminVolumeNames()
	for _, p := range l.Live(node) {
		for _, problem := range listProblems(l, p, volumes) {
			concerned[problem] = append(concerned[problem], p.Name)
		}
	}
	for _, problem := range slices.Sorted(maps.Keys(concerned)) {
		warnings = append(warnings, nameContainers(concerned[problem])+" "+problem)
	}
	for _, o := range l.Transferring() {
		if t := o.Transfer; t.From != "" && (t.From == node || t.To == node) {
			warnings = append(warnings, fmt.Sprintf(`volume %s is moving, and may be usable on neither host: first wait until "ddocker volume ls" shows no move. `+
				`Until then its files are on %s, in "_data.sealed-%d" beside its mount point`, volumes.Of(o.Name), l.NodeName(t.From), t.ID))
		}
	}
	return append(warnings, warnOfVolumeNames(l, node)...)
}

// WarnOfArchive counts the archived members on the disk, because the ledger may be gone, or lack those of an earlier cluster.
func WarnOfArchive(ctx context.Context, findDir func(context.Context) (string, error)) []string {
	dir, err := findDir(ctx)
	if err != nil {
		return nil // this storage allows no archive, or the engine is down, which callers report
	}

	members, err := archive.New(archive.Config{Dir: findDir}, nil).IDs(ctx)
	if err != nil {
		return []string{fmt.Sprintf("plain docker does not see the archived job members in %s, which cannot be counted: %v", dir, errors.Unwrap(err))}
	}
	if len(members) == 0 {
		return nil
	}
	return []string{fmt.Sprintf(`plain docker does not see %s, whose files and logs stay in %s and return with the agent: `+
		`first copy results with "ddocker jobs fetch JOB PATH", or move the members with "ddocker node drain HOST --move --archived"`, ledger.CountArchived(len(members)), dir)}
}

// warnOfVolumeNames tells by which names plain docker knows a node's volumes. After a restore, the usual name leads to the old files.
func warnOfVolumeNames(l *ledger.Ledger, node string) []string {
	var differing []string
	byOwner := map[string]ledger.VolumeNames{}
	for _, o := range l.Objects(ledger.Volume) {
		if o.Home != node {
			continue
		}
		if byOwner[o.Owner] == nil {
			byOwner[o.Owner] = l.VolumeNames(o.Owner)
		}
		if called := byOwner[o.Owner][o.Name]; called != "" {
			differing = append(differing, fmt.Sprintf("%s for %s's %s", o.Name, o.Owner, called))
		}
	}
	if len(differing) == 0 {
		return nil
	}
	return []string{"plain docker has other names for some volumes: in new containers, write " + strings.Join(differing, ", ")}
}

// sharesGPUAtBoot reports whether an engine would start a stopped container on a GPU that another container has, or also gets then.
func sharesGPUAtBoot(l *ledger.Ledger, p *ledger.Placement) bool {
	startsAtBoot := func(p *ledger.Placement) bool { return p.Rests() && p.Restart == "always" && !p.Displaced }
	if !startsAtBoot(p) {
		return false
	}
	isOwnGPU := func(uuid string) bool { return slices.Contains(p.Place().GPUs, uuid) }
	return slices.ContainsFunc(l.Live(p.Node), func(other *ledger.Placement) bool {
		return other != p && (!other.Rests() || startsAtBoot(other)) && slices.ContainsFunc(other.Place().GPUs, isOwnGPU)
	})
}

// listProblems returns the ends of sentences about one or several containers.
func listProblems(l *ledger.Ledger, p *ledger.Placement, volumes ledger.VolumeNames) (problems []string) {
	add := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	switch {
	case p.IsMigrating():
		add(`would stay in the middle of a move, perhaps stopped and renamed: first wait until "ddocker ps -a" shows no move`)
	case p.Gang() != nil:
		add(`cannot run without the other hosts of the job: first let the job end, and run "ddocker jobs fetch %s PATH"`, p.Job.Name)
	case p.Waits():
		add(`will not get a turn in the queue: run "docker start NAME" on %s when its resources are free`, l.NodeName(p.Node))
	}
	if sharesGPUAtBoot(l, p) {
		add(`will start at the next boot on a GPU that another container uses: to prevent that, run "docker update --restart no NAME" on %s afterwards`, l.NodeName(p.Node))
	}
	for _, o := range l.VolumesAway(p) {
		if o.Transfer == nil {
			add(`cannot start, because the files of volume %[1]s are on %[2]s: first run "ddocker move NAME %[2]s" or "ddocker volume move %[1]s %[3]s"`,
				volumes.Of(o.Name), l.NodeName(o.Home), l.NodeName(p.Node))
		}
	}
	for _, name := range p.Networks {
		o := l.Object(ledger.Network, name)
		if o == nil || o.Span == nil || ledger.IsJobNetwork(name) {
			continue
		}
		if len(o.On) > 1 {
			add(`will not reach other hosts' containers on network %s: first bring them to one host with "ddocker move NAME HOST"`, name)
		}
	}
	return problems
}

// WarnOfCopiedAliases is ListWarnings for the containers of a host on which NVIDIA's hook does not work.
func WarnOfCopiedAliases(list []engine.Container) []string {
	var names []string
	for _, c := range list {
		if c.Alias != "" {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{nameContainers(names) + ` will start only until the NVIDIA driver or the GPUs change, because this host's toolkit offers only CDI: ` +
		`then run "docker commit NAME IMAGE", and "docker run --volumes-from NAME --device nvidia.com/gpu=0 IMAGE"`}
}

func nameContainers(names []string) string {
	slices.Sort(names)
	switch {
	case len(names) == 1:
		return "container " + names[0]
	case len(names) > maxNames:
		return fmt.Sprintf("containers %s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
	}
	return "containers " + strings.Join(names, ", ")
}
