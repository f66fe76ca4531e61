package create

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/protocol"
)

// The variables that tell a member of a job who it is. Every body that the holder completes gets them again.

// identity has the facts that a run of a member finds in its variables.
type identity struct {
	p       *ledger.Placement
	attempt int
	index   string // that of the member which it repeats, or empty
	commit  string // as in [protocol.LabelCodeCommit]
}

// variables returns ddocker's own variables, and those of other tools, which give way to the user's. For the choice of these,
// see docs/dev/decisions.md.
func (id identity) variables() (own, defaults map[string]string) {
	job, attempt, index := id.p.Job, strconv.Itoa(id.attempt), id.p.Job.Index
	if job.Gang != nil {
		index = id.p.Rank()
	}
	own = map[string]string{
		protocol.VariableJob: job.Name, protocol.VariableMember: id.p.Name, protocol.VariableAttempt: attempt,
		protocol.VariableIndex: cmp.Or(id.index, strconv.Itoa(index)),
	}
	defaults = map[string]string{"WANDB_RUN_GROUP": job.Name, "WANDB_NOTES": strings.TrimSuffix(id.p.Name+", attempt "+attempt+": "+job.Values, ": ")}
	tags := map[string]string{"ddocker.job": job.Name, "ddocker.member": id.p.Name, "ddocker.attempt": attempt}
	for name, value := range protocol.ParseValues(job.Values) {
		own[protocol.ValueVariable(name)], tags["ddocker.values"] = value, job.Values
	}
	if commit, isDirty := strings.CutSuffix(id.commit, protocol.SuffixDirty); commit != "" {
		own[protocol.VariableCommit], own[protocol.VariableDirty] = commit, map[bool]string{false: "0", true: "1"}[isDirty]
		defaults["WANDB_GIT_COMMIT"] = commit
		tags["mlflow.source.git.commit"], tags["mlflow.source.git.dirty"] = commit, strconv.FormatBool(isDirty)
	}
	text, _ := json.Marshal(tags) // maps of strings always encode
	defaults["MLFLOW_RUN_CONTEXT"] = string(text)
	return own, defaults
}

// writeIdentity writes the variables into the body of a member's create. Image is what a first container inherits.
func writeIdentity(body []byte, p *ledger.Placement, image engine.ImageConfig) ([]byte, error) {
	return editBody(body, func(env []string, labels map[string]string) []string {
		id, earlier := identity{p: p, attempt: p.Job.Starts + 1}, image
		if s := protocol.FindSubmission(env); s != nil && s.Place != nil {
			id.index = s.Place.Variables[protocol.VariableIndex]
		}
		if labels[engine.LabelPlacement] == p.ID { // a recreation, whose body has all that the image gives
			id.attempt, earlier = max(id.attempt, readAttempt(env)), engine.ImageConfig{Env: slices.Clone(env), Labels: labels}
			env = dropVariables(env, strings.Fields(labels[engine.LabelVariables])...)
		}
		if ledger.IsCodeName(p.Image) { // another image has the label only by inheritance
			id.commit = earlier.Labels[protocol.LabelCodeCommit]
		}
		users, written := map[string]bool{}, map[string]string{}
		for _, variable := range env {
			users[nameOf(variable)] = true
		}
		for _, variable := range earlier.Env {
			if name := nameOf(variable); users[name] || !slices.Contains(strings.Fields(earlier.Labels[engine.LabelVariables]), name) {
				users[name] = true
			} else {
				written[name] = name // without a value, an engine unsets the image's variable
			}
		}
		own, defaults := id.variables()
		maps.DeleteFunc(defaults, func(name, _ string) bool { return users[name] })
		maps.Copy(own, defaults)
		for name, value := range own {
			written[name] = name + "=" + value
		}
		names := slices.Sorted(maps.Keys(written))
		env, labels[engine.LabelVariables] = dropVariables(env, names...), strings.Join(names, " ")
		return append(env, slices.Sorted(maps.Values(written))...)
	})
}

func nameOf(variable string) string {
	name, _, _ := strings.Cut(variable, "=")
	return name
}

func dropVariables(env []string, names ...string) []string {
	return slices.DeleteFunc(env, func(variable string) bool { return slices.Contains(names, nameOf(variable)) })
}

// readAttempt returns the attempt in a member's variables. The container of an older release has none.
func readAttempt(env []string) int {
	for _, variable := range env {
		if value, is := strings.CutPrefix(variable, protocol.VariableAttempt+"="); is {
			attempt, _ := strconv.Atoi(value) // the cluster has written it
			return attempt
		}
	}
	return 1
}

// RebuildBody returns the body that recreates the inspected container of a placement: see [engine.Rebuild]. A member's
// container that has been started is followed by the next attempt.
func RebuildBody(inspection []byte, p *ledger.Placement, beside bool) ([]byte, error) {
	var in struct{ State struct{ StartedAt time.Time } }
	body, err := engine.Rebuild(inspection, "", beside)
	if err := errors.Join(err, json.Unmarshal(inspection, &in)); err != nil {
		return nil, err
	}
	return editBody(body, func(env []string, labels map[string]string) []string {
		labels[engine.LabelFiles] = "" // otherwise it would inherit the label from its image, and pass it to images that users commit
		if p.Job == nil || in.State.StartedAt.IsZero() {
			return env
		}
		next := fmt.Sprint(protocol.VariableAttempt, "=", readAttempt(env)+1)
		return append(dropVariables(env, protocol.VariableAttempt), next)
	})
}

// WriteCode marks a body of [RebuildBody] as having a member's new code, which may lie on other packages. Ref and oldRef are the
// engine's references of that image and of the container's.
func (n *Creator) WriteCode(body []byte, code *ledger.NewCode, ref, oldRef string) ([]byte, error) {
	image, err := n.Cfg.Engine.ImageConfig(n.Life, ref)
	if err != nil {
		return nil, err
	}
	old, err := n.Cfg.Engine.ImageConfig(n.Life, oldRef)
	if err != nil && !engine.IsNotFound(err) {
		return nil, err
	}

	return editBody(body, func(env []string, labels map[string]string) []string {
		labels[engine.LabelCode] = code.ImageID
		labels[protocol.LabelCodeCommit], labels[protocol.LabelCodeDigest] = image.Labels[protocol.LabelCodeCommit], image.Labels[protocol.LabelCodeDigest]
		if image.Labels[protocol.LabelCodeEnvironment] == old.Labels[protocol.LabelCodeEnvironment] {
			return env
		}

		for key, value := range image.Labels {
			if key == protocol.LabelCodeEnvironment || strings.HasPrefix(key, protocol.LabelPackages) {
				labels[key] = value
			}
		}
		return replaceInherited(env, old.Env, image.Env)
	})
}

// replaceInherited returns a container's variables with those of another image in place of those of its own.
func replaceInherited(env, old, next []string) []string {
	env = slices.DeleteFunc(env, func(variable string) bool {
		return slices.Contains(old, variable) || strings.HasPrefix(variable, protocol.VariablePackages)
	})
	for _, variable := range next {
		if !slices.ContainsFunc(env, func(own string) bool { return nameOf(own) == nameOf(variable) }) {
			env = append(env, variable)
		}
	}
	return env
}

// knownImage is the configuration of an image, by the cluster's ID.
type knownImage struct {
	id     string
	config engine.ImageConfig
}

// writeMember is writeIdentity for an image that the engine knows as ref. The members of a sweep share one request for it.
func (n *Creator) writeMember(body []byte, p *ledger.Placement, ref string) ([]byte, error) {
	image := n.lastImage.Load()
	if image == nil || image.id != p.ImageID {
		config, err := n.Cfg.Engine.ImageConfig(n.Life, ref)
		if err != nil && !engine.IsNotFound(err) { // otherwise the create says so
			return nil, err
		}
		image = &knownImage{p.ImageID, config}
		isFirst := p.Presence() == ledger.PresenceReserved // a later container may have another image
		if err == nil && p.ImageID != "" && isFirst {
			n.lastImage.Store(image)
		}
	}
	return writeIdentity(body, p, image.config)
}

// editBody returns the body of a create with other variables, and with the labels as edit has left them.
func editBody(body []byte, edit func(env []string, labels map[string]string) []string) ([]byte, error) {
	var top host.Object
	var env []string
	var labels map[string]string
	if err := json.Unmarshal(body, &top); err != nil {
		return nil, fmt.Errorf("read the request: %w", err)
	}
	if err := errors.Join(top.Get("Env", &env), top.Get("Labels", &labels)); err != nil {
		return nil, err
	}
	if labels == nil {
		labels = map[string]string{}
	}
	if edited := edit(env, labels); len(edited)+len(env) > 0 {
		top.Set("Env", edited)
	}
	top.Set("Labels", labels)
	return json.Marshal(top)
}
