package snapshots

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/settings"
)

// cluster is a ledger without hosts that run.
type cluster struct {
	*testing.T
	*ledger.Ledger
}

func found(t *testing.T, id string, hosts ...string) cluster {
	c := cluster{t, ledger.New()}
	c.do(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	for _, name := range hosts {
		c.join(id, name)
	}
	return c
}

func (c cluster) join(id, name string) {
	c.do(ledger.Command{Register: &ledger.Register{Node: id + name, Name: name}})
}

func (c cluster) do(commands ...ledger.Command) {
	c.Helper()
	for _, command := range commands {
		data, err := ledger.Encode(command)
		if err != nil || len(data) > 1<<20 {
			c.Fatal(len(data), err)
		}
		if r := c.Apply(c.Index()+1, time.Unix(1e9, 0), data).Refusal; r != nil {
			c.Fatal(r)
		}
	}
}

func (c cluster) save() *ledger.Ledger {
	c.Helper()
	var text bytes.Buffer
	c.Snapshot().WriteTo(&text)
	saved, _, err := readRaised(&text)
	if err != nil {
		c.Fatal(err)
	}
	return saved
}

// restore returns the warnings. It plans from a copy, so what a restore remembers must be in snapshots.
func (c cluster) restore(saved *ledger.Ledger) string {
	c.Helper()
	p := planRestore(c.save(), saved, nil)
	c.do(p.commands...)
	return strings.Join(p.Warnings, "\n")
}

func (c cluster) configure(change func(*settings.Settings)) {
	s := c.Settings()
	change(&s)
	c.do(ledger.Command{Configure: &s})
}

func addUser(name string, role ledger.Role) ledger.Command {
	return ledger.Command{AddUser: &ledger.AddUser{Name: name, Role: role}}
}

func removeUser(name string) ledger.Command {
	return ledger.Command{RemoveUser: &ledger.RemoveUser{Name: name}}
}

func (c cluster) want(users, rights string) {
	c.Helper()
	var names []string
	for _, u := range c.Users() {
		names = append(names, withRole(u))
	}
	s := c.Settings()
	if got := strings.Join(names, ", "); got != users {
		c.Errorf("the users are %s, want %s", got, users)
	}
	if got := fmt.Sprint(s.StartPort, s.Allowed(), s.BindRoots, s.Options, s.Visibility); got != rights {
		c.Errorf("the settings are %s, want %s", got, rights)
	}
}

func (c cluster) wantWords(text string, words ...string) {
	c.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			c.Errorf("%q is not in:\n%s", word, text)
		}
	}
}

func generous(t *testing.T) cluster {
	c := found(t, "old", "h1", "h2")
	c.do(addUser("ann", ledger.Admin), addUser("bob", ledger.Admin), addUser("eve", ledger.Member),
		ledger.Command{AddKey: &ledger.AddKey{User: "eve", Key: ledger.UserKey{Hash: "k", Expires: time.Unix(2e9, 0)}}},
		ledger.Command{AddLogin: &ledger.AddLogin{User: "bob", Hash: "l", Host: "h1"}})
	c.configure(func(s *settings.Settings) {
		s.StartPort, s.Allow, s.BindRoots = 30000, []string{"build", "privileged", "devices"}, []string{"/home", "/data"}
		s.Options = []string{"--shm-size 8g", "--cap-add", "SYS_ADMIN", "-v /sets:/sets", "--cap-drop MKNOD"}
	})
	return c
}

const (
	allUsers  = "ann (admin), bob (admin), eve"
	allRights = "30000 [build privileged devices] [/home /data] [--shm-size 8g --cap-add SYS_ADMIN -v /sets:/sets --cap-drop MKNOD]"
)

func TestRightsThatWereTakenStayTaken(t *testing.T) {
	for _, again := range []bool{false, true} {
		c := generous(t)
		saved := c.save()
		if again {
			c = found(t, "new", "h1")
			c.wantWords(fmt.Sprint(planRestore(c.Ledger, saved, nil).Restored), "Admins ann, bob}", `Rights given "privileged" in allow, "devices" in allow, "/home" in`)
			c.wantWords(c.restore(saved), `do not work here: eve; write a new file for each user with "ddocker user add NAME`,
				`do not work here: bob; each must run "ddocker login`)
			if c.want(allUsers, allRights); len(c.User("eve").Keys)+len(c.User("bob").Logins) > 0 {
				t.Error("a key of the other cluster was taken over")
			}
		}
		c.do(removeUser("ann"), removeUser("eve"), ledger.Command{ChangeUser: &ledger.ChangeUser{Name: "bob", Role: ledger.Member}}, addUser("kim", ledger.Member))
		c.configure(func(s *settings.Settings) {
			s.StartPort, s.Visibility, s.Options = 1, settings.VisibleOwn, []string{"-v /sets:/sets:ro", "--privileged"}
			s.Allow, s.BindRoots = []string{"device=/dev/fuse", "swap"}, []string{"/home/{user}", "/data", "/etc"}
		})
		for range 2 {
			c.wantWords(c.restore(saved), "removed, and stay removed: ann (admin), eve;", "stay without it: bob;", "and stay: kim",
				`"privileged" in allow`, `"/home" in bind_roots`, `"--cap-add SYS_ADMIN" in additional_options`, `"all" in visibility`, "ddocker config edit")
			c.want("bob, kim", "30000 [device=/dev/fuse] [/home/{user} /data] [--shm-size 8g -v /sets:/sets:ro --cap-drop MKNOD]own")
		}
	}
}

func TestSnapshotsOfALostClusterAreRestoredInAnyOrder(t *testing.T) {
	old := generous(t)
	first := old.save()
	old.do(removeUser("ann"), addUser("kim", ledger.Member))
	old.configure(func(s *settings.Settings) { s.Allow, s.Options = []string{"build", "devices"}, nil })
	second := old.save()
	for _, order := range [][2]*ledger.Ledger{{first, second}, {second, first}} {
		c := found(t, "new", "h1")
		c.restore(order[0])
		c.do(removeUser("bob"))
		c.configure(func(s *settings.Settings) { s.BindRoots, s.Options = s.BindRoots[:1], nil })
		c.restore(order[1])
		third := found(t, "third", "h1")
		third.restore(c.save())
		third.restore(first)
		for _, c := range []cluster{c, third} {
			c.configure(func(s *settings.Settings) { s.Options = nil })
			c.want("eve, kim", "30000 [build devices] [/home] []")
		}
	}
}

func TestARestoreThatBrokeOffCanBeRepeated(t *testing.T) {
	saved := generous(t).save()
	for done := range planRestore(found(t, "new", "h1").Ledger, saved, nil).commands {
		c := found(t, "new", "h1")
		c.do(planRestore(c.Ledger, saved, nil).commands[:done]...)
		c.restore(saved)
		c.want(allUsers, allRights)
	}
}

func TestHostsGetTheirLabelsAndDrainsByName(t *testing.T) {
	old := found(t, "old", "h1", "h2", "h3")
	old.do(ledger.Command{LabelNode: &ledger.LabelNode{Node: "oldh1", Labels: map[string]string{"zone": "a"}}},
		ledger.Command{LabelNode: &ledger.LabelNode{Node: "oldh2", Labels: map[string]string{"zone": "b"}}},
		ledger.Command{Drain: &ledger.Drain{Node: "oldh2", By: "ann"}}, ledger.Command{Drain: &ledger.Drain{Node: "oldh3", By: "ann" + ledger.LeaveSuffix}})
	c := found(t, "new", "h1", "h3", "h4")
	c.do(ledger.Command{LabelNode: &ledger.LabelNode{Node: "newh1", Labels: map[string]string{"rack": "7"}}},
		ledger.Command{AddToken: &ledger.Token{Hash: "t", Uses: 1, Expires: time.Unix(2e9, 0)}})
	c.wantWords(c.restore(old.save()), "have not joined: h2;")
	c.Ledger = c.save()
	c.join("new", "h2")
	var got []string
	for _, n := range c.Nodes() {
		got = append(got, fmt.Sprint(n.Node, n.Labels, n.Drained))
	}
	if want := "newh1map[rack:7 zone:a] newh2map[zone:b]ann newh3map[] newh4map[]"; strings.Join(got, " ") != want || !c.HasToken("t") {
		t.Errorf("the hosts are %v, want %s", got, want)
	}
}

func TestDrainedGPUsAndReasonsReturnAlsoToHostsThatJoinLater(t *testing.T) {
	old := found(t, "old", "h1", "h2")
	for _, node := range []string{"oldh1", "oldh2"} {
		old.do(ledger.Command{Drain: &ledger.Drain{Node: node, By: "ann", Reason: new("fans")}},
			ledger.Command{DrainGPUs: &ledger.DrainGPUs{Node: node, GPUs: []ledger.DrainedGPU{{UUID: "GPU-a", By: "ann", Reason: "hot"}}}})
	}

	c := found(t, "new", "h1")
	c.wantWords(c.restore(old.save()), "these GPUs are drained, as in the snapshot: GPU-a of h1")
	c.Ledger = c.save()
	c.join("new", "h2")
	for _, n := range c.Nodes() {
		if n.DrainReason != "fans" || n.DrainedGPU("GPU-a").Unavailability().String() != "drained by ann (hot)" {
			t.Errorf("%s has the reason %q, and the GPUs %v", n.Name, n.DrainReason, n.DrainedGPUs)
		}
	}
}

func TestTheMostUsersFitIntoCommands(t *testing.T) {
	old := found(t, "old", "h1")
	for i := range 1 << 14 {
		old.do(addUser(fmt.Sprint("a-user-with-a-long-name-", i), ledger.Member))
	}
	c := found(t, "new", "h1")
	if c.restore(old.save()); len(c.Users()) != 1<<14 {
		t.Errorf("it has %d users", len(c.Users()))
	}
}

// Comparing each right with each other one would take minutes here.
func TestManyRightsAreComparedAtOnce(t *testing.T) {
	var saved, now []string
	for i := range 100_000 {
		saved, now = append(saved, fmt.Sprint("/data/", i)), append(now, fmt.Sprint("/data/", i, "/public"))
	}
	if kept, left := withoutTaken(saved, saved, now, coveringRoots); !slices.Equal(kept, now) || !slices.Equal(left, saved) {
		t.Errorf("%d rights are kept and %d left out, want all the narrow ones kept and all the wide ones left out", len(kept), len(left))
	}
}

func TestARestoreOpensNoRelays(t *testing.T) {
	narrow, wide := []string{"10.1.0.0/16"}, []string{"10.0.0.0/8"}
	for _, x := range []struct{ saved, now, want []string }{{nil, narrow, narrow}, {wide, []string{}, []string{}}, {narrow, wide, narrow}} {
		c := found(t, "one", "h1")
		c.configure(func(s *settings.Settings) { s.Relays = x.saved })
		saved := c.save()
		c.configure(func(s *settings.Settings) { s.Relays = x.now })
		c.restore(saved)
		if got := c.Settings().Relays; got == nil || !slices.Equal(got, x.want) {
			t.Errorf("%+v: %#v", x, got)
		}
	}
}

func TestARestoreKeepsNetworksEncrypted(t *testing.T) {
	c := found(t, "one", "h1")
	c.configure(func(s *settings.Settings) { s.NetworkPlain, s.NetworkPort = true, 4000 })
	saved := c.save()
	c.configure(func(s *settings.Settings) { s.NetworkPlain, s.NetworkPort = false, 0 })
	c.restore(saved)
	if s := c.Settings(); s.NetworkPlain || s.NetworkPort != 4000 {
		t.Errorf("plain: %t, port %d", s.NetworkPlain, s.NetworkPort)
	}
}

func TestARestoreDoesNotMakeAVolumeACacheAgain(t *testing.T) {
	c := generous(t)
	c.configure(func(s *settings.Settings) { s.Caches = []string{"models"} })
	saved := c.save()
	c.configure(func(s *settings.Settings) { s.Caches = []string{} })

	c.wantWords(c.restore(saved), "the additional volumes in caches")
	if c.IsDisposable("models") {
		t.Error("a prune would remove the volume")
	}
}
