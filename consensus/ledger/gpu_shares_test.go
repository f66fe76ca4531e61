package ledger

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"ddocker/sched"
	"ddocker/settings"
)

const gib = 1 << 30

// registerSharing returns the registration of a host whose GPUs have 24 GiB and take shares.
func registerSharing(node string, gpus int) Command {
	has := Capacity{Cores: sched.CPUs(0, 1, 2, 3), Memory: 64}
	for gpu := range gpus {
		has.GPUs = append(has.GPUs, sched.GPU{UUID: fmt.Sprint("GPU-", node, "-", gpu), Model: "A10", Memory: 24 * gib, Sharing: sched.SharingWatched})
	}
	return Command{Register: &Register{Node: node, Name: node, Speaks: Version, Capacity: has}}
}

// sharing returns a ledger with the hosts n1, n2 and so on, which have so many GPUs.
func sharing(t *testing.T, limit settings.Limit, gpus ...int) *Ledger {
	l := New()
	l.raise(&Raise{Version})
	must(t, l, Command{Configure: &settings.Settings{StartPort: 25000, Stopped: settings.StoppedRests, Limits: settings.Limits{settings.Everybody: limit}}})
	for i, n := range gpus {
		must(t, l, registerSharing(fmt.Sprint("n", i+1), n))
	}
	return l
}

// share returns a reservation of alice's for a share, or with 0 for a whole GPU.
func share(name string, gibs int64, nodes ...string) *Reserve {
	return &Reserve{Placement: name, Name: name, Owner: "alice", Image: "debian", Candidates: nodes, Request: sched.Request{GPUs: []sched.GPURequest{{Share: gibs * gib}}}}
}

func countFreeGPUs(l *Ledger) (free int) {
	for _, h := range l.Hosts() {
		free += h.FreeGPUs("")
	}
	return free
}

func stopShare(t *testing.T, l *Ledger, name string) {
	t.Helper()
	p := l.Placement(name)
	must(t, l, Command{Rest: &Rest{Placement: name, Node: p.Node, Container: p.Container}})
}

func TestAClassTakesThreeOfSixGPUsInAnyOrderOfCandidates(t *testing.T) {
	l, nodes := sharing(t, settings.Limit{}, 1, 1, 1, 1, 2), []string{"n1", "n2", "n3", "n4", "n5"}
	for i := range 24 {
		create(t, l, share(fmt.Sprint("nb", i), 2, slices.Concat(nodes[i%5:], nodes[:i%5])...))
	}
	if free := countFreeGPUs(l); free != 3 {
		t.Errorf("%d GPUs are free, want 3", free)
	}
}

func TestStoppedSharesLeaveWholeGPUsFree(t *testing.T) {
	l := sharing(t, settings.Limit{}, 3)
	for _, name := range []string{"first", "second", "third"} {
		create(t, l, share(name, 10, "n1"))
	}
	stopShare(t, l, "second")
	stopShare(t, l, "third")
	if create(t, l, share("new", 10, "n1")); countFreeGPUs(l) != 2 {
		t.Errorf("a new share takes %s", l.Placement("new").Grant.GPUs)
	}
	stopShare(t, l, "new")
	if grant, _, _ := l.Regain(l.Placement("third")); !slices.Equal(grant.GPUs, []string{"GPU-n1-1"}) {
		t.Errorf("a container that runs on GPU-n1-1 is granted %s", grant.GPUs)
	}
	if p := must(t, l, Command{Wake: &Wake{Placement: "third", Node: "n1"}}); countFreeGPUs(l) != 2 || p.Grant.Share.Bytes != 10*gib {
		t.Errorf("a start is granted %+v", p.Grant)
	}
}

func TestAShareIsResizedAndReplacedOnAFullGPU(t *testing.T) {
	l := sharing(t, settings.Limit{HardGPUs: new(1.0)}, 1)
	service := func(name, replaces string) *Reserve {
		r := share(name, 11, "n1")
		r.Replaces, r.Labels = replaces, map[string]string{labelProject: "shop"}
		return r
	}
	for _, r := range []*Reserve{service("a", ""), service("b", ""), service("new-a", "a"), service("new-b", "b")} {
		create(t, l, r)
	}
	if held := l.Quotas().Held("alice").String(); held != "0.917" {
		t.Errorf("two pairs count as %s GPUs", held)
	}
	must(t, l, Command{Release: &Release{Placement: "a"}})
	must(t, l, Command{Release: &Release{Placement: "b"}})
	resize := func(gibs int64) Command {
		return Command{Migrate: &Migrate{Placement: "new-a", Container: "id of new-a", Candidates: []string{"n1"}, Request: share("", gibs).Request}}
	}
	for _, gibs := range []int64{13, 0} {
		if do(t, l, resize(gibs)).Refusal == nil {
			t.Fatalf("a resize to %d GiB overbooks the GPU", gibs)
		}
	}
	if must(t, l, resize(12)); l.Host("n1").Held.Shared("GPU-n1-0") != 23*gib {
		t.Errorf("%d bytes are held during the resize", l.Host("n1").Held.Shared("GPU-n1-0"))
	}
}

func TestAServiceChangesBetweenAShareAndAWholeGPUAtItsHardLimit(t *testing.T) {
	l, replaces := sharing(t, settings.Limit{HardGPUs: new(1.0)}, 2), ""
	for i, gibs := range []int64{0, 8, 0} {
		r := share(fmt.Sprint("web", i), gibs, "n1")
		r.Replaces, r.Labels = replaces, map[string]string{labelProject: "shop"}
		if create(t, l, r); l.Quotas().Held("alice") != sched.OneGPU {
			t.Errorf("with %s, the service counts as %s GPUs", r.Name, l.Quotas().Held("alice"))
		}
		must(t, l, Command{Release: &Release{Placement: replaces}})
		replaces = r.Placement
	}
}

func TestARunningShareRegainsAReservedGPU(t *testing.T) {
	l, whole := sharing(t, settings.Limit{}, 1), share("whole", 0, "n1")
	whole.Wait = true
	for _, r := range []*Reserve{share("a", 8, "n1"), share("b", 8, "n1"), whole} {
		create(t, l, r)
	}
	stopShare(t, l, "a")
	must(t, l, Command{Arrange: &Arrange{Placement: "whole", GPUs: []string{"GPU-n1-0"}}})
	if do(t, l, Command{Wake: &Wake{Placement: "a", Node: "n1"}}).Refusal == nil {
		t.Error("a stopped share starts on a reserved GPU")
	}
	must(t, l, Command{Wake: &Wake{Placement: "a", Node: "n1", Runs: true}})
}

func TestSharesCountForTheirAccountsUntilTheyAreGivenAway(t *testing.T) {
	l := sharing(t, settings.Limit{GPUs: new(0.25), HardGPUs: new(0.5)}, 2)
	notebook := func(name, account string) *Reserve {
		r := share(name, 6, "n1")
		r.Account, r.AutoRemove = account, true
		return r
	}
	for _, r := range []*Reserve{notebook("kim1", "kim"), notebook("lee1", "lee"), notebook("kim2", "kim")} {
		create(t, l, r)
	}
	q := l.Quotas()
	if q.Held("alice") != 0 || q.IsOverQuota(l.Placement("lee1")) || q.IsOverQuota(l.Placement("kim1")) || !q.IsOverQuota(l.Placement("kim2")) {
		t.Errorf("alice holds %s, kim %s and lee %s", q.Held("alice"), q.Held("kim"), q.Held("lee"))
	}
	const want = `which is 0.5 for kim; such containers already hold 0.5, and this one asks for 0.25 more: see "ddocker ps --filter label=ddocker.account=kim"`
	if r := do(t, l, Command{Reserve: notebook("kim3", "kim")}).Refusal; r == nil || !strings.HasSuffix(r.Message, want) {
		t.Errorf("a third notebook is refused with %v", r)
	}
	if must(t, l, Command{Chown: &Chown{To: "bob", Kind: KindContainer, Keys: []string{"kim2"}}}); l.Quotas().Held("bob").String() != "0.25" {
		t.Errorf("a given container counts for %s", l.Placement("kim2").CountsFor())
	}
}

// findOverbooked returns a GPU whose containers could use more than it has, or "". Of a pair, only one runs.
func findOverbooked(l *Ledger) string {
	const all = 24*gib - 512<<20
	held := map[string]map[string]int64{} // by GPU, and then by pair
	for _, p := range l.placements {
		grants, pair := []*sched.Grant{&p.Grant}, p.ID
		if l.placements[p.Replaces] != nil {
			pair = p.Replaces
		}
		if p.IsMigrating() && p.Migration.Other.Holds {
			grants = append(grants, &p.Migration.Other.Place)
		}
		for _, g := range grants {
			for _, uuid := range g.GPUs {
				if held[uuid] == nil {
					held[uuid] = map[string]int64{}
				}
				if held[uuid][pair] = max(held[uuid][pair], g.Share.Bytes); g.Share.IsZero() {
					held[uuid][pair] = all
				}
			}
		}
	}
	for uuid, pairs := range held {
		sum := int64(0)
		for bytes := range maps.Values(pairs) {
			sum += bytes
		}
		if sum > all {
			return fmt.Sprint(uuid, " ", pairs)
		}
	}
	return ""
}

func TestNoHistoryOverbooksAGPU(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &replicas{a: New(), b: New(), at: start()}
		apply := func(c Command) {
			data, err := Encode(c)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%s", data)
			r.index++
			r.a.Apply(r.index, r.at, data)
			r.b.Apply(r.index, r.at, data)
			if gpu := findOverbooked(r.a); gpu != "" {
				t.Fatalf("overbooked: %s", gpu)
			}
		}
		apply(Command{Raise: &Raise{Version}})
		apply(Command{Configure: &settings.Settings{StartPort: 25000, Stopped: settings.StoppedRests}})
		apply(registerSharing("n1", 1))
		apply(registerSharing("n2", 1))
		replaced := map[string]bool{}
		for step := range 60 {
			c, size := drawBesideMigration(t, r.a), share("", rapid.SampledFrom([]int64{0, 7, 11, 12}).Draw(t, "share")).Request
			switch queue := r.a.Queue(r.at); {
			case c.Reserve != nil && replaced[c.Reserve.Placement]:
				c = Command{Observe: &Observe{Node: "n1"}} // real IDs are never used again
			case c.Reserve != nil:
				c.Reserve.Request.GPUs = size.GPUs
				if old := r.a.Placement(pool(t, "replaced", "p", 6)); old != nil && r.a.Placement(old.Replaces) == nil && r.a.Successor(old) == nil {
					c.Reserve.Replaces, replaced[old.ID] = old.ID, true
				}
			case c.Migrate != nil:
				c.Migrate.Request.GPUs = size.GPUs
			case len(queue) > 0 && step%5 == 0:
				c = Command{Arrange: &Arrange{Placement: queue[0].ID, GPUs: []string{"GPU-n1-0"}}}
			}
			if apply(c); step == 30 {
				r.restore(t)
			}
		}
		if a, b := written(t, r.a.Snapshot()), written(t, r.b.Snapshot()); !bytes.Equal(a, b) {
			t.Fatalf("one replica holds %s\nthe other %s", a, b)
		}
	})
}
