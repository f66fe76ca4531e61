package agent

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"ddocker/protocol"
)

// namesakes plays random commands on volumes that are all called data. Each volume has a file with a marker of its own. The
// judge reads only lists and disks, and never the ledger.
type namesakes struct {
	*saved
	rng      *rand.Rand
	machines []*member
	owners   map[string][]string // by marker: all that the volume has had, the present one last
	comeBack func()              // nil while far is in the cluster
}

// listedVolume is a row of a list. Its marker is empty if its host is away.
type listedVolume struct {
	Name, Mountpoint string
	Ddocker          protocol.ObjectFacts
	marker           string
}

const administrator = "root"

// DDOCKER_NAME_SEEDS plays that many seeds.
func TestNoCommandReadsOrDeletesAnotherVolumeThanItReports(t *testing.T) {
	t.Parallel()
	seeds, _ := strconv.Atoi(os.Getenv("DDOCKER_NAME_SEEDS"))
	for seed := range uint64(cmp.Or(seeds, 4)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inWorld(t, 3, func(t *testing.T, w *world) {
				w.admitUsers("kim", "bob")
				w.desks[administrator] = w.desk
				w.found()
				n := &namesakes{saved: &saved{world: w, entry: w.hosts[0], far: w.hosts[2]}, machines: slices.Clone(w.hosts)}
				n.rng, n.owners = rand.New(rand.NewPCG(seed, 0)), map[string][]string{}
				for _, user := range []string{"kim", "bob"} {
					n.use(user, "data")
				}
				for range 60 {
					n.step()
				}
			})
		})
	}
}

func (n *namesakes) step() {
	user, member := oneOf(n.rng, "kim", "bob", administrator), oneOf(n.rng, "kim", "bob")
	listed, before := n.list(user), n.readMarkers()
	name := oneOf(n.rng, "data", oneOf(n.rng, append(slices.Sorted(maps.Keys(listed)), "data")...))
	command := oneOf(n.rng, "use", "use", "use", "use", "restore", "restore", "restore", "host", "host", "rm", "rm", "chown", "chown", oneOf(n.rng, "purge", "prune"))
	n.t.Log(user, command, name, member, "among", listed)
	var reported []string
	switch command {
	case "use":
		n.use(user, name)
	case "restore":
		n.restore(user, name)
	case "host":
		n.changeHost()
	case "rm":
		if n.request(user, http.MethodDelete, "/volumes/"+name, nil) == nil {
			reported = []string{name}
		}
	case "chown":
		n.chown(user, name, member, listed[name].marker)
	case "purge":
		user, listed = member, n.list(administrator)
		reported, _ = n.purge(member)
	case "prune":
		var answer struct{ VolumesDeleted []string }
		_ = n.request(user, http.MethodPost, "/volumes/prune"+pruneQuery(user, filters.Arg("all", "true")), &answer) // after an error nothing may be gone
		reported = answer.VolumesDeleted
	}
	time.Sleep(2 * time.Second)
	after := n.readMarkers()
	for _, name := range reported {
		marker := listed[name].marker
		if isGivenUp := command == "rm" && listed[name].Name != "" && marker == ""; isGivenUp {
			continue
		}
		wasDeleted := before[marker] && !after[marker]
		if !wasDeleted || user != administrator && n.ownerOf(marker) != user {
			n.t.Fatalf("%s has reported %s, which was %v", command, name, listed[name])
		}
		delete(before, marker)
	}
	for marker := range before {
		if !after[marker] {
			n.t.Fatalf("%s has deleted volume %s of %s, and reported %v", command, marker, n.ownerOf(marker), reported)
		}
	}
}

func (n *namesakes) request(user, method, path string, into any) error {
	err := n.entry.send(n.soon(), user, method, path, nil, into)
	if err != nil {
		n.t.Log("   ", strings.TrimSpace(err.Error()))
	}
	return err
}

func (n *namesakes) ownerOf(marker string) string { return n.owners[marker][len(n.owners[marker])-1] }

func readMarker(dir string) string {
	text, _ := os.ReadFile(dir + "/marker") // a new volume has none
	return string(text)
}

// readMarkers returns the markers on all disks, also on those that are away.
func (n *namesakes) readMarkers() map[string]bool {
	found := map[string]bool{}
	for _, h := range n.machines {
		for _, dir := range h.twin.VolumeDirs() {
			found[readMarker(dir)] = true
		}
	}
	delete(found, "")
	return found
}

func (v listedVolume) String() string { return v.marker + "/" + v.Ddocker.Owner + "/" + v.Ddocker.Node }

func (n *namesakes) dirOf(v listedVolume) string {
	return n.named(v.Ddocker.Node).twin.VolumeDirs()[path.Base(path.Dir(v.Mountpoint))]
}

// list returns the volumes that a user may change, by name.
func (n *namesakes) list(user string) map[string]listedVolume {
	var answer struct{ Volumes []listedVolume }
	n.must(n.request(user, http.MethodGet, "/volumes", &answer))
	listed := map[string]listedVolume{}
	for _, v := range answer.Volumes {
		if v.Mountpoint != "" {
			v.marker = readMarker(n.dirOf(v))
		}
		if v.marker != "" && n.ownerOf(v.marker) != v.Ddocker.Owner {
			n.t.Fatalf("volume %s of %s is listed as %s: %v", v.marker, n.ownerOf(v.marker), v.Name, v)
		}
		if user != administrator && user != v.Ddocker.Owner {
			continue
		}
		if other, isTaken := listed[v.Name]; isTaken {
			n.t.Fatalf("%s has two volumes called %s: %v and %v", user, v.Name, other, v)
		}
		listed[v.Name] = v
	}
	return listed
}

// mark gives a new or restored volume its marker and a backup.
func (n *namesakes) mark(dir, owner, user, name string) {
	marker := strconv.Itoa(len(n.owners) + 1)
	n.owners[marker] = []string{owner}
	n.must(os.WriteFile(dir+"/marker", []byte(marker), 0o600))
	n.request(user, http.MethodPost, protocol.FillPath(protocol.PathVolumeBackup, name)+"?every=24h&now=1", nil)
}

// use mounts a volume, which must be the listed one, or new.
func (n *namesakes) use(user, name string) {
	listed, exists := n.list(user)[name]
	config := &container.Config{Image: busybox}
	if !exists && n.comeBack == nil {
		config.Labels = map[string]string{protocol.LabelNode: n.far.name}
	}
	made, err := n.entry.dockerOf(user).ContainerCreate(n.soon(), config, &container.HostConfig{Binds: []string{name + ":/data"}}, nil, nil, "reader")
	if err != nil && listed.marker == "" {
		n.t.Log("   ", err)
		return
	}
	n.must(err)
	at := slices.IndexFunc(n.hosts, func(h *member) bool { return h.inside().ID.NodeID() == n.entry.placement("reader").Node })
	dir := path.Dir(n.paths(n.hosts[at], made.ID)[1])
	if got := readMarker(dir); got != listed.marker || exists && got == "" {
		n.t.Fatalf("%s reads volume %q as %s, which is listed as %v", user, got, name, listed)
	}
	if !exists {
		n.mark(dir, user, user, name)
	}
	n.remove(user, made.ID)
	if now := n.list(user)[name]; now.marker != readMarker(dir) {
		n.t.Fatalf("%s has used volume %s as %s, which is now listed as %v", user, readMarker(dir), name, now)
	}
}

// restore checks that the offered name leads its owner to a backup of one of the owner's volumes.
func (n *namesakes) restore(user, name string) {
	var offer protocol.RestoreOffer
	route, before := protocol.FillPath(protocol.PathVolumeRestore, name), n.list(administrator)
	if n.request(user, http.MethodGet, route, &offer) != nil || n.request(user, http.MethodPost, fmt.Sprint(route, "?copy=", offer.Copy), nil) != nil {
		return
	}
	var answer struct{ Volumes []listedVolume }
	n.must(n.request(administrator, http.MethodGet, "/volumes", &answer))
	at := slices.IndexFunc(answer.Volumes, func(v listedVolume) bool {
		return v.Mountpoint != "" && !slices.ContainsFunc(slices.Collect(maps.Values(before)), func(old listedVolume) bool { return old.Mountpoint == v.Mountpoint })
	})
	restored := answer.Volumes[at]
	dir, owner := n.dirOf(restored), restored.Ddocker.Owner
	if !slices.Contains(n.owners[readMarker(dir)], owner) || user != administrator && user != owner {
		n.t.Fatalf("%s has restored volume %q for %s", user, readMarker(dir), owner)
	}
	n.mark(dir, owner, administrator, restored.Name)
	if named := n.list(owner)[offer.Name]; named.marker != readMarker(dir) {
		n.t.Fatalf("volume %s was restored as %s, which %s finds as %v", readMarker(dir), offer.Name, owner, named)
	}
}

// chown names the volume as the user does.
func (n *namesakes) chown(user, name, to, marker string) {
	route := protocol.PathChown + "?kind=volume&rename=1&to=" + to + "&names=" + name
	if user != administrator {
		route += "&from=" + user
	}
	if marker != "" && n.request(administrator, http.MethodPost, route, nil) == nil {
		n.owners[marker] = append(n.owners[marker], to)
	}
}

// changeHost cuts far off, lets it leave the cluster, or brings it back.
func (n *namesakes) changeHost() {
	switch {
	case n.comeBack != nil:
		n.comeBack()
		n.comeBack = nil
		n.whole()
		time.Sleep(2 * sweptWithin)
	case n.rng.IntN(3) > 0:
		n.split(n.far)
		n.comeBack = n.net.Heal
		time.Sleep(20 * time.Second)
	default:
		n.t.Log("    it leaves")
		n.far.mustPost("/ddocker/leave?force=1")
		n.must(n.awaitEnd(n.far))
		n.whole()
		n.comeBack = func() { n.rejoin(n.far, n.entry, n.entry.token()) }
	}
}
