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
	"ddocker/api/wire"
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

// FindRequirements returns what a container requires of its GPUs. It fails if no host can look into the image: with a driver
// that is too old, PyTorch computes on the CPU without a word.
func (a *Images) FindRequirements(ctx context.Context, use ImageUse) ([]sched.Requirement, error) {
	if sched.DisablesRequirements(use.Env) {
		return nil, nil
	}

	var clues sched.Clues
	for _, variable := range use.Env {
		if list, isList := strings.CutPrefix(variable, protocol.VariablePackages+"="); isList {
			clues.Packages = list
		}
	}

	inside, err := a.readClues(ctx, use.ID)
	if err != nil {
		return nil, wire.Refusef(http.StatusServiceUnavailable, "cannot tell which GPU driver image %s needs: %v. "+
			"Try again, or create the container with -e NVIDIA_DISABLE_REQUIRE=1, which skips this check", use.Name, err)
	}
	clues.PyTorch, clues.Steps = inside.PyTorch, inside.Steps

	name, _, _ := strings.Cut(use.Name, "@")
	clues.Names = []string{name}
	if clues.PyTorch == "" { // or no name counts
		clues.Names = append(clues.Names, a.listCUDANames(ctx, use, inside)...)
	}
	return sched.ReadRequirements(use.Env, clues), nil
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

	// An image that only sets variables has the layers of its own base. Only the history tells them apart, so without
	// that the layers count.
	for _, i := range found {
		other, err := a.readClues(ctx, i.ID)
		isBase := len(other.Steps) > 0 && slices.Equal(other.Steps, inside.Steps[max(0, len(inside.Steps)-len(other.Steps)):])
		if i.ID == use.ID || isBase || err != nil {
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

// readClues returns the clues of an image, or none if no GPU could be compared with them.
func (a *Images) readClues(ctx context.Context, id string) (engine.ImageClues, error) {
	if id == "" || !ledger.See(a.Cfg.Log, knowsDrivers) {
		return engine.ImageClues{}, nil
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
		known.mu.Lock()
		defer known.mu.Unlock()
		delete(known.byID, id)
	}
	return clues, err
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
