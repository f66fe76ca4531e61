package why

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/api/request"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// mostAdvised is the largest number of GPUs that change tries.
const mostAdvised = 16

// change returns the smallest change with which the container would run now, with the next command, or
// "". P is nil for a container that is not made yet.
func (a *Explainer) change(l *ledger.Ledger, r *ledger.Reserve, p *ledger.Placement, may map[string]bool, now time.Time) string {
	nodes := a.answering(may)
	findHostFor := func(c *ledger.Reserve) string {
		if p == nil {
			return l.FindHostFor(c, now, nodes)
		}
		return l.FindHostAgain(p, c, now, nodes)
	}
	if findHostFor(r) != "" {
		return "" // as it is
	}
	// A container that exists can be started on other terms, and updated; for other GPUs it must be moved,
	// or recreated.
	try := func(words, verb, flag string, with func(c *ledger.Reserve)) string {
		c := *r
		c.Request.GPUs = slices.Clone(r.Request.GPUs)
		if with(&c); c.Request.Check() != nil {
			return ""
		}
		on := findHostFor(&c)
		if on == "" {
			return ""
		}
		next := "add " + flag
		if verb == "" && c.Request.Share() > 0 { // a second --gpus would be refused
			next = "use " + flag
		}
		if p != nil && verb != "" {
			next = fmt.Sprintf("ddocker %s %s %s", verb, flag, p.Name)
		} else if p != nil && p.Job == nil {
			next = fmt.Sprintf("ddocker move --start --gpus %s %s %s", strings.TrimPrefix(flag, "--gpus "), p.Name, l.Node(on).Name)
		} else if p != nil {
			next = fmt.Sprintf("ddocker jobs update --gpus %s %s", strings.TrimPrefix(flag, "--gpus "), p.Name)
		}
		return fmt.Sprintf("It would run now on host %s %s: %s", l.Node(on).Name, words, next)
	}
	for _, hours := range []time.Duration{24, 8, 4, 2} {
		if r.Time == 0 || r.Time > hours*time.Hour {
			said := try(fmt.Sprintf("if %d hours are enough", hours), "start", fmt.Sprintf("--time %dh", hours), func(c *ledger.Reserve) { c.Time = hours * time.Hour })
			if said != "" {
				return said
			}
		}
	}
	for _, model := range otherModels(l, &r.Request) {
		said := try("with another GPU model", "", fmt.Sprintf("--gpus %d:'%s'%s", len(r.Request.GPUs), model, request.SpellShare(&r.Request)), func(c *ledger.Reserve) {
			for i := range c.Request.GPUs {
				c.Request.GPUs[i] = sched.GPURequest{Model: model, Share: r.Request.Share()}
			}
		})
		if said != "" {
			return said
		}
	}
	for _, part := range []int64{3, 2} { // of four
		if cores := r.Request.MilliCPU * part / 4 / sched.Core; cores > 0 && r.Request.MilliCPU > cores*sched.Core {
			if said := try("with fewer cores", "update", fmt.Sprint("--cpus ", cores), func(c *ledger.Reserve) { c.Request.MilliCPU = cores * sched.Core }); said != "" {
				return said
			}
		}
		if memory := r.Request.Memory * part / 4 >> 30; memory > 0 {
			if said := try("with less memory", "update", fmt.Sprintf("-m %dg", memory), func(c *ledger.Reserve) { c.Request.Memory = memory << 30 }); said != "" {
				return said
			}
		}
	}
	for n := min(len(r.Request.GPUs)-1, mostAdvised); n > 0; n-- {
		if said := try("with fewer GPUs", "", fmt.Sprint("--gpus ", n), func(c *ledger.Reserve) { c.Request.GPUs = c.Request.GPUs[:n] }); said != "" {
			return said
		}
	}
	for _, size := range listSmallerShares(l, &r.Request, nodes) {
		smaller := r.Request.GPUs[0]
		smaller.Share = size
		words := "with a share of " + sched.Bytes(size)
		if said := try(words, "", spellShare(smaller), func(c *ledger.Reserve) { c.Request.GPUs[0] = smaller }); said != "" {
			return said
		}
	}
	return ""
}

// otherModels returns the models of GPUs in the cluster that the request does not ask for.
func otherModels(l *ledger.Ledger, r *sched.Request) (models []string) {
	if len(r.GPUs) == 0 || r.GPUs[0].Model == "" {
		return nil
	}
	for _, h := range l.Hosts() {
		for i := range h.GPUs {
			if model := sched.PlainModel(h.GPUs[i].Model); !sched.SameModel(model, r.GPUs[0].Model) && !slices.Contains(models, model) {
				models = append(models, model)
			}
		}
	}
	return models
}
