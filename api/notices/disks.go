package notices

import (
	"context"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"ddocker/api/notices/notice"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/engine/survey"
	"ddocker/protocol"
)

// PathFullDisk is where other nodes reach [Board.ServeFullDisk].
const PathFullDisk = "/ddocker/local/full-disk"

const (
	// measureWait is how long a question waits for a measurement. After that it is repeated in the next round.
	measureWait = 3 * time.Second
	// maxDisksAsked bounds the questions of one round, because every node asks every full host.
	maxDisksAsked = 8
)

// followFullDisks asks each host that has closed who fills its disk, once per episode.
func (b *Board) followFullDisks(ctx context.Context, nodes []*ledger.Node) {
	full := map[string]bool{}
	var due []string
	b.mu.Lock()
	for _, n := range nodes {
		if n.FullDisk == nil || time.Since(n.FullDisk.Since) > notice.MaxAge {
			continue
		}
		full[n.Node] = true
		if known := b.fullDisks[n.Node]; (!isCurrent(known, n) || known.OnlyLogs) && b.Cfg.Alive(n.Node) {
			due = append(due, n.Node)
		}
	}
	maps.DeleteFunc(b.fullDisks, func(node string, _ *notice.FullDisk) bool { return !full[node] })
	b.mu.Unlock()

	var asking sync.WaitGroup
	defer asking.Wait()
	for _, i := range rand.Perm(len(due))[:min(len(due), maxDisksAsked)] {
		asking.Go(func() {
			if found := b.askFullDisk(ctx, due[i]); found != nil {
				b.mu.Lock()
				defer b.mu.Unlock()
				b.fullDisks[due[i]] = found
			}
		})
	}
}

// isCurrent reports whether a measurement is of the node's present shortage. Both may be nil.
func isCurrent(d *notice.FullDisk, n *ledger.Node) bool {
	return d != nil && n != nil && n.FullDisk != nil && d.Shortage == n.FullDisk.Shortage && d.Since.Equal(n.FullDisk.Since)
}

func (b *Board) listFullDisks(r notice.Reader, now time.Time) (list []notice.Notice) {
	b.mu.Lock()
	known := maps.Clone(b.fullDisks)
	b.mu.Unlock()
	b.Cfg.Log.View(func(l *ledger.Ledger) {
		for node, d := range known {
			if isCurrent(d, l.Node(node)) {
				list = append(list, d.List(r, now)...)
			}
		}
	})
	return list
}

// askFullDisk returns nil if the host cannot tell yet.
func (b *Board) askFullDisk(ctx context.Context, node string) (found *notice.FullDisk) {
	if node == b.Cfg.Self {
		return b.measureFullDisk(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*measureWait)
	defer cancel()
	if body, err := b.Hosts.Do(ctx, wire.Get, node, PathFullDisk, nil); err != nil || json.Unmarshal(body, &found) != nil {
		return nil
	}
	return found
}

// ServeFullDisk tells another node who fills this host's disk, or null.
func (b *Board) ServeFullDisk(w http.ResponseWriter, r *http.Request) {
	wire.Reply(w, http.StatusOK, b.measureFullDisk(r.Context()))
}

// measureFullDisk returns nil if this host has room, or is still measuring.
func (b *Board) measureFullDisk(ctx context.Context) *notice.FullDisk {
	var self *ledger.Node
	var rule disk.Rule
	b.Cfg.Log.View(func(l *ledger.Ledger) { self, rule.Buffer = l.Node(b.Cfg.Self), l.Settings().Buffer.Disk })
	shortage := self.DiskShortage()
	d := rule.Fullest(b.Cfg.Contents.Disks.Last(), shortage)
	toFree := rule.ToFree(d.Space, shortage)
	if toFree == (disk.Mark{}) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, measureWait)
	defer cancel()
	content, isFinished := b.Cfg.Contents.Read(ctx, survey.Question{Disk: d, Shortage: shortage, FullSince: self.FullDisk.Since, IsOnce: true})
	if !isFinished {
		return nil
	}
	found := &notice.FullDisk{FullDisk: *self.FullDisk, Total: d.Total, ToFree: toFree.Bytes, OnlyLogs: !content.EngineAnswered}
	if shortage == protocol.ShortOfInodes {
		found.Total, found.ToFree, content = d.TotalFiles, toFree.Files, content.InFiles()
	}
	found.Owners = b.sumByOwner(content)
	return found
}
