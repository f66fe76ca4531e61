package containers

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// A displaced container has the labels of its successor, and the only copy of what was written after the backup. Only a
// command that names it removes it: compose does not see it, and a prune spares it.

// hideFromCompose returns the rows of a list as if displaced containers had none of compose's labels. A project has no
// members of jobs either: those have such labels only from their images.
func (a *Containers) hideFromCompose(rows []containerRow, f wire.Filters) []containerRow {
	displaced := ledger.See(a.Cfg.Log, (*ledger.Ledger).DisplacedIDs)
	if f.NamesCompose() {
		return slices.DeleteFunc(rows, func(r containerRow) bool {
			return displaced[r.id] || wire.Label(wire.Field(r.Data, "Labels"), protocol.LabelJob) != ""
		})
	}
	for i := range rows {
		if displaced[rows[i].id] {
			rows[i].Data = wire.Edit(rows[i].Data, "Labels", wire.WithoutCompose)
		}
	}
	return rows
}

// warnOfAliases warns at the start of a displaced container that its successor's clients may reach it.
func (a *Containers) warnOfAliases(h http.Header, t ledger.Record) {
	if !t.Is(ledger.Old) {
		return
	}
	var commands []string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, name := range t.Placement.Networks { // a container that its host has stopped has none
			if o := l.Object(ledger.Network, name); o != nil && l.UsedOn(o, t.Node) {
				commands = append(commands, `"docker network disconnect `+name+" "+t.Name+`"`)
			}
		}
	})
	if len(commands) == 0 {
		return
	}
	wire.Warn(h, fmt.Sprintf("container %s may have the same network aliases as the container that replaced it, so clients could reach either one: run %s", t.Name, strings.Join(commands, " and ")))
}

// checkOldID refuses to start a displaced container by its ID while its successor exists. A script that has kept the ID means
// that one, and would make both run.
func (a *Containers) checkOldID(ref string, t ledger.Record) error {
	next := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(t.Past.Successor) })
	if next == nil || ref == t.Name || !strings.HasPrefix(t.Past.Container, ref) {
		return nil
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
		`container %s on host %s was replaced by its backup, so its ID is ambiguous: start the new container with "ddocker start %s", or the old one with "ddocker start %s" (without -a and -i)`,
		t.Name, t.Host, next.Name, t.Name)}
}

// findLeftVolumes returns the volumes NAME-on-HOST that "rm -v" removes with a displaced container.
func (a *Containers) findLeftVolumes(old ledger.Record) []string {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string {
		return slices.DeleteFunc(slices.Clone(old.Past.Volumes), func(name string) bool { return !l.VolumeRecord(name).Is(ledger.GivenUp) })
	})
}

// findOldVolumes returns the volumes of a displaced container whose names mean those of its copy by now.
func (a *Containers) findOldVolumes(was ledger.Record) []string {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string {
		return slices.DeleteFunc(slices.Clone(was.Past.Volumes), func(name string) bool {
			o := l.Object(ledger.Volume, name)
			return o == nil || o.Home == was.Node || o.Owner != was.Owner()
		})
	})
}
