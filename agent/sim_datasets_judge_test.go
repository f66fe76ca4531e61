package agent

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/mount"

	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// keptVersions is how many versions stay for the next schedule.
const keptVersions = 4

// judgeMount reads what a container sees at its start, and again at its end (I37). The caller must hold the lock.
func (b *library) judgeMount(w *workload, m *simHost, e enginetest.Transition) {
	var sees fileSet
	if at := slices.IndexFunc(e.Mounts, func(m mount.Mount) bool { return m.Target == dataTarget && m.ReadOnly }); at >= 0 {
		sees = readFileSet(e.Mounts[at].Source)
	}
	for _, v := range b.versions {
		mayBeMeant := w.wantsNewest && (v.id == "" || v.number > w.version.number || len(w.version.removals) > 0)
		if mayBeMeant && v.name == w.version.name && maps.Equal(sees, v.files) {
			w.version = v
		}
	}
	w.wantsNewest = false
	verb := "ends"
	if e.Running {
		verb = "starts"
		b.count("starts with a dataset, of " + string(w.kind))
		if w.kind == kindPlain && w.host != nil && w.host != m {
			b.count("starts with a dataset after a move")
		}
		w.host = m
	}
	if !maps.Equal(sees, w.version.files) {
		b.wrong("%s %s on %s without the files of %s: it sees %.20q, not %.20q", e.Name, verb, m.name, w.version.ref(), sees, w.version.files)
	}
}

// judgeEvictions compares the disks with the last look at them (I38). The caller must hold the lock.
func (b *library) judgeEvictions() {
	for _, v := range b.versions {
		if v.id == "" || len(v.removals) > 0 {
			continue
		}
		before := v.holders
		v.holders = b.listHolders(v.id)
		for _, m := range b.machines {
			switch had, has := slices.Contains(before, m), slices.Contains(v.holders, m); {
			case has && !had && (len(before) > 0 || m != v.holders[0]):
				b.count("copies of datasets fetched")
			case had && !has:
				b.note(-3, "%s has evicted %s", m.name, v.ref())
				b.count("copies of datasets evicted")
				if whole := b.listWhole(v.id, v.files); len(whole) < 2 {
					b.wrong("%s has evicted %s, which leaves %d whole copies", m.name, v.ref(), len(whole))
				}
			}
		}
	}
}

// judge checks a cluster that is whole again (I39), and clears it for the next schedule.
func (b *library) judge() {
	isPartial := func(name string) bool {
		return !slices.ContainsFunc(b.workloads, func(w *workload) bool { return w.isMade && strings.Contains(name, w.name) })
	}
	for _, listFaults := range []func() []string{
		func() []string { return b.removeContainers(isPartial) },
		b.listUnfinishedJobs,
		b.newDataUser(0, 200).runOnDamage,
		b.startPlain,
		b.listCopyFaults,
		func() []string { return b.removeContainers(func(string) bool { return true }) },
		b.removeOldVersions,
	} {
		if b.awaitNone(listFaults); len(b.outcome.Wrong) > 0 {
			return
		}
	}
	b.judgePlaces()
	b.judgeReplicas()
	kept := b.listVersions()
	b.change(func() {
		b.versions, b.workloads = kept, nil
		for _, v := range kept {
			v.damagedOn = nil
		}
	})
}

// listUnfinishedJobs returns the jobs that are not done. One counts only if all of its creates were acknowledged.
func (b *library) listUnfinishedJobs() (wrong []string) {
	for _, w := range b.workloads {
		if w.kind == kindPlain || !w.isMade {
			continue
		}
		var job protocol.Job
		err := b.machines[0].send(b.soon(), w.owner, http.MethodGet, protocol.PathJobs+"/"+w.name, nil, &job)
		for _, m := range job.Members {
			if m.State != protocol.JobDone {
				wrong = append(wrong, fmt.Sprintf("%s is not done, but %s on %s: %s", m.Name, m.State, m.Host, m.Why))
			}
		}
		b.change(func() {
			if err != nil || w.host == nil {
				wrong = append(wrong, fmt.Sprintf("job %s is unknown or has never run: %v", w.name, err))
			}
		})
	}
	return wrong
}

// startPlain starts the plain containers, whose copies may have been evicted. Only a removed version excuses a refusal.
func (b *library) startPlain() (wrong []string) {
	for _, w := range b.workloads {
		if w.kind != kindPlain || !w.isMade {
			continue
		}
		got := b.newDataUser(slices.Index(simUsers(), w.owner), 300).post("/containers/" + w.name + "/start")()
		b.change(func() {
			mayBeRemoved := slices.ContainsFunc(b.versions, func(v *dataVersion) bool {
				return len(v.removals) > 0 && (v == w.version || w.wantsNewest && v.name == w.version.name)
			})
			if got != answerYes && !mayBeRemoved {
				wrong = append(wrong, fmt.Sprintf("%s does not start with %s", w.name, w.version.ref()))
			}
		})
	}
	return wrong
}

// listCopyFaults compares the cluster's list with the disks. It learns the IDs of outputs, and of uploads that got no answer.
func (b *library) listCopyFaults() (wrong []string) {
	var listed []protocol.Dataset
	if err := b.machines[0].ask(http.MethodGet, protocol.PathDatasets, &listed); err != nil {
		return []string{fmt.Sprint("list the datasets: ", err)}
	}
	b.change(func() {
		for _, d := range listed {
			at := slices.IndexFunc(b.versions, func(v *dataVersion) bool {
				return v.id == d.ID || v.id == "" && v.name == d.Name && len(b.listWhole(d.ID, v.files)) > 0
			})
			if at >= 0 {
				b.versions[at].id, b.versions[at].number = d.ID, d.Version
			} else if d.Job == "" {
				wrong = append(wrong, fmt.Sprintf("%s@%d has the files of no upload", d.Name, d.Version))
			}
		}
	})
	for _, v := range b.listVersions() {
		at := slices.IndexFunc(listed, func(d protocol.Dataset) bool { return d.ID == v.id })
		if at < 0 {
			return []string{v.ref() + " is not listed any more"}
		}
		var whole []string
		for _, m := range b.listWhole(v.id, v.files) {
			whole = append(whole, m.name)
		}
		if hosts := slices.Sorted(slices.Values(listed[at].Hosts)); len(whole) < 2 || !slices.Equal(whole, hosts) {
			wrong = append(wrong, fmt.Sprintf("%s is whole on %v, and listed on %v", v.ref(), whole, hosts))
		}
	}
	return wrong
}

// removeOldVersions removes all but the newest versions, and returns those that are still on a disk.
func (b *library) removeOldVersions() (wrong []string) {
	kept := b.listVersions()
	kept = kept[max(0, len(kept)-keptVersions):]
	for _, v := range b.versions {
		if v.id == "" || slices.Contains(kept, v) {
			continue
		}
		if !slices.ContainsFunc(v.removals, func(s *span) bool { return !s.isOpen() }) {
			b.newDataUser(slices.Index(simUsers(), v.owner), 400).removeVersion(v)
		}
		for _, m := range b.listHolders(v.id) {
			wrong = append(wrong, fmt.Sprintf("%s (%.12s) is still on %s after its removal", v.ref(), v.id, m.name))
		}
	}
	return wrong
}
