package nodetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/sched"
)

// Busybox is an image that every host has.
const Busybox = "busybox:latest"

// Plain is the body of a create that asks for nothing but Busybox.
const Plain = `{"Image":"busybox:latest"}`

// BodyOf returns the body of a create that asks for nothing but this image.
func BodyOf(image string) []byte { return []byte(`{"Image":"` + image + `"}`) }

// Ask returns a reservation for a container with this name.
func (w *World) Ask(name string, r sched.Request) ledger.Reserve {
	w.made++
	return ledger.Reserve{Placement: fmt.Sprintf("p%d", w.made), Name: name, Image: Busybox, Request: r}
}

// Reserve reserves a place, and fails the test if there is none.
func (h *Host) Reserve(name string, r sched.Request) (*ledger.Placement, uint64) {
	h.W.Helper()
	p, index, err := h.Place(h.W.Context(), h.W.Ask(name, r))
	if err != nil {
		h.W.Fatal("place: ", err)
	}
	return p, index
}

// From reserves a place for a container with this image.
func (h *Host) From(image, container string, r sched.Request) (*ledger.Placement, uint64) {
	h.W.Helper()
	c := h.W.Ask(container, r)
	c.Image = image
	p, index, err := h.Place(h.W.Context(), c)
	if err != nil {
		h.W.Fatal("place: ", err)
	}
	return p, index
}

// Create places a container on this host and creates it. It returns the placement and the
// container's ID.
func (h *Host) Create(name string, r sched.Request) (*ledger.Placement, string) {
	h.W.Helper()
	r.Host = h.ID
	p, index := h.Reserve(name, r)
	status, reply, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(Plain))
	if status != host.StatusCreated || err != nil {
		h.W.Fatalf("create %s: %d %s %v", name, status, reply, err)
	}
	return p, IDIn(h.W.T, reply)
}

// CreateFrom places a container with this image on any host, and creates it here.
func (h *Host) CreateFrom(name, image string, r sched.Request) {
	h.W.Helper()
	ask := h.W.Ask(name, r)
	ask.Image = image
	p, index, err := h.Place(h.W.Context(), ask)
	if err != nil {
		h.W.Fatal("place: ", err)
	}
	if status, reply, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(`{"Image":"`+image+`"}`)); status != host.StatusCreated || err != nil {
		h.W.Fatalf("create %s: %d %s %v", name, status, reply, err)
	}
}

// Makes creates the container of a placement, and returns it.
func (h *Host) Makes(p *ledger.Placement, index uint64) engine.Container {
	h.W.Helper()
	status, reply, err := h.Realize(h.W.Context(), p.ID, index, "", BodyOf(p.Image))
	if status != host.StatusCreated || err != nil {
		h.W.Fatalf("create %s: %d %s %v", p.Name, status, reply, err)
	}
	list, err := h.Docker.Containers(h.W.Context())
	if err != nil {
		h.W.Fatal(err)
	}
	return list[slices.IndexFunc(list, func(c engine.Container) bool { return c.Name == p.Name })]
}

// Asked creates a container whose image the ledger did not know when it was placed.
func (h *Host) Asked(container, image string) (placement string) {
	h.W.Helper()
	c := h.W.Ask(container, sched.Request{Host: h.ID})
	c.Image, c.Candidates = image, []string{h.ID}
	index := h.W.Propose(ledger.Command{Reserve: &c})
	status, reply, err := h.Realize(h.W.Context(), c.Placement, index, "", BodyOf(image))
	if status != host.StatusCreated || err != nil {
		h.W.Fatalf("create %s: %d %s %v", container, status, reply, err)
	}
	return c.Placement
}

// Boxed creates the container "box" here, which CommitAs can commit.
func (h *Host) Boxed() {
	h.W.Helper()
	h.Create("box", sched.Request{})
}

// Outside creates a container with plain docker, and returns its ID.
func (h *Host) Outside(name, body string) string {
	h.W.Helper()
	status, reply, err := h.Docker.Create(h.W.Context(), name, "", []byte(body))
	if status != host.StatusCreated || err != nil {
		h.W.Fatalf("docker create %s: %d %s %v", name, status, reply, err)
	}
	return IDIn(h.W.T, reply)
}

// IDIn returns the ID in the engine's reply to a create or commit.
func IDIn(t *testing.T, reply []byte) string {
	t.Helper()
	var made struct{ ID string }
	if err := json.Unmarshal(reply, &made); err != nil || made.ID == "" {
		t.Fatalf("no ID in %s: %v", reply, err)
	}
	return made.ID
}

// Has returns the names of the engine's containers, sorted.
func (h *Host) Has() []string {
	h.W.Helper()
	list, err := h.Docker.Containers(h.W.Context())
	if err != nil {
		h.W.Fatal(err)
	}
	names := []string{}
	for _, c := range list {
		names = append(names, c.Name)
	}
	slices.Sort(names)
	return names
}

// Cores returns the cores of the engine's containers by their names, each as "0,1-3".
func (h *Host) Cores() map[string]string {
	h.W.Helper()
	list, err := h.Docker.Containers(h.W.Context())
	if err != nil {
		h.W.Fatal(err)
	}
	cores := map[string]string{}
	for _, c := range list {
		cores[c.Name] = sched.CPUs(c.Cores...).String()
	}
	return cores
}

// Start starts a container with plain docker, and fails the test if that fails.
func (h *Host) Start(id string) {
	h.W.Helper()
	if err := Post(h.W.Context(), h.Docker, "/containers/"+id+"/start"); err != nil {
		h.W.Fatal(err)
	}
}

// TwinStart starts a container with plain docker, through an older version of Docker's API.
func (h *Host) TwinStart(id string) error {
	r, err := http.NewRequestWithContext(h.W.Context(), http.MethodPost, "http://docker/v1.41/containers/"+id+"/start", nil)
	if err != nil {
		return err
	}
	resp, err := h.Docker.RoundTripper().RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		return errors.New(resp.Status)
	}
	return nil
}

// Rename renames a container with plain docker.
func (h *Host) Rename(id, name string) {
	h.W.Helper()
	ctx, cancel := context.WithTimeout(h.W.Context(), time.Second)
	defer cancel()
	if err := Post(ctx, h.Docker, "/containers/"+id+"/rename?name="+name); err != nil {
		h.W.Fatal(err)
	}
}

// RenameInLedger changes a container's name in the ledger, which is the first step of every rename.
func (h *Host) RenameInLedger(placement, name string) {
	h.W.Helper()
	_, _, err := h.Cfg.Log.Propose(h.W.Context(), ledger.Command{Rename: &ledger.Rename{Placement: placement, Name: name}})
	if err != nil {
		h.W.Fatal(err)
	}
}

// Post sends the engine a request for which package engine has no function.
func Post(ctx context.Context, e *engine.Engine, path string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://docker"+path, nil)
	if err != nil {
		return err
	}
	resp, err := e.RoundTripper().RoundTrip(req)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %s", path, resp.Status)
	}
	return nil
}
