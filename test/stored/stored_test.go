package stored

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/notices/notice"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
)

var (
	// ofEngines matches the facts that no ledger has.
	ofEngines = regexp.MustCompile(`(?m)^engine .*\n`)
	// ofLastStep matches what the story made just before the kill.
	ofLastStep = regexp.MustCompile(`^\S+ (late|recent|dave) `)
)

// recording is the directory of one release.
type recording struct {
	*testing.T
	dir string
}

func forEachRelease(t *testing.T, check func(recording)) {
	dirs, err := filepath.Glob("testdata/*")
	if err != nil || len(dirs) == 0 {
		t.Fatalf("no recorded releases: %v", err)
	}
	for _, dir := range dirs {
		t.Run(filepath.Base(dir), func(t *testing.T) { check(recording{t, dir}) })
	}
}

func TestTheLogsOfKilledVotersHaveAllThatWasListed(t *testing.T) {
	forEachRelease(t, func(r recording) {
		for _, host := range []string{"voter", "restarted-voter"} {
			r.wantSame(host, r.listed(), r.upgrade(r.examine(host)))
		}
	})
}

func TestAHostThatStartsAloneLacksOnlyTheLastMinute(t *testing.T) {
	forEachRelease(t, func(r recording) {
		hosts := []string{"reader", "voter", "restarted-voter"}
		// The voters of this release did not note how far their log is committed, so only a leader can tell them.
		if filepath.Base(r.dir) == "30a0a64" {
			hosts = hosts[:1]
		}

		for _, host := range hosts {
			l := r.startAlone(host)
			saved := l.Index()
			r.wantSame(host, withoutLastMinute(r.listed(), saved), withoutLastMinute(r.upgrade(l), saved))
		}
	})
}

// withoutLastMinute leaves out the facts of which a host may have saved all, part or none: the story's last step, and restore
// points that the cluster made by itself after the index saved. A point's number is the index of its entry.
func withoutLastMinute(listing string, saved uint64) (rest string) {
	for fact := range strings.Lines(listing) {
		var name string
		var index uint64
		_, notPoint := fmt.Sscanf(fact, "point %s %d", &name, &index)
		isNewerPoint := notPoint == nil && index > saved
		if !isNewerPoint && !ofLastStep.MatchString(fact) {
			rest += fact
		}
	}
	return rest
}

// The old release has computed the saved states of the reader and of the restarted voter. Today's replay of the whole
// log must agree with them in every field, also in those that no command lists.
func TestAllReplicasComeToTheSameState(t *testing.T) {
	forEachRelease(t, func(r recording) {
		voter := r.examine("voter")
		for _, host := range []string{"restarted-voter", "reader"} {
			l := r.examine(host)
			r.catchUp(l, voter.Index())
			r.wantSame(host, r.snapshot(voter), r.snapshot(l))
		}
	})
}

func TestTheUpgradeTellsEachOwnerOnceWhatStaysShared(t *testing.T) {
	forEachRelease(t, func(r recording) {
		l := r.examine("voter")
		r.upgrade(l)

		// The story has hidden users' things, and only its last release could share a user's dataset.
		want := map[string][]string{}
		for _, d := range l.Datasets() {
			isShared := d.Owner == "root" || strings.Contains(r.listed(), "sharing "+d.Ref().String()+" shared")
			if d.Sharing == "" || l.MayReadDataset("eve", ledger.Member, d) != isShared {
				r.Errorf("dataset %s of %s has the sharing %q", d.Ref(), d.Owner, d.Sharing)
			}
			if isShared && !slices.Contains(want[d.Owner], "dataset unshare "+d.Name) {
				want[d.Owner] = append(want[d.Owner], "dataset unshare "+d.Name)
			}
		}
		for _, i := range l.Images() {
			if l.IsImageShared(i) && !l.IsImagePublic(i.ID) {
				want[i.Owner] = append(want[i.Owner], "image unshare "+i.Name)
			}
		}

		for _, user := range []string{"root", "alice", "bob", "dave"} {
			isUser := func(owner string) bool { return owner == user }
			var told []string
			for _, n := range notice.List(l, nil, notice.Reader{Gets: isUser, Sees: isUser}, time.Time{}) {
				if text := n.Text.String(); strings.Contains(text, "can still read") {
					told = append(told, text)
				}
			}
			r.Log(user, told)
			if len(told) != min(1, len(want[user])) || strings.Count(strings.Join(told, ""), " unshare ") != len(want[user]) {
				r.Fatalf("%s is told %q, want %q", user, told, want[user])
			}
			for _, command := range want[user] {
				if !strings.Contains(told[0], `"ddocker `+command+`"`) {
					r.Errorf("%s is told %q, without %q", user, told, command)
				}
			}
		}
	})
}

func TestTheComparisonNoticesALostEntry(t *testing.T) {
	forEachRelease(t, func(r recording) {
		l := ledger.New()
		r.replay(r.examine("voter").Index(), func(index uint64, at time.Time, command []byte) {
			if !bytes.Contains(command, []byte(`"name":"unused"`)) {
				l.Apply(index, at, command)
			}
		})

		if got := Compare(r.listed(), r.upgrade(l)); !strings.Contains(got, "lost: volume unused") {
			r.Errorf("without the entry that defines a volume, the differences are:\n%s", got)
		}
	})
}

func (r recording) wantSame(host, want, got string) {
	r.Helper()
	if differences := Compare(want, got); differences != "" {
		r.Errorf("%s:\n%s", host, differences)
	}
}

// listed returns what the release has listed from its ledger.
func (r recording) listed() string {
	text, err := os.ReadFile(filepath.Join(r.dir, "listed.txt"))
	if err != nil {
		r.Fatal(err)
	}
	return ofEngines.ReplaceAllString(string(text), "")
}

// open opens a copy of a host's stores.
func (r recording) open(host string) *consensus.Stores {
	dir := r.TempDir()
	if out, err := exec.Command("tar", "-C", dir, "-xzf", filepath.Join(r.dir, host+".tar.gz")).CombinedOutput(); err != nil {
		r.Fatalf("unpack %s: %v\n%s", host, err, out)
	}

	stores, err := consensus.OpenStores(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		r.Fatalf("%s: %v", host, err)
	}
	return stores
}

// examine returns a host's ledger with all entries of its log, which a leader would commit.
func (r recording) examine(host string) *ledger.Ledger {
	stores := r.open(host)
	state, err := consensus.Examine(stores)
	if err := errors.Join(err, stores.Close()); err != nil {
		r.Fatalf("%s: %v", host, err)
	}
	return state.Ledger
}

// startAlone returns the ledger that a host has after its start, before any other host has answered.
func (r recording) startAlone(host string) *ledger.Ledger {
	streams, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		r.Fatal(err)
	}
	c, err := consensus.Open(consensus.Config{
		ID: host, Stores: r.open(host), Streams: streams, Logger: slog.New(slog.DiscardHandler),
		Address: streams.Addr().String,
		Dial:    func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed },
		Forward: func(context.Context, string, []byte) ([]byte, error) { return nil, net.ErrClosed },
		Resolve: func(string) (string, bool) { return "", false },
		Members: func() []consensus.Member { return nil },
	})
	if err != nil {
		r.Fatalf("%s: %v", host, err)
	}

	// Run applies what the stores know to be committed before it looks at its context.
	ended, end := context.WithCancel(r.Context())
	end()
	if err := c.Run(ended); err != nil {
		r.Fatalf("%s: %v", host, err)
	}
	return r.restore(ledger.See(c, r.snapshot))
}

// replay visits the commands in the voter's log, up to an index.
func (r recording) replay(to uint64, visit func(index uint64, at time.Time, command []byte)) {
	stores := r.open("voter")
	isWhole := stores.Commands(to, visit)
	if err := stores.Close(); err != nil || !isWhole {
		r.Fatalf("the voter's log cannot be read from its first entry (%v)", err)
	}
}

// catchUp applies the commands that a replica lacks, as a server would send them.
func (r recording) catchUp(l *ledger.Ledger, to uint64) {
	r.replay(to, func(index uint64, at time.Time, command []byte) {
		if index > l.Index() {
			l.Apply(index, at, command)
		}
	})
}

// upgrade raises a ledger as a leader does, and lists what a host has that gets its next snapshot.
func (r recording) upgrade(l *ledger.Ledger) string {
	level := l.Level()
	raise, err := ledger.Encode(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	if err != nil {
		r.Fatal(err)
	}
	var now time.Time
	r.replay(l.Index(), func(_ uint64, at time.Time, _ []byte) { now = at })
	if refusal := l.Apply(l.Index()+1, now, raise).Refusal; refusal != nil || l.Level() != ledger.Version {
		r.Fatalf("the ledger stays at level %d: %v", l.Level(), refusal)
	}

	return list(r.restore(r.snapshot(l)), level, now)
}

func (r recording) snapshot(l *ledger.Ledger) string {
	var text strings.Builder
	if _, err := l.Snapshot().WriteTo(&text); err != nil {
		r.Fatal(err)
	}
	return text.String()
}

func (r recording) restore(snapshot string) *ledger.Ledger {
	l := ledger.New()
	if err := l.Restore(strings.NewReader(snapshot)); err != nil {
		r.Fatal(err)
	}
	return l
}
