package snapshots

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// oldSnapshot is of version 8. It has no storage of its host, and ann's container job waits in the queue.
const oldSnapshot = `{"v":8,"index":90,"settings":{"StartPort":25000},"nodes":1,"placements":3,"memos":0,"images":1,"objects":2}
{"register":{"node":"oldh1","name":"h1"},"observed":{"node":"oldh1","holdings":[{"id":"sha256:1"}]}}
{"id":"p1","node":"oldh1","name":"job","container":"c1","owner":"ann","last":{},"turn":{}}
{"id":"p2","node":"oldh1","name":"remade","container":"c2","owner":"ann"}
{"id":"p3","node":"oldh1","name":"removed","container":"c3","owner":"ann"}
{"name":"app:1","id":"sha256:1","owner":"ann"}
{"kind":"volume","name":"data","owner":"ann","home":"oldh1","on":[{"node":"oldh1","id":"data"}]}
{"kind":"volume","name":"removed","owner":"ann","home":"oldh1","on":[{"node":"oldh1","id":"removed"}]}
`

func engineWith(volumes string, containers ...container.Summary) map[string]*stock {
	s := &stock{containers: containers, objects: map[ledger.Kind]map[string]string{ledger.Volume: {}}, labelled: map[string]bool{"c9": true}}
	for name := range strings.FieldsSeq(volumes) {
		s.objects[ledger.Volume][name] = name
	}
	return map[string]*stock{"h1": s}
}

func box(id, name, placement, owner, state string, volumes ...string) container.Summary {
	c := container.Summary{ID: id, Names: []string{"/" + name}, State: state, Labels: map[string]string{engine.LabelPlacement: placement, protocol.LabelOwner: owner}}
	for _, v := range volumes {
		c.Mounts = append(c.Mounts, container.MountPoint{Name: v})
	}
	return c
}

// remembered describes the records that hosts may adopt. A name in brackets is neither listed nor reserved.
func (c cluster) remembered() string {
	var list []string
	add := func(quiet bool, words ...any) {
		text := strings.TrimSpace(fmt.Sprintln(words...))
		if quiet {
			text = "[" + text + "]"
		}
		list = append(list, text)
	}
	for _, p := range c.RememberedPlacements() {
		add(p.Quiet, p.Placement.Name, p.Placement.Container, p.Placement.State())
	}
	for _, o := range c.LostObjects() {
		add(o.Quiet, o.Object.Name, o.Object.Owner)
	}
	for _, i := range c.LostImages() {
		add(false, i.Name, i.Owner)
	}
	for id, owner := range c.UnmanagedOwners() {
		add(false, id, owner)
	}
	return strings.Join(list, ", ")
}

func TestThingsAreRememberedAsTheirEnginesHaveThem(t *testing.T) {
	for _, c := range []struct {
		name, cluster string
		stocks        map[string]*stock
		want, warning string
	}{
		{"the job still waits", "new", engineWith("data", box("c1", "job", "p1", "ann", "created")),
			"[job c1 waiting], data ann, app:1 ann", ""},
		{"the job has run, and a container was made anew", "new", engineWith("data", box("c1", "job", "p1", "ann", "exited"), box("c4", "remade", "p2", "ann", "exited")),
			"[job c1 resting], [remade c4 holding], data ann, app:1 ann", ""},
		{"things were made since", "new", engineWith("data own shared", box("c9", "later", "p9", "bob", "exited", "own", "shared"), box("c8", "of-an-image", "p2", "ann", "exited", "shared")),
			"[job c1 resting], [remade c2 holding], [removed c3 holding], data ann, own bob, app:1 ann, c9 bob", "container of-an-image, volume shared on h1"},
		{"the engine runs without its disk", "new", engineWith(""),
			"[job c1 resting], [remade c2 holding], [removed c3 holding], data ann, removed ann, app:1 ann", "volumes are missing on their hosts"},
		{"the host does not answer", "new", nil,
			"job c1 resting, remade c2 holding, removed c3 holding, data ann, removed ann, app:1 ann", "do not answer: h1"},
		{"the same cluster has forgotten things", "old", engineWith("data", box("c2", "remade", "p2", "ann", "exited"), box("c9", "later", "p9", "bob", "exited")),
			"[remade c2 holding], [data ann]", ""},
		{"a host of the same cluster does not answer", "old", nil, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			now := found(t, c.cluster, "h1")
			for range 2 {
				saved, _, err := readRaised(strings.NewReader(oldSnapshot))
				if err != nil {
					t.Fatal(err)
				}
				p := planRestore(now.Ledger, saved, c.stocks)
				if !p.past() {
					now.wantWords(strings.Join(p.Warnings, "\n"), c.warning)
				}
				now.do(append(p.commands, ledger.Command{Inherit: &ledger.Inherit{Things: p.things}})...)
				now.do(p.closing()...)
				if got := (cluster{t, now.save()}).remembered(); got != c.want {
					t.Errorf("got  %s\nwant %s", got, c.want)
				}
			}
		})
	}
}

func TestARepeatedRestoreReservesTheNamesThatTheFirstDidNotReach(t *testing.T) {
	saved, _, err := readRaised(strings.NewReader(oldSnapshot))
	if err != nil {
		t.Fatal(err)
	}
	now := found(t, "new", "h1")
	now.do(planRestore(now.save(), saved, engineWith("")).commands...)
	p := planRestore(now.save(), saved, engineWith(""))
	now.do(append(p.commands, ledger.Command{Inherit: &ledger.Inherit{Things: p.things}})...)
	if now.VolumeMissing("data", "ann") == nil {
		t.Errorf("ann would get an empty volume; remembered are: %s", now.remembered())
	}
	now.do(p.closing()...)
	if again := planRestore(now.save(), saved, engineWith("")).things; len(again.Objects) > 0 {
		t.Errorf("after a complete restore, what the engine lacks counts as lost: %v", again.Objects)
	}
}

func TestTheReportPromisesOnlyTheOwnersThatAreRemembered(t *testing.T) {
	now := found(t, "new", "h1")
	p := &plan{}
	for i := range 4098 {
		id := fmt.Sprint("job", i)
		p.things.Containers = append(p.things.Containers, ledger.LostEntry{Placement: ledger.Placement{ID: id, Name: id, Container: id}, Host: "h2"})
	}
	for _, part := range batches(p.things.Containers) {
		now.do(ledger.Command{Inherit: &ledger.Inherit{Things: ledger.Things{Containers: part}}})
	}
	p.reportThings(now.Ledger)
	now.wantWords(fmt.Sprint(p.Restore), "Owners later 4096 containers", "has left out these: job0, job1;")
}

func TestARestoreKeepsRemovalsAndNamesAdoptions(t *testing.T) {
	const rights = `"v":32,"removedUsers":["ann"],"given":{"c7":"bob"},"adoptions":{"c7":{"paths":{"/a":"/b"}}}`
	saved, _, err := readRaised(strings.NewReader(strings.Replace(oldSnapshot, `"v":8`, rights, 1)))
	if err != nil {
		t.Fatal(err)
	}

	now := found(t, "new", "h1")
	p := planRestore(now.save(), saved, nil)
	now.do(append(p.commands, ledger.Command{Inherit: &ledger.Inherit{Things: p.things}})...)
	now.do(p.closing()...)
	now.wantWords(strings.Join(p.Warnings, "\n"), "wherever their links lead now: c7")
	if !now.IsRemoved("ann") {
		t.Error("ann's containers may start again")
	}
}
