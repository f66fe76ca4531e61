package top

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/go-units"

	"ddocker/cli/queuetext"
	"ddocker/protocol"
)

// Picture is the state of the cluster that is shown.
type Picture struct {
	protocol.Now
	jobs  map[string]protocol.Job // all of them, by name; set by after
	words queuetext.Words
}

// after returns the whole picture, given the one before: a partial answer has only what changed.
func (p Picture) after(old Picture) Picture {
	p.jobs = p.mergeJobs(old.jobs)
	if !p.Partial {
		return p
	}
	if p.Queue == nil {
		p.Queue = old.Queue
	}
	if p.Lost == nil {
		p.Lost = old.Lost
	}
	changed := map[string]protocol.NowHost{}
	for _, h := range p.Hosts {
		changed[h.Name] = h
	}
	p.Hosts = slices.Clone(old.Hosts)
	for i := range p.Hosts {
		if h, ok := changed[p.Hosts[i].Name]; ok {
			p.Hosts[i] = h
		}
	}
	return p
}

// stateOn returns the GPU's state, or its host's if only that keeps it from being had.
func (p *Picture) stateOn(g *protocol.NowGPU, h *protocol.NowHost) string {
	if g.State == protocol.GPUFree && h.State != "alive" {
		return h.State
	}
	if g.State == protocol.GPUFree && h.Disk.Full != "" {
		return "disk full"
	}
	if g.State == protocol.GPUHeld && len(g.Shares) > 0 {
		return "shared"
	}
	return g.State
}

func shortModel(g *protocol.NowGPU) string {
	return strings.TrimPrefix(strings.TrimPrefix(g.Model, "NVIDIA "), "GeForce ")
}

// summary answers what people ask first.
func (p *Picture) summary() []string {
	lines := []string{"Free now  " + p.free(), "Queued    " + p.turn(), "Yours     " + p.own(), "Hosts     " + p.health()}
	if warning := p.warnOfStops(); warning != "" {
		lines = append(lines, "NOTICE    "+warning)
	}
	return lines
}

func (p *Picture) free() string {
	gpus, milli, share := map[string]int{}, int64(0), int64(0)
	for _, h := range p.Hosts {
		takesWork := h.State == "alive" && h.Disk.Full == ""
		if takesWork {
			milli += h.FreeMilliCPU
		}
		for _, g := range h.GPUs {
			n := gpus[shortModel(&g)]
			if p.stateOn(&g, &h) == protocol.GPUFree {
				n++
			}
			if gpus[shortModel(&g)] = n; len(g.Shares) > 0 && !g.Reserved && takesWork {
				share = max(share, g.FreeForShares)
			}
		}
	}
	models := slices.Sorted(maps.Keys(gpus))
	slices.SortStableFunc(models, func(a, b string) int { return gpus[b] - gpus[a] })
	var words []string
	for _, model := range models {
		words = append(words, fmt.Sprint(gpus[model], " ", model))
	}
	if share >= units.GiB {
		words = append(words, protocol.FormatGiB(share)+" GiB on a shared GPU")
	}
	return strings.Join(append(words, count(int(milli/1000), "core")), ", ")
}

func (p *Picture) turn() string {
	if len(p.Queue) == 0 {
		return "nothing"
	}
	all := 0
	for _, w := range p.Queue {
		all += max(1, w.Count)
	}
	text := count(all, "container")
	if at := slices.IndexFunc(p.Queue, func(w protocol.Waiting) bool { return w.User == p.User }); at >= 0 {
		text += fmt.Sprintf("; your %s is number %d", p.Queue[at].Name, cmp.Or(p.Queue[at].Place, at+1))
		if fitsAt := p.Queue[at].FitsAt; fitsAt != nil {
			text += ", starts " + p.fitsAt(fitsAt).text
		}
	}
	return text
}

func (p *Picture) own() string {
	running, gpus, shares := 0, 0, 0
	for _, h := range p.Hosts {
		for _, c := range h.Containers {
			if c.Owner == p.User && c.State == "running" {
				running++
			}
		}
		for _, g := range h.GPUs {
			if g.Owner == p.User {
				gpus++
			}
			for _, s := range g.Shares {
				if s.Owner == p.User {
					shares++
				}
			}
		}
	}
	held := count(gpus, "GPU")
	if shares > 0 {
		held += ", " + count(shares, "share")
	}
	return fmt.Sprintf("%s, %s (%s)", count(running, "running container"), held, p.User)
}

func (p *Picture) health() string {
	alive, others := 0, ""
	for _, h := range p.Hosts {
		if h.State != "alive" {
			others += ", " + h.Name + " " + h.State
			continue
		}
		if h.Disk.Full != "" {
			others += ", disk full on " + h.Name
		}
		if alive++; h.Note != "" {
			others += ", no readings from " + h.Name
		}
	}
	return fmt.Sprint(alive, " alive", others)
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
