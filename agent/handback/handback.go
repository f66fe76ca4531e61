package handback

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ddocker/consensus/ledger"
	"ddocker/internal/durable"
	"ddocker/machine/engine"
)

// Plan is what only the ledger knows about a host's containers. It is saved, because a host that leaves deletes its ledger.
type Plan struct {
	Containers map[string]Container `json:"containers,omitempty"` // by ID
	// Pins has the containers whose cores the cluster has chosen, by ID. They outlast Done, for [Host.LiftPins].
	Pins map[string]Pin `json:"pins,omitempty"`
	// Done keeps a later run from undoing what users have changed since.
	Done bool `json:"done,omitempty"`
}

// Container has the restart policy that a container is owed, and its last GPUs.
type Container struct {
	Restart string   `json:"restart,omitempty"`
	GPUs    []string `json:"gpus,omitempty"`
}

// NewPlan returns the plan for a node, which may have been removed already.
func NewPlan(l *ledger.Ledger, node string) Plan {
	plan := Plan{Containers: map[string]Container{}, Pins: map[string]Pin{}}
	placed := l.Live(node)
	for _, r := range l.Records(ledger.Lost) {
		if r.Node == node && !r.Placement.IsDormant() {
			placed = append(placed, r.Placement)
		}
	}
	for _, p := range placed {
		c := Container{GPUs: p.Place().GPUs}
		if !p.Displaced { // it must not start beside its successor
			c.Restart = p.Restart
		}
		plan.Containers[p.Container] = c
		if p.Request.Cores.Count() == 0 {
			plan.Pins[p.Container] = Pin{Cores: p.Place().Cores, IsLimit: !p.Place().IsUnpinned()}
		}
	}
	return plan
}

// Host is a machine on which no runner works.
type Host struct {
	Engine          *engine.Engine
	DataDir, Socket string // the agent's
}

func (h Host) planFile() string { return filepath.Join(h.DataDir, "handback.json") }

// Save keeps a plan for [Host.Load].
func (h Host) Save(plan Plan) error {
	text, err := json.Marshal(plan)
	if err != nil {
		return err
	}
	return durable.Write(h.planFile(), text)
}

// Load returns the saved plan, if there is one that can be read.
func (h Host) Load() (plan Plan, ok bool) {
	text, err := os.ReadFile(h.planFile())
	return plan, err == nil && json.Unmarshal(text, &plan) == nil
}

// Run hands the containers back. It does all that it can, and may be repeated after an error.
func (h Host) Run(ctx context.Context, plan Plan) error {
	if plan.Done {
		return h.linkSocket(ctx) // systemd may have held the path until now
	}
	list, err := h.Engine.Containers(ctx)
	if err != nil {
		return err
	}
	err = errors.Join(h.returnPolicies(ctx, plan, list), h.Engine.MakeAliasesLast(ctx, plan.aliases(list)))
	if err == nil {
		err = h.Save(Plan{Done: true, Pins: plan.pinsOf(list)})
	}
	return errors.Join(err, h.linkSocket(ctx))
}

func (h Host) returnPolicies(ctx context.Context, plan Plan, list []engine.Container) (failed error) {
	for _, c := range list {
		policy := plan.Containers[c.ID].Restart
		if policy == "" || c.Restart != "" {
			continue
		}
		if err := h.Engine.SetRestart(ctx, c.ID, policy); err != nil && !engine.IsNotFound(err) {
			failed = errors.Join(failed, fmt.Errorf("container %s lacks its restart policy %s: %w", c.Name, policy, err))
		}
	}
	return failed
}

// aliases returns the GPUs of each alias. The newest container decides, because a displaced one has its successor's alias.
func (plan Plan) aliases(newestFirst []engine.Container) map[string][]string {
	gpus := map[string][]string{}
	for _, c := range newestFirst {
		switch last := plan.Containers[c.ID].GPUs; {
		case c.Alias == "", gpus[c.Alias] != nil:
		case len(last) > 0:
			gpus[c.Alias] = last
		case len(c.GPUs) > 0:
			gpus[c.Alias] = c.GPUs
		}
	}
	return gpus
}

// Undo prepares the host for an agent that is in a cluster. That agent's reconciliation sees to aliases and restart policies.
func (h Host) Undo() error { return errors.Join(h.unlinkSocket(), removeIfThere(h.planFile())) }

func removeIfThere(path string) error {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return os.Remove(path)
}
