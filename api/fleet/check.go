package fleet

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// Only a container's holder can check it against its owner's rules. Here other nodes ask it beforehand.

const (
	// forecastPatience bounds a holder's forecast for all its containers.
	forecastPatience = 30 * time.Second
	// readmitPatience bounds the wait for a leader when a removed user is back.
	readmitPatience = 3 * time.Second
)

// Supposed is a change of rights that has not happened yet.
type Supposed = ledger.Supposed

// Forecast is what the holder says of one container after such a change.
type Forecast = local.Forecast

// CheckUse returns the holder's error for a use of its container, or else the real paths that a user could redirect.
func (a *Fleet) CheckUse(ctx context.Context, t ledger.Target, use ledger.Occasion) (held ledger.Approval, err error) {
	answer, err := a.Request(ctx, wire.Get, t.Node, local.PathCheck, url.Values{"container": {t.Container}, "use": {string(use)}}, nil)
	if err != nil {
		return nil, err
	}
	if answer.Status != http.StatusOK {
		return nil, wire.ReadError(answer.Response(nil))
	}
	err = json.Unmarshal(answer.Body.Bytes(), &held)
	return held, err
}

// FindRefusal returns why a container could not start for this cause, for a plan that has not stopped anything yet. If the
// holder does not answer soon, only the ledger is asked.
func (a *Fleet) FindRefusal(ctx context.Context, t ledger.Target, cause ledger.Occasion) error {
	if err := a.Local.CheckOwner(t.Placement, cause); err != nil || t.Container == "" || !a.Hosts.Answers(t.Node) {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, refusalPatience)
	defer cancel()
	if _, err := a.CheckUse(ctx, t, cause); local.IsRefusal(err) {
		return err
	}
	return nil
}

// ForecastStarts asks the holders whether containers could start after a change. Unanswered has the names of the hosts that
// do not answer. A container that no host has gets no forecast.
func (a *Fleet) ForecastStarts(ctx context.Context, change Supposed, containerIDs []string) (forecasts []Forecast, unanswered []string) {
	byNode := map[string][]string{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, id := range containerIDs {
			if t, refusal := l.Resolve(id); refusal == nil && t.Container != "" {
				byNode[t.Node] = append(byNode[t.Node], t.Container)
			}
		}
	})

	for host, answer := range a.askForecasts(ctx, change, byNode) {
		if answer == nil {
			unanswered = append(unanswered, host)
		} else {
			forecasts = append(forecasts, answer.Forecasts...)
		}
	}
	slices.Sort(unanswered)
	return forecasts, unanswered
}

// FindApprovals returns what a chown approves now. Unexamined has the names of the hosts whose paths may be missing.
func (a *Fleet) FindApprovals(ctx context.Context, change Supposed) (approved []ledger.Approve, unexamined []string) {
	byNode := map[string][]string{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, b := range change.Given {
			if n := l.NodeNamed(b.Host); n != nil && l.MayHavePaths(b) {
				byNode[n.Node] = nil
			}
		}
	})

	for host, answer := range a.askForecasts(ctx, change, byNode) {
		if answer != nil {
			approved = append(approved, answer.Approved...)
		}
		if answer == nil || answer.LacksPaths {
			unexamined = append(unexamined, host)
		}
	}
	slices.Sort(unexamined)
	return approved, unexamined
}

// askForecasts returns the answers by the hosts' names, with nil for a host that gives none.
func (a *Fleet) askForecasts(ctx context.Context, change Supposed, byNode map[string][]string) map[string]*local.ForecastAnswer {
	ctx, cancel := context.WithTimeout(ctx, forecastPatience)
	defer cancel()

	nodes, index := slices.Sorted(maps.Keys(byNode)), ledger.See(a.Cfg.Log, (*ledger.Ledger).Index)
	answers := make([]*local.ForecastAnswer, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		if !a.Hosts.Answers(node) {
			continue
		}
		asking.Go(func() {
			body := wire.Raw(local.ForecastRequest{Index: index, Change: change, Containers: byNode[node]})
			if answer, err := a.Request(ctx, wire.Post, node, local.PathForecast, nil, body); err == nil && answer.Status == http.StatusOK {
				_ = json.Unmarshal(answer.Body.Bytes(), &answers[i]) // a broken answer counts as none
			}
		})
	}
	asking.Wait()

	byHost := map[string]*local.ForecastAnswer{}
	for i, answer := range answers {
		byHost[a.Hosts.Name(nodes[i])] = answer
	}
	return byHost
}

// Readmit ends the removal of a caller who changes something through a host's socket: that host still lets the account in.
func (a *Fleet) Readmit(c *Call) {
	isChange := c.Row.Audited() && c.Method != wire.Get // downloads are audited too
	if !isChange || c.Caller.Proof == ByCertificate || !ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsRemoved(c.Caller.Name) }) {
		return
	}

	ctx, cancel := context.WithTimeout(c.Context(), readmitPatience)
	defer cancel()
	if _, err := a.Decide(ctx, ledger.Command{ReadmitUser: &ledger.ReadmitUser{Name: c.Caller.Name}}); err != nil {
		a.Log.Warn("a removed user is back, which is not recorded yet", "user", c.Caller.Name, "err", err)
	}
}
