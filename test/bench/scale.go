package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/client"
	"golang.org/x/sync/errgroup"

	"ddocker/api"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/nodetest"
	"ddocker/sched"
	"ddocker/test/lab"
)

const perHost = 20

// manyHosts returns the size of a large cluster.
func (b *bench) manyHosts() int { return b.size(200, 10) }

// mockedFleet is the API of one node in a large cluster, with engines in memory. In contrast to a
// real cluster, all engines share the process and the machine with the API.
type mockedFleet struct {
	api   *api.API
	log   *nodetest.Replica
	hosts []*mocked
	gpus  int // number on each host
	end   context.CancelFunc
	all   sync.WaitGroup
}

// mocked is one host of the fleet.
type mocked struct {
	id, name string
	twin     *enginetest.Twin
	engine   *engine.Engine
	asked    atomic.Int64
	ready    atomic.Pointer[[]byte] // if set, the answer to every request
	agent    http.Handler           // if set, it answers instead of the engine
}

// RoundTrip sends a request to the host, as another host's agent would.
func (s *mocked) RoundTrip(r *http.Request) (*http.Response, error) {
	s.asked.Add(1)
	if ready := s.ready.Load(); ready != nil {
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(*ready)), Request: r}, nil
	}
	if s.agent != nil {
		w := httptest.NewRecorder()
		s.agent.ServeHTTP(w, r)
		return w.Result(), r.Context().Err()
	}
	return s.engine.RoundTripper().RoundTrip(r)
}

// newFleet starts so many hosts, each with this number of GPUs.
func newFleet(ctx context.Context, hosts, gpus int) (f *mockedFleet, err error) {
	f = &mockedFleet{log: nodetest.NewLog().Replica(), gpus: gpus}
	ctx, f.end = context.WithCancel(ctx)
	defer func() {
		if err != nil {
			f.stop()
		}
	}()
	byID := map[string]*mocked{}
	for i := range hosts {
		s := &mocked{id: fmt.Sprintf("id-%03d", i), name: fmt.Sprintf("gpu%03d", i)}
		s.twin = enginetest.New(enginetest.Config{Name: s.name, API: wire.OwnVersion, NCPU: 64, Memory: 1 << 40})
		s.twin.AddImage(busybox)
		pipe := enginetest.Listen()
		f.all.Go(func() { s.twin.Serve(ctx, pipe) })
		if s.engine, err = engine.New(engine.Config{Dial: func(ctx context.Context) (net.Conn, error) { return pipe.Dial(ctx) }}); err != nil {
			return f, err
		}
		f.hosts, byID[s.id] = append(f.hosts, s), s
	}
	quiet := slog.New(slog.DiscardHandler)
	f.api = api.New(fleet.Config{
		Config: local.Config{
			Self: f.hosts[0].id, Name: f.hosts[0].name, Log: f.log, Engine: f.hosts[0].engine, Logger: quiet,
			GPUs: f.hosts[0].state(gpus), Usage: f.newMeter(f.hosts[0]),
		},
		Version: "bench", Raft: noServers{}, Peer: func(id string) http.RoundTripper { return byID[id] }, Alive: func(string) bool { return true },
		Caller: func(*http.Request) (fleet.Caller, error) { return fleet.Caller{Name: "alice", Role: ledger.Admin}, nil },
	})
	f.all.Go(func() { f.api.Run(ctx) })
	return f, f.fill(ctx)
}

func (f *mockedFleet) stop() {
	f.end()
	for _, s := range f.hosts {
		s.twin.Unhang()
		if s.engine != nil {
			s.engine.Close()
		}
	}
	f.all.Wait()
}

// fill creates the containers and enters them in the ledger.
func (f *mockedFleet) fill(ctx context.Context) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(runtime.NumCPU())
	for _, s := range f.hosts {
		all.Go(func() error { return f.fillHost(ctx, s) })
	}
	return all.Wait()
}

func (f *mockedFleet) fillHost(ctx context.Context, s *mocked) error {
	cores := make([]int, 64)
	for i := range cores {
		cores[i] = i
	}
	err := f.propose(ctx, ledger.Command{Register: &ledger.Register{
		Node: s.id, Name: s.name, Address: s.id + ":7000", Capacity: ledger.Capacity{Cores: sched.CPUs(cores...), Memory: 1 << 40, GPUs: s.gpus(f.gpus)},
	}})
	if err != nil {
		return err
	}
	docker, err := client.NewClientWithOpts(client.WithHTTPClient(&http.Client{Transport: s.engine.RoundTripper()}), client.WithVersion("1.41"))
	if err != nil {
		return err
	}
	for i := range perHost {
		name := fmt.Sprintf("job-%s-%d", s.name, i)
		made, err := docker.ContainerCreate(ctx, sleeper(s.name), nil, nil, nil, name)
		if err == nil {
			err = docker.ContainerStart(ctx, made.ID, container.StartOptions{})
		}
		if err == nil {
			err = f.propose(ctx, ledger.Command{Reserve: &ledger.Reserve{
				Placement: name, Name: name, Image: busybox, Owner: "alice", Candidates: []string{s.id},
				Request: sched.Request{GPUs: make([]sched.GPURequest, min(1, max(0, f.gpus-i)))},
			}})
		}
		if err == nil {
			err = f.propose(ctx, ledger.Command{Confirm: &ledger.Confirm{Placement: name, Container: made.ID}})
		}
		if err != nil {
			return fmt.Errorf("fill %s: %w", s.name, err)
		}
	}
	return nil
}

func (f *mockedFleet) propose(ctx context.Context, c ledger.Command) error {
	_, _, err := f.log.Propose(ctx, c)
	return err
}

// list sends a request to the API and checks the number of rows. each is a text that every row
// contains once.
func (f *mockedFleet) list(took *sample, path, each string, rows int) error {
	w := httptest.NewRecorder()
	began := time.Now()
	f.api.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	took.add(time.Since(began))
	if n := bytes.Count(w.Body.Bytes(), []byte(each)); n != rows || w.Code != http.StatusOK {
		return fmt.Errorf("GET %s: %d, %d rows, not %d: %.200s", path, w.Code, n, rows, w.Body.String())
	}
	return nil
}

// ps requests the list of all containers.
func (f *mockedFleet) ps(took *sample) error {
	return f.list(took, "/v1.41/containers/json?all=1", `"Names":`, len(f.hosts)*perHost)
}

// scale measures lists over many hosts.
func (b *bench) scale(ctx context.Context) error {
	if err := b.listFleet(ctx); err != nil {
		return err
	}
	return b.compareScale(ctx)
}

// benchmarkTime matches the result of a Go benchmark.
var benchmarkTime = regexp.MustCompile(`(\d+) ns/op`)

// compareScale lets BenchmarkListOverFleet of both commits take turns, because a fleet runs within one process.
func (b *bench) compareScale(ctx context.Context) error {
	root, err := lab.Root()
	if err := errors.Join(err, b.buildBefore()); err != nil {
		return err
	}
	var programs [2]string
	for side, source := range []string{root, filepath.Dir(b.beforeBin)} {
		programs[side] = filepath.Join(b.dir, fmt.Sprint("scale", side))
		if out, err := exec.CommandContext(ctx, "go", "-C", source, "test", "-c", "-vet=off", "-o", programs[side], "./test/bench").CombinedOutput(); err != nil {
			return fmt.Errorf("build the benchmark in %s: %w: %s", source, err, out)
		}
	}
	var took [2]sample
	err = alternate(b.n, func(side int) error {
		out, err := exec.CommandContext(ctx, programs[side], "-test.run=^$", "-test.bench=ListOverFleet", fmt.Sprintf("-test.benchtime=%dx", b.size(10, 1))).CombinedOutput()
		found := benchmarkTime.FindSubmatch(out)
		if err != nil || found == nil {
			return fmt.Errorf("run the benchmark: %v: %s", err, out)
		}
		mean, err := time.ParseDuration(string(found[1]) + "ns")
		took[side].add(mean)
		return err
	})
	if err != nil {
		return err
	}
	b.paired("docker ps -a, 200 hosts", took)
	return nil
}

// listFleet measures each kind of list, also while a host hangs.
func (b *bench) listFleet(ctx context.Context) error {
	f, err := newFleet(ctx, b.manyHosts(), 0)
	if err != nil {
		return err
	}
	defer f.stop()
	held, err := b.listed(fmt.Sprintf("docker ps -a, %d hosts × %d containers", len(f.hosts), perHost), f.ps)
	if err != nil {
		return err
	}
	if _, err := b.listed("  docker images", func(took *sample) error {
		return f.list(took, "/v1.41/images/json", `"RepoTags":`, 1)
	}); err != nil {
		return err
	}
	if _, err := b.listed("  docker network ls", func(took *sample) error {
		return f.list(took, "/v1.41/networks", `"Scope":`, 3)
	}); err != nil {
		return err
	}
	if err := b.oneHung(f, held); err != nil {
		return err
	}
	for _, s := range f.hosts[1:] {
		if err := s.prepare(ctx); err != nil {
			return err
		}
	}
	_, err = b.listed("  the asking node's part of docker ps -a", f.ps)
	return err
}

// prepare makes the host answer without its engine from now on.
func (s *mocked) prepare(ctx context.Context) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://docker/v1.41/containers/json?all=1", nil)
	if err != nil {
		return err
	}
	resp, err := s.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	s.ready.Store(&body)
	return err
}

// listed measures a list.
func (b *bench) listed(what string, list func(*sample) error) (took sample, err error) {
	for range 3 * b.n {
		if err := list(&took); err != nil {
			return took, err
		}
	}
	b.report(what, took.median(), "%.0f ms", took.String())
	return took, nil
}

// oneHung measures the first list after an engine hangs, and the ones after that.
func (b *bench) oneHung(f *mockedFleet, healthy sample) error {
	first, later := sample{}, sample{}
	hung := f.hosts[len(f.hosts)/2]
	for range b.few() {
		hung.twin.Hang()
		if err := f.ps(&first); err != nil {
			return err
		}
		for range 3 {
			if err := f.ps(&later); err != nil {
				return err
			}
		}
		hung.twin.Unhang()
		if err := f.found(hung); err != nil {
			return err
		}
	}
	b.report("  one host hung: the first list, over a healthy one", first.median()-healthy.median(), "%.0f ms", first.String())
	b.report("  one host hung: all further lists, over a healthy one", later.median()-healthy.median(), "%.0f ms", later.String())
	return nil
}

// found returns when the host gets requests again.
func (f *mockedFleet) found(s *mocked) error {
	end := time.Now().Add(time.Minute)
	for time.Now().Before(end) {
		before := s.asked.Load()
		if err := f.ps(new(sample)); err != nil {
			return err
		}
		if s.asked.Load() > before {
			return nil
		}
	}
	return errors.New("the host answers again, but gets no requests")
}
