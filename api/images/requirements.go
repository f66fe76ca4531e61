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
	"ddocker/machine/image"
	"ddocker/protocol"
	"ddocker/sched"
)

// ImageUse is a container's image, with the environment that the container has.
type ImageUse struct {
	Name, ID string
	Owner    string // of the container
	Env      []string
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

	name, _, _ := strings.Cut(use.Name, "@")
	clues.Names = []string{name}
	if clues.PyTorch == "" { // or no name counts
		clues.Names = append(clues.Names, a.listCUDANames(ctx, use, inside)...)
	}
	return sched.ReadRequirements(use.Env, clues)
}

// listCUDANames returns the names with a version of CUDA that an image and its bases have, the nearest first. Engines know
// only the parents of some images, so a base is known by its layers and its history.
func (a *Images) listCUDANames(ctx context.Context, use ImageUse, inside engine.ImageClues) (names []string) {
	layers := image.LayersOf(inside.Layers)
	found := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Image {
		return l.SelectImages(func(i *ledger.Image) bool {
			top := len(i.Layers) - 1
			isBelow := top >= 0 && top < len(layers) && i.Layers[top].Chain == layers[top].Chain
			isRelated := i.ID == use.ID || isBelow
			if i.ID == "" || !isRelated || !sched.NamesCUDA(i.Name) {
				return false
			}

			// Anybody can tag a shared image, and must not keep others' containers from running with that.
			return i.Owner == use.Owner || i.Registry || i.Owner == l.OldestName(i.ID).Owner
		})
	})
	slices.SortStableFunc(found, func(x, y *ledger.Image) int { return cmp.Compare(len(y.Layers), len(x.Layers)) })

	// An image that only sets variables has the layers of its own base.
	for _, i := range found {
		steps := a.readClues(ctx, i.ID).Steps
		if i.ID == use.ID || len(steps) > 0 && slices.Equal(steps, inside.Steps[max(0, len(inside.Steps)-len(steps)):]) {
			names = append(names, i.Name)
		}
	}
	return names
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

// askForClues asks a host that has the image.
func (a *Images) askForClues(ctx context.Context, id string) (clues engine.ImageClues, err error) {
	const tries = 2
	list, err := a.Copies(ctx, ledger.FoundImage{ID: id}, id)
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
