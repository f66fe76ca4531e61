package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ddocker/test/judge"
)

const (
	// agreement is how long the nodes may take to agree after everything was repaired.
	agreement = time.Minute
	// grace is how long remains of a crash may be held: an engine may still carry out a create
	// that it has accepted.
	grace = 4 * time.Minute
	// rest is a pause without any requests before resources are measured.
	rest = 12 * time.Second
)

// guard starts one container on each host that clients never touch.
func (s *soak) guard(ctx context.Context) error {
	for _, h := range s.lab.Hosts() {
		name := "guard-" + h.Name()
		var made struct{ ID string }
		err := s.judge.Agent(1).Ask(ctx, http.MethodPost, "/containers/create?name="+name, map[string]any{
			"Image": "busybox", "Cmd": command, "Labels": map[string]string{"ddocker.node": h.Name(), "ddocker.ports": "1"}, "StopSignal": "KILL",
			"HostConfig": map[string]any{"NanoCpus": int64(1e9)},
		}, &made)
		if err == nil {
			err = s.judge.Agent(1).Ask(ctx, http.MethodPost, "/containers/"+made.ID+"/start", nil, nil)
		}
		if err != nil {
			return fmt.Errorf("make %s: %w", name, err)
		}
		s.expected.put(own{name: name, id: made.ID, runs: true})
	}
	have, err := s.judge.Containers(ctx)
	if err == nil {
		s.expected.compare(have) // records their state
	}
	return err
}

// follow follows the log of a guard through a changing agent until ctx ends.
func (s *soak) follow(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		path := fmt.Sprintf("/containers/guard-h%d/logs?stdout=1&tail=1&follow=1", 1+(i+1)%3)
		s.judge.Agent(1+i%3).Drain(ctx, path)
		pause(ctx, time.Second)
	}
}

// quiet judges and measures the cluster while it has no load. repaired is when the last fault was
// repaired. The time in which clients wait for their last answers and drained hosts are activated
// counts towards the time that the nodes take to agree.
func (s *soak) quiet(ctx context.Context, repaired time.Time) {
	limited, cancel := context.WithDeadline(ctx, repaired.Add(agreement))
	s.activate(ctx)
	_, err := s.judge.WaitForAgreement(limited)
	took := time.Since(repaired)
	if cancel(); ctx.Err() != nil {
		return
	}
	if err != nil {
		s.violated("after %v %v", agreement, err)
	}
	s.mu.Lock()
	s.agreed = append(s.agreed, took)
	s.mu.Unlock()
	s.note("quiet: all nodes agree after %v", took.Round(time.Millisecond))
	s.soundness(ctx)
	s.removePrizes(ctx) // they have no owner, so compare must not find them
	have, err := s.judge.Containers(ctx)
	if err != nil {
		s.violated("an engine does not answer in a quiet time: %v", err)
		return
	}
	for _, wrong := range s.expected.compare(have) {
		s.violated("%s", wrong)
	}
	pause(ctx, rest)
	s.measure(ctx, true)
}

// activate activates the hosts that clients have drained.
func (s *soak) activate(ctx context.Context) {
	for _, h := range s.lab.Hosts() {
		for end := time.Now().Add(agreement); ctx.Err() == nil; pause(ctx, time.Second) {
			limited, cancel := context.WithTimeout(ctx, onePatience)
			err := s.judge.Agent(1).Ask(limited, http.MethodPost, "/ddocker/nodes/"+h.Name()+"/activate", nil, nil)
			if cancel(); err == nil {
				break
			}
			if time.Now().After(end) {
				s.violated("%s cannot be activated in a quiet time: %v", h.Name(), err)
				break
			}
		}
	}
}

// soundness checks who holds what. Remains of a crash are allowed for a grace period, but nothing
// may ever be held twice.
func (s *soak) soundness(ctx context.Context) {
	began := time.Now()
	for {
		s.removeGivenUp(ctx)
		wrong, err := s.judge.Violations(ctx)
		if err != nil {
			wrong = append(wrong, err.Error())
		}
		if len(wrong) == 0 || ctx.Err() != nil {
			break
		}
		late := time.Since(began) > grace
		for _, w := range wrong {
			if late || strings.Contains(w, "is held by") {
				s.violated("%s", w)
			}
		}
		if late {
			break
		}
		pause(ctx, 2*time.Second)
	}
	if took := time.Since(began); took > 2*time.Second {
		s.note("quiet: what crashes left was gone after %v", took.Round(time.Second))
	}
}

// removeGivenUp removes the containers that were given up and are back, as their user would. They must be stopped and renamed.
func (s *soak) removeGivenUp(ctx context.Context) {
	have, _ := s.judge.Containers(ctx) // Violations meets the same error
	for id, c := range have {
		name, isGivenUp := s.givenUp.Load(id)
		if !isGivenUp || c.Name != fmt.Sprint(name, "-on-", c.Host) || c.Running {
			continue
		}

		limited, cancel := context.WithTimeout(ctx, onePatience)
		err := s.judge.Agent(1).Ask(limited, http.MethodDelete, "/containers/"+c.Name, nil, nil)
		cancel()
		if err != nil { // soundness tries again, and reports it if it stays
			s.note("quiet: remove %s: %v", c.Name, err)
		} else {
			s.note("quiet: %s was given up, came back, and is removed", c.Name)
		}
	}
}

// removePrizes checks whether each prize belongs to the container that got it, and then removes
// all prizes, so that clients can compete again.
func (s *soak) removePrizes(ctx context.Context) {
	have, err := s.judge.Containers(ctx)
	if err == nil { // on an error, removeContainers reports it
		s.judgePrizes(have)
	}
	s.removeContainers(ctx, "prize")
	s.prize.Clear()
}

func (s *soak) judgePrizes(have map[string]judge.Container) {
	s.prize.Range(func(name, id any) bool {
		if is := have[id.(string)]; is.Name != name {
			s.violated("%s was acknowledged as %.12s, which is %q", name, id, is.Name)
		}
		return true
	})
}

// removeContainers removes all containers whose names have the prefix.
func (s *soak) removeContainers(ctx context.Context, prefix string) {
	have, err := s.judge.Containers(ctx)
	if err != nil {
		s.violated("an engine does not answer in a quiet time: %v", err)
	}
	for _, c := range have {
		if !strings.HasPrefix(c.Name, prefix) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, onePatience)
		if err := s.judge.Agent(2).Ask(limited, http.MethodDelete, "/containers/"+c.Name+"?force=1", nil, nil); err != nil {
			s.violated("remove %s in a quiet time: %v", c.Name, err)
		}
		cancel()
		s.expected.drop(c.Name)
	}
}

// clear removes everything that was created and checks that nothing is left.
func (s *soak) clear(ctx context.Context) {
	s.removeContainers(ctx, "")
	names, err := s.imageNames(ctx)
	if err != nil {
		s.violated("the images are not listed in the end: %v", err)
	}
	for _, name := range names {
		limited, cancel := context.WithTimeout(ctx, onePatience)
		if err := s.judge.Agent(3).Ask(limited, http.MethodDelete, "/images/"+name+"?force=1", nil, nil); err != nil {
			s.violated("remove image %s in the end: %v", name, err)
		}
		cancel()
	}
	for end := time.Now().Add(grace); ctx.Err() == nil; pause(ctx, time.Second) {
		left, err := s.leftovers(ctx)
		if err == nil && len(left) == 0 {
			s.note("nothing is left of what was made")
			return
		}
		if time.Now().After(end) {
			s.violated("left in the end: %q (%v)", left, err)
			return
		}
	}
}

// leftovers returns what is left after everything was removed.
func (s *soak) leftovers(ctx context.Context) (left []string, err error) {
	books, err := s.judge.Ledger(ctx, 1)
	if err != nil {
		return nil, err
	}
	for _, p := range books.Placements {
		left = append(left, "placement "+p.Name)
	}
	have, err := s.judge.Containers(ctx)
	for _, c := range have {
		left = append(left, "container "+c.Name)
	}
	names, fault := s.imageNames(ctx)
	if err == nil {
		err = fault
	}
	return append(left, names...), err
}

// imageNames returns the names that clients gave to images. Images without a name are not
// included: as with docker, a forced removal takes only the name of an image that a container
// uses.
func (s *soak) imageNames(ctx context.Context) (names []string, err error) {
	for i := range s.lab.Hosts() {
		for _, socket := range []*judge.Client{s.judge.Agent(i + 1), s.judge.Engine(i + 1)} {
			var images []struct{ RepoTags []string }
			if err := socket.Ask(ctx, http.MethodGet, "/images/json", nil, &images); err != nil {
				return names, err
			}
			for _, image := range images {
				for _, name := range image.RepoTags {
					if name != "busybox:latest" && !strings.HasPrefix(name, "<none>") && !slices.Contains(names, name) {
						names = append(names, name)
					}
				}
			}
		}
	}
	return names, nil
}

// faulty matches messages that no agent may ever write.
var faulty = regexp.MustCompile(`(?m)^(panic: |fatal error: ).*`)

// keepLogs saves the agents' logs.
func (s *soak) keepLogs() error {
	if err := os.MkdirAll(s.out, 0o755); err != nil {
		return err
	}
	for _, h := range s.lab.Hosts() {
		text := h.AgentLog()
		if found := faulty.FindString(text); found != "" {
			s.violated("the agent of %s wrote: %s", h.Name(), found)
		}
		if err := os.WriteFile(filepath.Join(s.out, h.Name()+".log"), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
