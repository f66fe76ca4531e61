package containers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/docker/docker/pkg/namesgenerator"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
)

const (
	// placeTimeout bounds the reservation of a place.
	placeTimeout = time.Minute
	// slowPlace is how long a reservation takes before raft's servers are asked whether they answer.
	slowPlace = 200 * time.Millisecond
	// createTimeout bounds the create on its holder. Even a slow engine takes less.
	createTimeout = 11 * time.Minute
)

// createOnce reserves a place and asks its holder to make the container.
func (a *Containers) createOnce(c *fleet.Call, o *Order) (*wire.Recorder, error) {
	if !o.named {
		o.Reserve.Name = a.randomName()
		c.Audit.On(o.Reserve.Name)
	}

	// Go on if the client disconnects: a container that is only half made would have no owner to
	// remove it.
	life := context.WithoutCancel(c.Context())
	ctx, cancel := context.WithTimeout(life, placeTimeout)
	defer cancel()

	// A slow reservation usually waits for a new leader, because the machine of the old one died.
	// The ledger may choose that machine as the holder, so find out now which servers answer.
	slow := time.AfterFunc(slowPlace, func() { a.Hosts.AskServers(ctx) })
	defer slow.Stop()

	a.Cfg.Crash.At(crash.CreateAsked)
	p, index, err := a.place(ctx, o)
	if err != nil {
		return nil, a.addPredecessor(a.addVolumeBackup(err, o.Reserve.Volumes), o)
	}
	a.Cfg.Crash.At(crash.CreateReserved)

	// A late engine will do if the order names its host, or on the last try.
	o.tried = append(o.tried, p.Node)
	hasChoice := o.Reserve.Request.Host == "" && len(o.tried) < fleet.Tries
	if hasChoice && a.Hangs(ctx, p.Node) {
		return nil, a.abandon(ctx, p, errors.New("its Docker Engine does not answer"))
	}

	began, fetches := time.Now(), a.toBring(p) > 0
	answer, err := a.makeOn(life, p, index, findCreatePath(*c, o), o)
	o.last = attempt{p.ID, p.Node, time.Since(began)}
	if fetches && o.refusals.First == nil {
		o.last.took = 0 // the image had to be copied in any case
	}

	if err == nil && answer.Status == http.StatusCreated {
		a.annotateCreated(c, o, answer, p, index)
	}
	return answer, err
}

// makeOn asks the placement's holder to make the container. The holder first waits until it has
// applied the log up to index, where the reservation is.
func (a *Containers) makeOn(ctx context.Context, p *ledger.Placement, index uint64, path string, o *Order) (*wire.Recorder, error) {
	ctx, cancel := context.WithTimeout(ctx, createTimeout+a.FetchTime(p))
	defer cancel()
	query := url.Values{"name": {p.Name}, local.QueryPlacement: {p.ID}, wire.QueryIndex: {strconv.FormatUint(index, 10)}}
	if o.Platform != "" {
		query.Set("platform", o.Platform)
	}
	u := url.URL{Scheme: "http", Host: "ddocker", Path: path, RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(o.body))
	if err != nil {
		return nil, err
	}
	if !a.Reachable(p.Node) { // this was found out after the ledger chose it
		return nil, a.unreached(ctx, p, errors.New("it did not answer just now"))
	}
	if err := a.Hosts.CheckAlive(ctx, p.Node); err != nil {
		return nil, a.unreached(ctx, p, err)
	}
	if a.Silent(ctx, p.Node, fleet.Patience) {
		return nil, a.unreached(ctx, p, errors.New("its Docker Engine does not answer"))
	}
	resp, err := a.Hosts.Transport(p.Node).RoundTrip(req)
	if err != nil {
		return nil, a.lost(ctx, p, err)
	}
	defer resp.Body.Close()
	a.Hosts.NoteAnswer(p.Node)
	answer := &wire.Recorder{Headers: http.Header{"Content-Type": nil}, Status: resp.StatusCode}
	wire.PassOn(answer.Headers, resp.Header)
	if again := resp.Header.Get(wire.HeaderBusy); again != "" {
		answer.Headers.Set(wire.HeaderBusy, again)
	}
	if _, err := io.Copy(&answer.Body, io.LimitReader(resp.Body, wire.MaxBody)); err != nil {
		return nil, fmt.Errorf("create %s: the answer of host %s broke off; see \"ddocker ps -a\" for whether the container was created: %w", p.Name, a.Hosts.Name(p.Node), err)
	}
	a.Cfg.Crash.At(crash.CreateTold)
	return answer, nil
}

// errUnreached means that the holder got no request, so another host may be tried.
var errUnreached = errors.New("cannot be reached")

// unreached releases a placement whose holder got no request. No other host can be tried before
// that, because the placement holds the container's name.
func (a *Containers) unreached(ctx context.Context, p *ledger.Placement, err error) error {
	a.Cfg.Crash.At(crash.CreateUnreached)
	a.Hosts.Unreached(p.Node)
	return a.abandon(ctx, p, err)
}

// abandon is unreached for a holder that other creates may still choose.
func (a *Containers) abandon(ctx context.Context, p *ledger.Placement, err error) error {
	if kept := a.Cfg.Node.Abandon(ctx, p.ID); kept != nil {
		return fmt.Errorf("create %s: host %s cannot be reached (%w), and the reservation there is not released yet (%v): try again in a moment",
			p.Name, a.Hosts.Name(p.Node), err, kept)
	}
	a.Cfg.Crash.At(crash.CreateUnreserved)
	return fmt.Errorf("create %s: host %s %w: %w", p.Name, a.Hosts.Name(p.Node), errUnreached, err)
}

// lost releases the placement if the holder certainly got no request. Otherwise the holder may
// have started to make the container, and it confirms or releases the placement itself.
func (a *Containers) lost(ctx context.Context, p *ledger.Placement, err error) error {
	if fleet.NotSent(err) {
		return a.unreached(ctx, p, err)
	}
	return fmt.Errorf("create %s: the connection to host %s broke off; see \"ddocker ps -a\" for whether the container was created: %w", p.Name, a.Hosts.Name(p.Node), err)
}

// randomName returns a random name that is free, in Docker's style.
func (a *Containers) randomName() string {
	for retry := 0; ; retry++ {
		name := namesgenerator.GetRandomName(retry)
		taken := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.NameTaken(name) != nil })
		if !taken {
			return name
		}
		if retry > 8 {
			return name + strconv.Itoa(rand.IntN(1e9))
		}
	}
}
