package snapshots

import (
	"context"
	"encoding/json"
	"net/url"
	"sync"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/volume"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files"
)

// stock is what one engine has.
type stock struct {
	node       string
	containers []container.Summary
	objects    map[ledger.Kind]map[string]string // the engine's IDs by name
	partial    bool                              // volumes may be missing from the list
	facts      map[string]files.VolumeFacts      // of the volumes that may have moved, by name
	// labelled has the IDs of the containers that a cluster has created: their labels are not those of their image.
	labelled map[string]bool
}

func (s *stock) has(ref ledger.ObjectRef) bool {
	return ref.ID != "" && s.objects[ref.Kind][ref.Name] == ref.ID
}

// takeStock returns what the engines have, by the names of their hosts. It leaves out those that do not answer.
func (a snapshots) takeStock(ctx context.Context, saved *ledger.Ledger) map[string]*stock {
	stocks := map[string]*stock{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, answer := range a.Hosts.Each(ctx, wire.PathContainers, url.Values{"all": {"1"}}) {
		s := &stock{objects: map[ledger.Kind]map[string]string{ledger.Volume: {}, ledger.Network: {}}, labelled: map[string]bool{}}
		s.node, s.facts = answer.ID, map[string]files.VolumeFacts{}
		if answer.Err != nil || json.Unmarshal(answer.Body, &s.containers) != nil {
			continue
		}
		asking.Go(func() {
			if a.listObjects(ctx, answer.ID, s) != nil {
				return
			}
			a.checkLabels(ctx, answer.ID, s, saved)
			mu.Lock()
			defer mu.Unlock()
			stocks[answer.Name] = s
		})
	}
	asking.Wait()
	a.examineVolumes(ctx, stocks, saved)
	return stocks
}

func (a snapshots) get(ctx context.Context, node, path string, into any) error {
	body, err := a.Hosts.GetOf(ctx, node, path, 0)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

func (a snapshots) listObjects(ctx context.Context, node string, s *stock) error {
	var volumes volume.ListResponse
	if err := a.get(ctx, node, "/volumes", &volumes); err != nil {
		return err
	}
	s.partial = len(volumes.Warnings) > 0
	for _, v := range volumes.Volumes {
		s.objects[ledger.Volume][v.Name] = v.Name
	}
	var networks []network.Summary
	err := a.get(ctx, node, "/networks", &networks)
	for _, n := range networks {
		s.objects[ledger.Network][n.Name] = n.ID
	}
	return err
}

// checkLabels fills s.labelled for the containers that neither ledger knows. A container that root made of a committed
// image has the labels of the image, and must not become that user's.
func (a snapshots) checkLabels(ctx context.Context, node string, s *stock, saved *ledger.Ledger) {
	type image struct {
		Config struct{ Labels map[string]string }
	}
	images := map[string]*image{} // nil: not readable
	for _, c := range s.containers {
		label := c.Labels[engine.LabelPlacement]
		known := func(l *ledger.Ledger) bool {
			if l.IsDormant(c.ID) {
				return true
			}
			p := l.Placement(label)
			return p != nil && p.Container == c.ID
		}
		if label == "" || known(saved) || ledger.See(a.Cfg.Log, known) {
			continue
		}
		if _, asked := images[c.ImageID]; !asked {
			if images[c.ImageID] = new(image); a.get(ctx, node, "/images/"+c.ImageID+"/json", images[c.ImageID]) != nil {
				images[c.ImageID] = nil
			}
		}
		if from := images[c.ImageID]; from != nil {
			s.labelled[c.ID] = from.Config.Labels[engine.LabelPlacement] != label
		} else { // only the archive lists a container by the name of an image that is gone
			s.labelled[c.ID] = ledger.IsCodeName(c.Image)
		}
	}
}
