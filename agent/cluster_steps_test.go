package agent

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/internal/crash"
)

// way is an operation during which machines die at every step. It goes through one machine and
// concerns another one, or the same.
type way struct {
	machines int
	// commands is the number of commands that the operation adds to the log.
	commands int
	// begin prepares the cluster before the first crash. It may be nil.
	begin func(m *matrix)
	// ready prepares one passage, before steps are counted. It may be nil.
	ready func(m *matrix, p passage)
	// walk carries out the operation once, like a client, and returns the client's error.
	walk func(m *matrix, p passage) error
	// apart has the steps that are only reached if the entry node is not the holder.
	apart []crash.Step
}

// passage is one run of an operation.
type passage struct {
	step  crash.Step
	nth   int
	name  string  // of the container or image
	by    *member // the entry node
	on    *member // the holder or receiver
	again bool    // the client has tried before
}

// matrix is a world in which one machine after another dies at a step.
type matrix struct {
	*world
	way
	made   map[string]string // acknowledged containers
	images map[string]string // acknowledged images
	gone   map[string]string // names of containers whose removal was acknowledged, by ID
	doomed string            // ID of the container to remove
	blocks map[string]string // by machine: the container with the port that others wait for
	undone []passage         // those that returned an error to the client
	run    map[string]string // when each bystander was started, by name
}

// ways returns the operations on containers and images. The keys are the first words of their
// steps.
func ways() map[string]way {
	return map[string]way{
		"create":  {machines: 3, commands: 2, ready: (*matrix).readyCreate, walk: (*matrix).create, apart: []crash.Step{crash.CreateUnreached, crash.CreateUnreserved}},
		"rm":      {machines: 3, commands: 1, ready: (*matrix).readyRemove, walk: (*matrix).remove},
		"rest":    {machines: 3, commands: 1, ready: (*matrix).readyRest, walk: (*matrix).rest},
		"wake":    {machines: 3, commands: 1, ready: (*matrix).readyWake, walk: (*matrix).startAgain},
		"remake":  {machines: 3, commands: 2, ready: (*matrix).readyRecreate, walk: (*matrix).startAgain},
		"turn":    {machines: 3, commands: 3, ready: (*matrix).readyDispatch, walk: (*matrix).awaitDispatch},
		"preempt": {machines: 3, commands: 5, ready: (*matrix).readyPreempt, walk: (*matrix).preempt},
		"commit":  {machines: 3, commands: 2, begin: (*matrix).beginCommit, walk: (*matrix).commit},
		"image":   {machines: 3, commands: 2, begin: (*matrix).beginCommit, ready: (*matrix).readyImage, walk: (*matrix).createFrom},
	}
}

// steps returns the steps of an operation, with those of any command.
func steps(way string) (own []crash.Step) {
	for _, s := range crash.Steps() {
		if first, _, _ := strings.Cut(string(s), "."); first == way || first == "log" {
			own = append(own, s)
		}
	}
	return own
}

func TestWhateverDiesAtWhicheverStepNothingIsLostAndNothingLeft(t *testing.T) {
	t.Parallel()
	for name, of := range ways() {
		t.Run(name, func(t *testing.T) {
			inWorld(t, of.machines, func(t *testing.T, w *world) {
				for _, h := range w.hosts {
					h.plug(gpuUUIDs(h, 24)...)
				}
				m := newMatrix(w, false)
				m.way = of
				if of.begin != nil {
					of.begin(m)
				}
				for i, step := range steps(name) {
					times := 1
					if strings.HasPrefix(string(step), "log.") {
						times = of.commands
					}
					for nth := range times {
						on := m.hosts[(i+nth+1)%3]
						m.die(passage{step: step, nth: nth + 1, by: m.hosts[(i+nth)%3], on: on})
						if !slices.Contains(of.apart, step) {
							m.die(passage{step: step, nth: nth + 1, by: on, on: on})
						}
					}
				}
				m.end()
			})
		})
	}
}

func gpuUUIDs(h *member, n int) (uuids []string) {
	for i := range n {
		uuids = append(uuids, fmt.Sprintf("GPU-%s-%d", h.name, i))
	}
	return uuids
}

func newMatrix(w *world, outside bool) *matrix {
	m := &matrix{world: w, made: map[string]string{}, images: map[string]string{}, gone: map[string]string{}, run: map[string]string{}, blocks: map[string]string{}}
	w.found()
	m.bystanders(outside)
	return m
}

// bystanders starts containers that no operation touches, inside or outside the cluster.
func (m *matrix) bystanders(outside bool) {
	for _, h := range m.hosts {
		name := "bystander-" + h.name
		if outside {
			h.unmanaged(name, "", "")
		} else {
			m.made[name] = m.hosts[0].mustRun(wanted{name: name, on: h.name, ports: 1})
		}
		m.run[name] = m.since(h, name)
	}
}

// since returns when the container was started, or "" if it does not run.
func (m *matrix) since(h *member, name string) string {
	c, err := h.engine().ContainerInspect(m.soon(), name)
	if err != nil || !c.State.Running {
		return ""
	}
	return c.State.StartedAt
}

// patience is how long a step may take to be reached. away is how long a machine that died is off.
const (
	patience = 30 * time.Second
	away     = 1500 * time.Millisecond
)

// die lets one machine die in one passage, and starts it again.
func (m *matrix) die(p passage) {
	p.name = fmt.Sprintf("%s-%d-by-%s-on-%s", strings.ReplaceAll(string(p.step), ".", "-"), p.nth, p.by.name, p.on.name)
	if m.ready != nil {
		m.ready(m, p)
	}
	dead := m.crashAt(p.step, p.nth, m.hosts...)
	told := make(chan error, 1)
	reaches := func() bool {
		go func() { told <- m.walk(m, p) }()
		select {
		case h := <-dead:
			time.Sleep(away)
			h.start()
			return true
		case <-time.After(patience):
			return false
		}
	}
	reached := reaches()
	err := <-told
	if !reached && err != nil { // late gossip about the previous death can make a live host count as dead for a moment
		reached = reaches()
		err = <-told
	}
	if !reached {
		m.t.Errorf("no machine reaches step %s by %s on %s, time no. %d; the client got: %v", p.step, p.by.name, p.on.name, p.nth, err)
	}
	for _, h := range m.hosts {
		h.arm(nil)
		if !h.isUp() {
			h.start() // the passage needed it to be down
		}
	}
	m.whole()
	if err == nil {
		return
	}
	m.logs.note("%s: %v", p.name, err)
	p.again = true
	if err := m.walk(m, p); err != nil {
		m.logs.note("%s tried again: %v", p.name, err)
		m.undone = append(m.undone, p)
	}
}

// end repeats the operations that failed until they succeed, and then judges the cluster.
func (m *matrix) end() {
	time.Sleep(150 * time.Second)
	for _, p := range m.undone {
		if err := m.walk(m, p); err != nil {
			m.t.Errorf("%s is never done: %v", p.name, err)
		}
	}
	time.Sleep(90 * time.Second)
	m.whole()
	m.judge(m.made)
	m.judgeImages(m.images, nil)
	m.judgeRest()
}

// judgeRest reports what the other judges do not check: removed containers that still exist,
// bystanders that were stopped or restarted, and leftovers on the disks.
func (m *matrix) judgeRest() {
	for id, name := range m.gone {
		for _, h := range m.hosts {
			if _, err := h.engine().ContainerInspect(m.soon(), id); err == nil {
				m.t.Errorf("%s was removed, and is on %s", name, h.name)
			}
		}
	}
	for _, h := range m.hosts {
		name := "bystander-" + h.name
		if now := m.since(h, name); now != m.run[name] {
			m.t.Errorf("%s was started at %q, and now at %q", name, m.run[name], now)
		}
		for _, left := range remains(h.data) {
			m.t.Errorf("a leftover on the disk of %s: %s", h.name, left)
		}
	}
}

// remains returns the unfinished files in a data directory.
func remains(dir string) (left []string) {
	filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		base := filepath.Base(path)
		switch text, _ := os.ReadFile(path); {
		case err != nil || d.IsDir():
		case strings.HasSuffix(base, ".new"), strings.HasPrefix(base, "."), halfWritten.MatchString(base):
			left = append(left, path)
		case filepath.Base(filepath.Dir(path)) == dirImages && strings.Contains(string(text), `"loading":true`):
			left = append(left, path+": "+string(text))
		}
		return nil
	})
	return left
}

func TestAStartRemovesTheFilesThatACrashHasLeftUnfinished(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.kill()
		for _, name := range []string{".peers.json-", "tls/.key.pem-"} {
			w.must(nil, os.WriteFile(filepath.Join(h.data, name+rand.Text()), nil, 0o600))
		}
		foreign := filepath.Join(h.data, ".notes-2027")
		w.must(nil, os.WriteFile(foreign, nil, 0o600))

		h.start()
		time.Sleep(time.Second)
		if left := remains(h.data); !slices.Equal(left, []string{foreign}) {
			t.Errorf("the data directory has %v, want only %s", left, foreign)
		}
	})
}

// halfWritten matches the names of temporary files.
var halfWritten = regexp.MustCompile(`\.[0-9]{6,}$`)
