package wire

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/engine"
)

// To find out whether its engine can use GPUs, or starts containers at all, a host makes a trial container
// and an image for it. Both exist for a second. The cluster hides them in its lists and events.

var trialMark = []byte(`"` + engine.LabelTrial + `"`)

// IsTrialContainer reports whether the row of a list is a trial container.
func IsTrialContainer(r []byte) bool {
	var box struct {
		Labels map[string]string
		Names  []string
		State  string
	}
	return bytes.Contains(r, trialMark) && json.Unmarshal(r, &box) == nil && engine.IsTrial(box.Labels, box.Names, box.State)
}

// IsTrialImage reports whether the row of a list is the image of a trial container.
func IsTrialImage(r Row) bool {
	var labels map[string]string
	var tags, digests []string
	var size int64
	json.Unmarshal(r["Labels"], &labels)
	json.Unmarshal(r["RepoTags"], &tags)
	json.Unmarshal(r["RepoDigests"], &digests)
	json.Unmarshal(r["Size"], &size)
	return engine.IsTrialImage(labels, slices.Concat(tags, digests), size)
}

// Trials has the IDs of the trial containers and their images that a stream of events has
// mentioned.
type Trials map[string]bool

// maxTrials bounds the number of these IDs. The events of one trial are close together.
const maxTrials = 64

// Hide reports whether the event is about a trial container or its image. The event of an image's
// removal has no labels, so Hide knows the image by its ID from an earlier event.
func (t Trials) Hide(event []byte) bool {
	marked := bytes.Contains(event, trialMark)
	if !marked && len(t) == 0 {
		return false
	}
	var e struct {
		Action string
		Actor  struct {
			ID         string
			Attributes map[string]string
		}
	}
	if json.Unmarshal(event, &e) != nil {
		return false
	}
	about := e.Actor.Attributes
	box := engine.IsTrial(about, []string{about["name"]}, container.StateCreated)
	if !box && !(e.Action == "import" && engine.IsTrialImage(about, nil, 0)) {
		return t[e.Actor.ID] || t[about["container"]] // a network names its container there
	}
	if len(t) >= maxTrials {
		clear(t)
	}
	t[e.Actor.ID] = true
	if image := about["image"]; strings.HasPrefix(image, "sha256:") {
		t[image] = true
	}
	return true
}
