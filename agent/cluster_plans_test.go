package agent

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/protocol"
)

// colleagues are two users and an administrator who create things with marker files, and then remove them or change rights at random.
// As with [namesakes], the judge never reads the ledger. All containers and volumes are on far, and their backups on entry.
type colleagues struct {
	*saved
	rng      *rand.Rand
	things   []*markedThing    // by their numbers, also the removed ones
	routes   map[string]bool   // those that may lead to files
	versions map[string]marker // by the route of NAME@VERSION
	last     accessSurvey
	occurred *sync.Map // the keys are as in requiredOutcomes

	prunesAll bool // the administrator asks for the things of all users
}

func allColleagues() []string { return []string{administrator, "kim", "bob"} }

// requiredOutcomes keep the test from passing with commands that do nothing.
func requiredOutcomes() []string {
	return []string{
		"refused plan", "notice",
		"user rm: cannot-start container", "user rm --to: readable volume backup",
		"user rm --purge: removed dataset", "user rm --purge: removed volume backup", "user rm --purge: kept volume",
		"user role: readable backup", "user role: unreadable dataset", "user role: cannot-start container",
		"chown: readable volume", "chown: readable dataset", "chown: unreadable backup", "chown: cannot-start container",
		"backup off: removed backup", "backup off: removed volume backup",
		"rm: kept backup", "rm: kept volume backup", "prune: removed container", "prune: removed volume",
	}
}

// DDOCKER_PLAN_SEEDS plays that many seeds.
func TestWhatUsersCanReadChangesExactlyAsPlanned(t *testing.T) {
	t.Parallel()
	const usualSeeds = 4
	seeds, _ := strconv.Atoi(os.Getenv("DDOCKER_PLAN_SEEDS"))

	var occurred sync.Map
	var finished atomic.Int32
	t.Cleanup(func() {
		for _, outcome := range requiredOutcomes() {
			if _, found := occurred.Load(outcome); !found && finished.Load() >= usualSeeds { // -run may choose a single seed
				t.Errorf("no seed has led to %q", outcome)
			}
		}
	})

	for seed := range uint64(cmp.Or(seeds, usualSeeds)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withColleagues(t, seed, &occurred, func(c *colleagues) {
				c.play(seed)
				finished.Add(1)
			})
		})
	}
}

// Few seeds reach these cases.
func TestThePlansForALeavingAdministratorAreComplete(t *testing.T) {
	withColleagues(t, 0, new(sync.Map), func(c *colleagues) {
		c.promote("kim")
		c.replenish()
		c.last = c.takeSurvey()
		c.runAndJudge(c.newUserRemoval("user rm --to", "kim", url.Values{"to": {"bob"}, "rename": {"true"}}))
		c.runAndJudge(c.newPurge("bob", true))
	})
}

func TestThePlanOfAChownSaysWhoGetsAPrivateImage(t *testing.T) {
	var occurred sync.Map
	withColleagues(t, 0, &occurred, func(c *colleagues) {
		image := c.createThing("kim", protocol.ItemImage, nil)
		c.last = c.takeSurvey()
		query := url.Values{"to": {"bob"}, "kind": {string(protocol.ItemImage)}, "names": {image.name}}
		c.runAndJudge(c.newCommand(administrator, "chown", http.MethodPost, protocol.PathChown+"?"+query.Encode()))
	})

	if _, found := occurred.Load("chown: readable image"); !found {
		t.Error("the chown has made no image readable")
	}
}

func TestThePlanOfADatasetsRemovalCountsAHiddenContainer(t *testing.T) {
	withColleagues(t, 0, new(sync.Map), func(c *colleagues) {
		c.must(c.entry.configure(c.soon(), `{"visibility": "own"}`))
		scans := c.createThing("kim", protocol.ItemDataset, nil)
		c.must(c.request("kim", http.MethodPost, protocol.FillPath(protocol.PathDatasetSharing, scans.name), nil))
		reader := c.createThing("bob", protocol.ItemContainer, []*markedThing{scans, scans}) // it uses half of the list
		c.last = c.takeSurvey()
		c.must(c.last.starts[reader])

		c.runAndJudge(c.newCommand("kim", "dataset rm", http.MethodDelete, protocol.FillPath(protocol.PathDataset, scans.name)))
		c.wantError(c.last.starts[reader], scans.name)

		// The survey fails if the new version gets the old number.
		c.createThing("bob", protocol.ItemDataset, nil)
		c.takeSurvey()
	})
}

func withColleagues(t *testing.T, seed uint64, occurred *sync.Map, test func(c *colleagues)) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.admitUsers("kim", "bob")
		w.desks[administrator] = w.desk
		w.found()

		test(&colleagues{
			saved: &saved{world: w, entry: w.hosts[0], far: w.hosts[1]}, rng: rand.New(rand.NewPCG(seed, 0)),
			routes: map[string]bool{}, versions: map[string]marker{}, occurred: occurred,
		})
	})
}

func (c *colleagues) promote(user string) {
	c.must(c.request(administrator, http.MethodPost, protocol.FillPath(protocol.PathUserRole, user)+"?role=admin", nil))
}

// play runs half of the commands in a random order. The neighbouring seed runs the other half.
func (c *colleagues) play(seed uint64) {
	const commandsPerRound = 4

	if seed%3 != 1 { // so that there are rights to withdraw
		c.promote("kim")
	}

	deck := c.listCommands()
	order := rand.New(rand.NewPCG(seed/2, 1)).Perm(len(deck))
	halves := slices.Collect(slices.Chunk(order, (len(deck)+1)/2))
	for i, at := range halves[seed%2] {
		if i%commandsPerRound == 0 {
			c.replenish()
			c.last = c.takeSurvey()
		}
		c.runAndJudge(deck[at]())
	}

	c.t.Log("only plans")
	time.Sleep(time.Second) // the last survey's stops have left notices
	asked := time.Now()
	for _, draw := range deck {
		_, _ = draw().plan()
	}
	time.Sleep(sweptWithin) // this also shows what the earlier commands delete late
	for _, user := range allColleagues() {
		if news := c.listNews(user, asked); len(news) > 0 {
			c.t.Errorf("plans alone have told %s: %q", user, news)
		}
	}
	c.judgePlan(plannedCommand{}, protocol.Plan{}, asked)
}

func (c *colleagues) runAndJudge(command plannedCommand) {
	c.t.Log(command.user, command.name, command.text)
	if command.cutsFarOff {
		c.split(c.far)
		time.Sleep(sweptWithin)
	}

	began := time.Now()
	plan, refusal := command.plan()
	for _, e := range plan.Effects {
		c.t.Logf("    %s: %s %s (%.24s) of %s %s %s", e.Change, e.Kind, e.Name, e.ID, e.Owner, e.User, e.Detail)
	}
	err := command.run()
	keepsSome := len(plan.Select(func(e protocol.Effect) bool { return e.Change == protocol.ChangeKept }).Effects) > 0

	switch {
	case refusal != nil && err == nil:
		c.t.Fatalf("the command has succeeded, but its plan was refused: %v", refusal)
	case refusal != nil:
		c.t.Log("   ", refusal)
		c.occurred.Store("refused plan", true)
	case err == nil, command.failsIfKeeping && keepsSome:
	case command.failsIfInUse:
		c.t.Log("   ", err)
		plan = protocol.Plan{}
	default:
		c.t.Fatalf("the command has a plan, but has failed: %v", err)
	}

	if command.cutsFarOff {
		c.net.Heal()
		c.whole()
		time.Sleep(sweptWithin)
	}
	time.Sleep(2 * time.Second)
	c.judgePlan(command, plan, began)
}

func (c *colleagues) request(user, method, path string, into any) error {
	return c.entry.send(c.soon(), user, method, path, nil, into)
}

func (c *colleagues) postJSON(user, path string, body, into any) error {
	return c.entry.send(c.soon(), user, http.MethodPost, path, bytes.NewReader(must(json.Marshal(body))), into)
}
