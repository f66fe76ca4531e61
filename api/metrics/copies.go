package metrics

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/usage"
)

// The days of each meter are kept by the live hosts that rank highest for it, beside the host that
// counts them. Every host sends these replicas what they lack of all that it has. So the days of a
// host that is gone move on when their replicas go, too.

const (
	replicas = 3
	// maxAsked bounds the hosts that are asked to keep one meter in one round.
	maxAsked = 2 * replicas
	// copyEvery bounds what is lost when a host dies for good.
	copyEvery = time.Minute
	// checkEvery is how often a host compares its copies with the replicas while the same hosts are alive.
	checkEvery = 10 * time.Minute
	// sendingTime is how long one host may take to store a year.
	sendingTime = time.Minute
	// lastWords is how long an agent that stops tries to send its last minute.
	lastWords = time.Second
)

// Count runs this host's meter, and keeps copies of its days on other hosts, until ctx ends.
func Count(ctx context.Context, f *fleet.Fleet) {
	a := server{f}
	var copying sync.WaitGroup
	copying.Go(func() { a.keepCopying(ctx) })
	a.Cfg.Usage.Run(ctx)
	copying.Wait()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWords)
	defer cancel()
	if err := a.spreadOwn(last, a.possibleReplicas()); err != nil {
		a.Log.Debug("last minute of usage not copied", "err", err)
	}
}

func (a server) keepCopying(ctx context.Context) {
	var before []string
	for checked := time.Now(); clock.Tick(ctx, copyEvery); {
		hosts := a.possibleReplicas()
		err := a.spreadOwn(ctx, hosts)
		if !slices.Equal(hosts, before) || time.Since(checked) >= checkEvery {
			err = errors.Join(err, a.spreadCopies(ctx, hosts))
			before, checked = hosts, time.Now()
		}
		if err != nil {
			a.Log.Debug("usage not copied yet", "err", err)
		}
	}
}

// HandOver gives all days that this host has to other hosts, because it leaves. After an error, some
// may be on no other host.
func HandOver(ctx context.Context, f *fleet.Fleet) error {
	a := server{f}
	others := slices.DeleteFunc(a.possibleReplicas(), func(id string) bool { return id == a.Cfg.Self })
	return errors.Join(a.spreadOwn(ctx, others), a.spreadCopies(ctx, others))
}

// TakeOver fetches the last days of a node that is about to be removed, if it still answers.
func TakeOver(ctx context.Context, f *fleet.Fleet, node string) error {
	a := server{f}
	list, err := a.readMeters(ctx, node)
	if err != nil || list.Own == "" {
		return err
	}
	records, err := a.readDays(ctx, node, url.Values{local.QueryMeter: {list.Own}, local.QueryLast: {"2"}})
	if err != nil {
		return err
	}
	return a.Cfg.Usage.Keep(ctx, records)
}

// Import stores the days of a backup on this host, and then tries to give them to their replicas.
func Import(ctx context.Context, f *fleet.Fleet, records []usage.Record) error {
	a := server{f}
	if err := a.Cfg.Usage.Keep(ctx, records); err != nil || len(records) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sendingTime)
	defer cancel()
	if err := a.spreadCopies(ctx, a.possibleReplicas()); err != nil {
		a.Log.Debug("restored usage not copied yet", "err", err)
	}
	return nil
}

// possibleReplicas returns the nodes that are alive.
func (a server) possibleReplicas() (ids []string) {
	for _, n := range ledger.See(a.Cfg.Log, (*ledger.Ledger).Nodes) {
		if n.Node == a.Cfg.Self || a.Cfg.Alive(n.Node) {
			ids = append(ids, n.Node)
		}
	}
	return ids
}

func (a server) spreadOwn(ctx context.Context, hosts []string) error {
	id, err := a.Cfg.Usage.EnsureID()
	if id == "" {
		return err
	}
	return a.spread(ctx, id, hosts)
}

func (a server) spreadCopies(ctx context.Context, hosts []string) error {
	ids, err := a.Cfg.Usage.Copies()
	for _, id := range ids {
		err = cmp.Or(a.spread(ctx, id, hosts), err)
	}
	return err
}

var errNoReplica = errors.New("no other host that is up runs a ddocker new enough to keep copies")

// spread sends the replicas of a meter what they lack. A host that fails is replaced by the next in
// rank. This host drops its copy if enough hosts above it have everything. Spread fails if no other host has it.
func (a server) spread(ctx context.Context, meter string, hosts []string) error {
	mine, err := a.Cfg.Usage.Totals(meter)
	if err != nil {
		return err
	}
	ranked := rank(meter, hosts)
	others, self, failure := 0, 0, errNoReplica
	for _, node := range ranked[:min(len(ranked), maxAsked)] {
		if others+self == replicas {
			break
		}
		if node == a.Cfg.Self {
			self++
		} else if err := a.send(ctx, node, meter, mine); err == nil {
			others++
		} else {
			failure = err
		}
	}
	switch {
	case others == 0:
		return failure
	case others == replicas && slices.Contains(hosts, a.Cfg.Self):
		return a.Cfg.Usage.Drop(meter, mine)
	}
	return nil
}

// rank orders hosts by rendezvous hashing: a host that comes or goes does not change the order of the others.
func rank(meter string, hosts []string) []string {
	weights := map[string][]byte{}
	for _, id := range hosts {
		sum := sha256.Sum256([]byte(meter + id))
		weights[id] = sum[:]
	}
	return slices.SortedFunc(slices.Values(hosts), func(a, b string) int { return bytes.Compare(weights[a], weights[b]) })
}

// send gives a node the days of a meter that it lacks.
func (a server) send(ctx context.Context, node, meter string, mine usage.Totals) error {
	var theirs usage.Totals
	if err := a.read(ctx, node, local.PathUsageTotals, url.Values{local.QueryMeter: {meter}}, &theirs); err != nil {
		return err
	}
	records, err := a.Cfg.Usage.Export(meter, a.Cfg.Name, mine.NewerThan(theirs))
	if err != nil || len(records) == 0 {
		return err
	}
	var body bytes.Buffer
	if err := usage.WriteRecords(&body, records); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sendingTime)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://ddocker"+local.PathUsageDays, &body)
	if err != nil {
		return err
	}
	resp, err := a.Hosts.Transport(node).RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		var refusal struct{ Message string }
		json.NewDecoder(http.MaxBytesReader(nil, resp.Body, wire.MaxBody)).Decode(&refusal) // the status says enough without it
		return &wire.StatusError{Status: resp.StatusCode, Message: cmp.Or(refusal.Message, resp.Status)}
	}
	return nil
}
