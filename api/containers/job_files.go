package containers

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// writeJobFiles copies [protocol.Hostfile], [protocol.InputsFile] and an account for MPI into a container of this host,
// if it needs them.
func (a *Containers) writeJobFiles(ctx context.Context, container string) {
	p := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.PlacementOf(container) })
	if p == nil || p.Job == nil {
		return
	}

	var files bytes.Buffer
	archive := tar.NewWriter(&files) // cannot fail: it writes to memory
	add := func(name string, text []byte) {
		if len(text) > 0 {
			_ = archive.WriteHeader(&tar.Header{Name: strings.TrimPrefix(name, "/"), Mode: 0o644, Size: int64(len(text)), ModTime: time.Now()})
			archive.Write(text)
		}
	}
	add(protocol.Hostfile, a.formatHostfile(p))
	add(protocol.InputsFile, a.formatInputs(ctx, p))
	add(passwdFile, a.formatPasswd(ctx, p, container))
	if files.Len() == 0 {
		return
	}
	_ = archive.Close()

	answer, err := a.Request(ctx, wire.Put, a.Cfg.Self, "/containers/"+container+"/archive", url.Values{"path": {"/"}}, files.Bytes())
	if err == nil && answer.Status != http.StatusOK {
		err = wire.ReadError(answer.Response(nil))
	}
	if err != nil { // as with --read-only; most programs do not need them
		a.Log.Info("member of a job starts without its hostfile and its list of inputs", "container", ledger.Short(container), "err", err)
	}
}

// formatHostfile returns nothing unless the member is in a gang. Its slots are the GPUs in the ledger, so a user's own
// NPROC_PER_NODE does not change them.
func (a *Containers) formatHostfile(p *ledger.Placement) (text []byte) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, m := range l.Peers(p) {
			text = fmt.Appendf(text, "%s slots=%d\n", ledger.MemberHostName(m.Job.FirstName(), m.Rank()), max(1, len(m.Place().GPUs)))
		}
	})
	return text
}

// formatInputs returns nothing unless the member mounts an output, or may have the list from an earlier attempt. The copy would
// delay each start.
func (a *Containers) formatInputs(ctx context.Context, p *ledger.Placement) []byte {
	var owner fleet.Caller
	var versions []*ledger.Dataset
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		owner = fleet.Caller{Name: p.Owner, Role: l.RoleOf(p.Owner)}
		for _, m := range p.Data {
			versions = append(versions, l.Dataset(m.ID))
		}
	})
	mayHaveOldList := len(p.Data) > 0 && p.HasRun()
	if !slices.ContainsFunc(versions, (*ledger.Dataset).MayHaveRecords) && !mayHaveOldList {
		return nil
	}

	var inputs []protocol.MountedInput
	for i, d := range versions {
		input := protocol.MountedInput{Dataset: p.Data[i].Ref().String(), Path: p.Data[i].Target, Records: []protocol.Record{}}
		if d.MayHaveRecords() && a.SeesOf(&fleet.Call{Caller: owner}, d.Owner) {
			records, err := a.ReadRecords(ctx, a.Cfg.Self, d)
			if err != nil {
				a.Log.Warn("cannot read the records of an input", "container", p.Name, "dataset", d.Ref(), "err", err)
			}
			input.Records = append(input.Records, records...)
		}
		inputs = append(inputs, input)
	}
	return wire.Raw(inputs)
}
