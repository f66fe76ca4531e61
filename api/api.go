package api

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"ddocker/api/cluster"
	"ddocker/api/containers"
	"ddocker/api/datasets"
	"ddocker/api/drain"
	"ddocker/api/fleet"
	"ddocker/api/follow"
	"ddocker/api/gpus"
	"ddocker/api/images"
	"ddocker/api/metrics"
	"ddocker/api/moves"
	"ddocker/api/notices"
	"ddocker/api/objects"
	"ddocker/api/outputs"
	"ddocker/api/snapshots"
	"ddocker/api/streams"
	"ddocker/api/volumes"
	"ddocker/api/why"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// API serves the requests of clients, as far as the rights in the table allow. Its fields are the
// parts that serve one kind of thing each.
type API struct {
	*fleet.Fleet
	GPUs       *gpus.GPUs
	Streams    *streams.Streams
	Objects    *objects.Objects
	Images     *images.Images
	Containers *containers.Containers
	Moves      *moves.Moves
	Volumes    *volumes.Volumes
	Datasets   *datasets.Datasets
	Follow     *follow.Guide
	Why        *why.Explainer
	Cluster    *cluster.Cluster
	Drains     *drain.Drains
	Notices    *notices.Board
	Outputs    *outputs.Collector
	Table      []fleet.Route // all routes; the first one that matches a request serves it
}

// New returns an API. Nothing runs in the background before Run.
func New(cfg fleet.Config) *API {
	f := fleet.New(cfg)
	a := &API{Fleet: f, GPUs: &gpus.GPUs{Fleet: f}, Streams: &streams.Streams{Fleet: f}, Objects: &objects.Objects{Fleet: f}}
	f.As = a.As
	a.Images = images.New(f, a.Objects)
	a.Containers = containers.New(f, a.GPUs, a.Images, a.Objects)
	a.Moves = moves.New(f, a.Containers, a.Objects, a.Images)
	a.Volumes = &volumes.Volumes{Fleet: f, Objects: a.Objects}
	a.Datasets = &datasets.Datasets{Fleet: f, Objects: a.Objects}
	a.Follow = &follow.Guide{Fleet: f, Moves: a.Moves}
	a.Why = why.New(f, a.GPUs, a.Containers, a.Images, a.Follow)
	a.Streams.Prepare = a.Containers.Prepare
	a.Streams.RecallExecs()
	a.Cluster = cluster.New(f, a.GPUs, a.Containers, a.Images, a.Objects, a.Streams, a.Why)
	a.Drains = &drain.Drains{Fleet: f, Moves: a.Moves, Volumes: a.Volumes}
	a.Notices = notices.New(f, a.Why, a.Cluster.SumByOwner)
	a.Outputs = &outputs.Collector{Fleet: f}
	a.Table = a.routes()
	return a
}

// ForNodes returns the handler for requests that other nodes send to this node's engine, and for those of
// their clients that they hand over.
func (a *API) ForNodes() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked, caller := fleet.TakeOver(w, r); asked != nil {
			a.serve(w, asked, func(*http.Request) (fleet.Caller, error) { return caller, nil }, true)
			return
		}
		switch r.URL.Path {
		case datasets.PathHasDraft, datasets.PathSpace, datasets.PathImport:
			a.Datasets.ServeNode(w, r)
		case notices.PathMarks:
			a.Notices.ServeMarks(w, r)
		case notices.PathFullDisk:
			a.Notices.ServeFullDisk(w, r)
		default:
			a.Local.ServeHTTP(w, r)
		}
	})
}

// Run works in the background until ctx ends: it closes streams of dead nodes and of users who
// lost their rights, checks the containers that were running before, moves those of this host if it is drained,
// lets its queued ones go elsewhere, and probes hosts that did not answer.
func (a *API) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { a.Streams.Open.Run(ctx, a.Streams) })
	running.Go(func() { a.Cfg.Usage.Watch(ctx) })
	running.Go(func() { a.Containers.GuardRunning(ctx) })
	running.Go(func() { a.Local.HangUpOrphans(ctx) })
	running.Go(func() { a.Drains.Run(ctx) })
	running.Go(func() { a.Follow.Run(ctx) })
	running.Go(func() { a.Outputs.Run(ctx) })
	running.Go(func() { a.Images.WatchStalls(ctx) })
	a.Hosts.Run(ctx, &running)
	return nil
}

// routes returns the whole table.
func (a *API) routes() []fleet.Route {
	plan := []fleet.Route{{Method: wire.Post, Path: protocol.PathPlan, May: fleet.Lists, Verb: a.showPlan}}
	return slices.Concat(a.Cluster.EngineRoutes(), plan, a.Containers.Routes(), a.Moves.Routes(), a.Volumes.Routes(), a.Datasets.Routes(), a.Why.Routes(), a.Streams.Routes(), a.Images.Routes(), a.Objects.Routes(), a.Cluster.SwarmRoutes(), a.Drains.Routes(), a.Cluster.Routes(), a.Notices.Routes(), snapshots.Routes(a.Fleet), metrics.Routes(a.Fleet))
}

// ServeHTTP finds the row for a client's request, checks the caller's right, and calls the verb.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if checkLevel(w, r) {
		a.serve(w, r, a.Cfg.Caller, false)
	}
}

// As returns a handler for the requests that the agent itself makes for a caller.
func (a *API) As(caller fleet.Caller) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.serve(w, r, func(*http.Request) (fleet.Caller, error) { return caller, nil }, false)
	})
}

func (a *API) serve(w http.ResponseWriter, r *http.Request, identify func(*http.Request) (fleet.Caller, error), handedOver bool) {
	version, path := wire.SplitVersion(r.URL.Path)
	if wire.IsGRPC(r) {
		w, path = &images.RPCWriter{ResponseWriter: w}, fleet.PathGRPC
	}
	row, ref, ok := fleet.Find(a.Table, r.Method, path)
	r = fleet.BoundBody(w, r, row)
	if !ok {
		if name := fleet.FindBadName(a.Table, r.Method, path); name != "" {
			wire.Fail(w, http.StatusNotFound, "%q is no valid name: names have only letters, digits and _.-, and begin with a letter or digit", name)
			return
		}
		w.Header().Set(protocol.HeaderRefusal, string(protocol.KindNoRoute))
		wire.Fail(w, http.StatusNotFound, "page not found: the cluster does not serve %s %s", r.Method, path)
		return
	}
	seen := a.Witness(w, r, row, ref, handedOver)
	defer seen.End()
	caller, err := identify(r)
	if err != nil {
		wire.Fail(seen, http.StatusUnauthorized, "%s", err)
		return
	}
	c := &fleet.Call{Request: r, Version: version, Row: row, Ref: ref, Caller: caller, Identify: identify, Audit: seen, HandedOver: handedOver, Expects: fleet.ReadExpectation(r)}
	seen.By(caller.Name, string(caller.Role), caller.From)
	w, done := a.WriterFor(c)
	defer done()
	if err := a.handle(w, c); err != nil {
		wire.FailWith(w, err)
	}
}

// handle finds what a call is about, checks the caller's right to that, and calls the verb.
func (a *API) handle(w http.ResponseWriter, c *fleet.Call) error {
	if c.Expects.Plan != "" {
		a.ReadSoon(c.Context()) // an outdated replica would still show what was approved
	}
	err := a.resolve(c)
	if err == nil {
		err = a.allowed(c)
	}
	if err == nil {
		err = a.checkApproved(c)
	}
	// Compose always forces, and would report another user's volume as removed.
	isForced := wire.ParseBool(c.URL.Query().Get("force")) && !c.IsFromCompose()
	if wire.IsUnknown(err) && c.Row.May == fleet.OwnVolume && isForced {
		w.WriteHeader(http.StatusNoContent) // by force, the removal of a missing volume succeeds
		return nil
	}
	if err != nil {
		return err
	}
	c.Audit.On(c.Container.Name)
	if err := c.DropIgnoredBody(w); err != nil {
		return err
	}
	a.Readmit(c)
	return c.Row.Verb(w, c)
}
