package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"syscall"
	"time"

	"ddocker/api"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

const (
	lookers = 10
	// lookFor is the length of a sample, in seconds. One more container joins the queue in each.
	lookFor = 6
)

// noServers is a raft in which no host has a role.
type noServers struct{ fleet.Raft }

func (noServers) Status() consensus.Status { return consensus.Status{} }

func (noServers) Servers() []consensus.Server { return nil }

// page measures the data of "ddocker web": the first picture, for which all hosts are asked, and the work of
// the asked node while people look.
func (b *bench) page(ctx context.Context) error {
	f, err := newFleet(ctx, b.manyHosts(), gpusPerHost)
	if err != nil {
		return err
	}
	defer f.stop()
	f.behindAgents()
	for _, s := range f.hosts {
		if err := s.prepareReadings(); err != nil {
			return err
		}
	}
	cfg := f.api.Cfg
	var first sample
	for range 3 * b.n {
		fresh := &mockedFleet{api: api.New(cfg)}
		if err := fresh.list(&first, protocol.PathNow, `"State":"running"`, len(f.hosts)*perHost); err != nil {
			return err
		}
	}
	b.report(fmt.Sprintf("the page's first data, %d hosts × %d GPUs, %d containers", len(f.hosts), gpusPerHost, perHost), first.median(), "%.0f ms", first.String())

	people := audience{api: api.New(cfg)}
	if err := people.look(1); err != nil {
		return err
	}
	runtime.GC() // of the first pictures
	load := sample{unit: "%"}
	for i := range b.few() {
		if err := f.propose(ctx, ledger.Command{Reserve: &ledger.Reserve{
			Placement: fmt.Sprint("waits-", i), Name: fmt.Sprint("waits-", i), Image: busybox, Owner: "bob", Candidates: []string{f.hosts[i%len(f.hosts)].id},
			Wait: true, Request: sched.Request{GPUs: make([]sched.GPURequest, 1+i%2)},
		}}); err != nil {
			return err
		}
		began, used := time.Now(), ownCPU()
		if err := people.look(b.size(lookFor, 1)); err != nil {
			return err
		}
		load.values = append(load.values, 100*float64(ownCPU()-used)/float64(time.Since(began)))
	}
	b.report("  of a core, while ten people look", load.median(), "%.2f %%", load.String())
	return nil
}

// prepareReadings makes the host answer without its engine, with a full hour for each GPU, and with another
// utilization than the time before.
func (s *mocked) prepareReadings() error {
	w := httptest.NewRecorder()
	s.agent.ServeHTTP(w, httptest.NewRequest(http.MethodGet, local.PathReadings, nil))
	var all local.Readings
	if err := json.Unmarshal(w.Body.Bytes(), &all); err != nil {
		return err
	}
	var answers [2][]byte
	for n := range answers {
		for i := range all.GPUs {
			all.GPUs[i].Utilization, all.GPUs[i].Hour = new(gpuBusy+n), make([]byte, 60)
		}
		answers[n] = wire.Raw(all)
	}
	s.agent = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(answers[s.asked.Load()%2]) })
	return nil
}

// audience is people who each ask for the changes once a second, as the page does.
type audience struct {
	api    *api.API
	stamps [lookers]string
	body   bytes.Buffer
}

var stampField = regexp.MustCompile(`"Stamp":"([^"]+)"`)

func (a *audience) look(seconds int) error {
	tick := time.NewTicker(time.Second / lookers)
	defer tick.Stop()
	for i := range seconds * lookers {
		<-tick.C
		a.body.Reset()
		w := &httptest.ResponseRecorder{Body: &a.body}
		a.api.ServeHTTP(w, httptest.NewRequest(http.MethodGet, protocol.PathNow+"?since="+a.stamps[i%lookers], nil))
		stamp := stampField.FindSubmatch(a.body.Next(200))
		if stamp == nil {
			return fmt.Errorf("GET %s: %d, without a stamp", protocol.PathNow, w.Code)
		}
		a.stamps[i%lookers] = string(stamp[1])
	}
	return nil
}

// ownCPU returns the processor time of this process, more exactly than cpuTime.
func ownCPU() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
