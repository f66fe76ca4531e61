package images

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"ddocker/api/local"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
	"ddocker/sched"
)

// ImageUse is a container's image, with the environment and the labels that the container has.
type ImageUse struct {
	Name, ID string
	Owner    string // of the container
	Env      []string
	Labels   map[string]string
}

// FindRequirements returns what a container requires of its GPUs. If no host that has the image answers, its files do not count.
func (a *Images) FindRequirements(ctx context.Context, use ImageUse) []sched.Requirement {
	var clues sched.Clues
	for _, variable := range use.Env {
		if list, isList := strings.CutPrefix(variable, protocol.VariablePackages+"="); isList {
			clues.Packages = list
		}
	}

	inside := a.readClues(ctx, use.ID)
	clues.PyTorch, clues.Steps = inside.PyTorch, inside.Steps

	submitted := protocol.FindSubmittedImage(use.Name, use.ID, use.Labels)
	name, _, _ := ledger.CutHost(submitted.Name)
	name, _, _ = strings.Cut(name, "@")
	clues.Names = []string{name}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		// Anybody can tag a shared image, and must not keep others' containers from running with that.
		for _, name := range slices.Concat(l.ImageNames(cmp.Or(submitted.ID, use.ID)), inside.Bases) {
			if i := l.Image(name); i != nil && (i.Owner == use.Owner || i.Registry || i.Owner == l.OldestName(i.ID).Owner) {
				clues.Names = append(clues.Names, name)
			}
		}
	})
	return sched.ReadRequirements(use.Env, clues)
}

const (
	// maxClues is of how many images a node remembers the clues.
	maxClues = 64
	// cluesPatience is how long a host may take to look into an image.
	cluesPatience = 10 * time.Second
)

// knownClues has the clues of images by their IDs, each as a function that asks a host only once: a sweep comes all at once.
type knownClues struct {
	mu   sync.Mutex
	byID map[string]func() (engine.ImageClues, error)
}

// readClues returns the clues of an image, or none if they cannot be had or no GPU could be compared with them.
func (a *Images) readClues(ctx context.Context, id string) engine.ImageClues {
	if id == "" || !ledger.See(a.Cfg.Log, knowsDrivers) {
		return engine.ImageClues{}
	}

	known := &a.clues
	known.mu.Lock()
	read := known.byID[id]
	if read == nil {
		if known.byID == nil || len(known.byID) >= maxClues {
			known.byID = map[string]func() (engine.ImageClues, error){}
		}
		read = sync.OnceValues(func() (engine.ImageClues, error) { return a.askForClues(context.WithoutCancel(ctx), id) })
		known.byID[id] = read
	}
	known.mu.Unlock()

	clues, err := read()
	if err != nil {
		a.Cfg.Logger.Warn("cannot tell from its files which driver an image needs", "image", id, "error", err)
		known.mu.Lock()
		defer known.mu.Unlock()
		delete(known.byID, id)
	}
	return clues
}

// knowsDrivers reports whether any host has said which version of CUDA its driver supports.
func knowsDrivers(l *ledger.Ledger) bool {
	return slices.ContainsFunc(l.Hosts(), func(h *sched.Host) bool { return len(h.GPUs) > 0 && h.GPUs[0].Traits.CUDA != "" })
}

// askForClues asks the image's maker first, because only that engine knows its bases.
func (a *Images) askForClues(ctx context.Context, id string) (clues engine.ImageClues, err error) {
	const tries = 2
	list, err := a.rankCopies(ctx, ledger.FoundImage{ID: id}, id)
	for _, c := range list[:min(len(list), tries)] {
		brief, cancel := context.WithTimeout(ctx, cluesPatience)
		var body []byte
		body, err = a.Hosts.Do(brief, http.MethodGet, c.ID, local.PathImageClues, url.Values{"id": {id}})
		cancel()
		if err == nil {
			err = json.Unmarshal(body, &clues)
			break
		}
	}
	return clues, err
}
