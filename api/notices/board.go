package notices

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/notices/notice"
	"ddocker/api/why"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/durable"
	"ddocker/machine/engine/survey"
	"ddocker/protocol"
)

// maxListed bounds an answer. Older notices are left out, unless they can still be answered.
const maxListed = 200

// Board has this node's notices. It is safe for concurrent use.
type Board struct {
	*fleet.Fleet
	jobs       *why.Explainer
	sumByOwner func(survey.Content) []protocol.DiskRow
	ends       endCache

	saving    sync.Mutex // held while the file is written
	mu        sync.Mutex // guards the fields below
	memory    memory
	asked     time.Time                   // when an administrator last wanted the list
	failures  []string                    // see WebhookFailures; replaced, never modified
	fullDisks map[string]*notice.FullDisk // by node
}

// memory is the content of the file. Without it, notices are told once more.
type memory struct {
	Seen     map[string]notice.Marks `json:"seen,omitempty"` // by user
	Troubles notice.Troubles         `json:"troubles,omitzero"`
	// Stopped is until when the webhooks were fed before this agent stopped. It is zero while it runs.
	Stopped time.Time `json:"stopped,omitzero"`
}

// New returns a Board. Before Run it has no notices for administrators, and sends none.
func New(f *fleet.Fleet, jobs *why.Explainer, sumByOwner func(survey.Content) []protocol.DiskRow) *Board {
	b := &Board{Fleet: f, jobs: jobs, sumByOwner: sumByOwner, fullDisks: map[string]*notice.FullDisk{}}
	b.ends.notices = map[ledger.EndedJob][]notice.Notice{}
	text, err := os.ReadFile(f.Cfg.NoticesFile)
	if err == nil {
		err = json.Unmarshal(text, &b.memory)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		b.memory = memory{}
		b.Log.Warn("notices may be repeated", "file", f.Cfg.NoticesFile, "err", err)
	}
	if b.memory.Seen == nil {
		b.memory.Seen = map[string]notice.Marks{}
	}
	return b
}

// Routes returns the routes of notices.
func (b *Board) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Get, Path: protocol.PathNotices, May: fleet.Lists, Verb: b.listAll},
		{Method: wire.Get, Path: protocol.PathUnseen, May: fleet.Lists, Verb: b.listUnseen},
		{Method: wire.Post, Path: protocol.PathUnseen, May: fleet.Open, Verb: b.markSeen},
	}
}

func (b *Board) listAll(w http.ResponseWriter, c *fleet.Call) error {
	reply(w, b.listFor(c))
	return nil
}

func reply(w http.ResponseWriter, list []notice.Notice) {
	answer := []protocol.Notice{}
	for i := range list {
		if len(list)-i <= maxListed || list[i].Keep || list[i].Event == protocol.NoticeExpiring {
			answer = append(answer, list[i].ForClient())
		}
	}
	wire.Reply(w, http.StatusOK, answer)
}

// listFor returns the caller's own notices. Administrators also get those without a user.
func (b *Board) listFor(c *fleet.Call) []notice.Notice {
	who := b.Who(c)
	if who.Admin() {
		b.mu.Lock()
		b.asked = time.Now()
		b.mu.Unlock()
	}
	gets := func(owner string) bool { return owner == "" && who.Admin() || owner != "" && owner == who.Name }
	return b.list(c.Context(), notice.Reader{Gets: gets, Sees: b.Visibility(c), Key: who.Key}, maxListed)
}

// list returns a reader's notices, oldest first. Only the newest most are sure to be complete.
func (b *Board) list(ctx context.Context, r notice.Reader, most int) []notice.Notice {
	now := time.Now()
	list := ledger.See(b.Cfg.Log, func(l *ledger.Ledger) []notice.Notice {
		return b.listFromLedger(l, r, most, now)
	})
	b.mu.Lock()
	anyExposed := len(b.memory.Troubles.Exposures) > 0
	b.mu.Unlock()
	var exposures map[string]notice.Exposure
	if anyExposed {
		exposures = b.findExposures(r.Gets)
	}
	b.mu.Lock()
	if list = append(list, b.memory.Troubles.ListExposures(exposures, now)...); r.Gets("") {
		list = append(list, b.memory.Troubles.List(now)...)
	}
	b.mu.Unlock()
	list = append(list, b.listFullDisks(r, now)...)
	list = append(list, notice.ListImpasses(b.FindImpasses(ctx, func(p *ledger.Placement) bool { return r.Gets(p.Owner) }))...)
	notice.Sort(list)
	return list
}

func (b *Board) findExposures(gets func(owner string) bool) map[string]notice.Exposure {
	view := b.View()
	return ledger.See(b.Cfg.Log, func(l *ledger.Ledger) map[string]notice.Exposure { return notice.FindExposures(l, view, gets) })
}

// remember changes the memory, and writes it if change says so.
func (b *Board) remember(change func(*memory) bool) {
	b.mu.Lock()
	changed := change(&b.memory)
	b.mu.Unlock()
	if !changed || b.Cfg.NoticesFile == "" {
		return
	}
	b.saving.Lock()
	defer b.saving.Unlock()
	b.mu.Lock()
	maps.DeleteFunc(b.memory.Seen, func(_ string, marks notice.Marks) bool {
		marks.Prune(time.Now())
		return len(marks) == 0
	})
	text := wire.Raw(&b.memory)
	b.mu.Unlock()
	if err := durable.Write(b.Cfg.NoticesFile, text); err != nil {
		b.Log.Warn("notices may be repeated after the next start", "err", err)
	}
}
