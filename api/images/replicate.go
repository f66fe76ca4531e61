package images

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/image"
	"ddocker/protocol"
)

// replicate copies an image to more hosts at the same time and streams their progress. If one host
// fails, the others continue.
func (a *Images) replicate(w http.ResponseWriter, c *fleet.Call) error {
	found, err := a.FindPublished(c.Context(), c.Ref)
	if err == nil {
		_, err = a.Copies(c.Context(), found, c.Ref)
	}
	var targets []fleet.Host
	if err == nil {
		targets, err = a.replicaTargets(c, found)
	}
	if err != nil {
		return err
	}
	out := &wire.Messages{W: w}
	if len(targets) == 0 {
		_, have := a.lacking(found)
		out.Status("", "Image %s is on %s already", c.Ref, hostCount(have, ""))
	} else {
		out.Status("", "Copying image %s to %s", c.Ref, hostCount(len(targets), "more "))
	}
	var bringing sync.WaitGroup
	for _, to := range targets {
		bringing.Go(func() {
			end := protocol.HostMessage{Host: to.Name, Done: true}
			if err := a.replicateTo(c, found, to, out); err != nil {
				end.Done, end.Error = false, wire.Tell(w, err)
			}
			out.WriteHost(end)
		})
	}
	bringing.Wait()
	return nil
}

// hostCount returns "1 host" or "N hosts", with more before the noun.
func hostCount(n int, more string) string {
	if n == 1 {
		return "1 " + more + "host"
	}
	return fmt.Sprintf("%d %shosts", n, more)
}

// replicateTo copies an image to one host and reports the progress to the client.
func (a *Images) replicateTo(c *fleet.Call, found ledger.FoundImage, to fleet.Host, out *wire.Messages) error {
	if !a.Hosts.Answers(to.ID) && a.awaitEngine(c.Context(), to.ID) != nil {
		return errors.New("it does not answer: see \"ddocker nodes\"")
	}
	return wire.Follow(func(report func(image.Progress)) error {
		return a.bring(c.Context(), to.ID, found.ID, found.Name, disk.ForImage, report)
	}, func(list []image.Progress) {
		for _, p := range list {
			out.WriteHost(protocol.HostMessage{
				Host: to.Name, Status: p.Status, ID: to.Name + " " + ledger.Short(p.Layer),
				Progress: &protocol.Progress{Current: p.Current, Total: p.Total},
			})
		}
	})
}

// replicaTargets returns the hosts that should get the image. With the parameter hosts, these are the
// named hosts, even if the ledger says that they have it. With all, these are all hosts without it.
// With n, it returns as many as are missing to n copies. Without any, n is the cluster's setting.
func (a *Images) replicaTargets(c *fleet.Call, found ledger.FoundImage) ([]fleet.Host, error) {
	query := c.URL.Query()
	lacking, have := a.lacking(found)
	if wire.ParseBool(query.Get("all")) {
		return lacking, nil
	}
	if names := query.Get("hosts"); names != "" {
		return a.namedHosts(strings.Split(names, ","))
	}
	lacking = slices.DeleteFunc(lacking, func(h fleet.Host) bool { return !a.Hosts.Answers(h.ID) })
	wanted := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) int { return min(l.Settings().ImageReplicas, have+len(lacking)) })
	if n := query.Get("n"); n != "" {
		var err error
		if wanted, err = strconv.Atoi(n); err != nil || wanted < 1 {
			return nil, wire.Invalid("%q is not a valid number of hosts", n)
		}
	}
	if wanted > have+len(lacking) {
		return nil, wire.Invalid("image %s cannot be on %d hosts: only %d answer, see \"ddocker nodes\"", c.Ref, wanted, have+len(lacking))
	}
	return lacking[:max(0, wanted-have)], nil
}

// lacking returns the hosts without the image, the best target first, and the
// number of hosts that have it and answer.
func (a *Images) lacking(found ledger.FoundImage) (list []fleet.Host, have int) {
	var closed []fleet.Host
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		hosts := a.CopyHosts(l)
		for _, n := range l.Nodes() {
			switch h := (fleet.Host{ID: n.Node, Name: n.Name}); {
			case n.HasImage(found.ID):
				if a.Hosts.Answers(n.Node) {
					have++
				}
			case hosts.Accepts(n.Node):
				list = append(list, h)
			default:
				closed = append(closed, h)
			}
		}

		rank := hosts.Ranking(copyplan.Item{Kind: copyplan.UsedImage, ID: found.ID})
		slices.SortStableFunc(list, func(x, y fleet.Host) int { return rank(x.ID, y.ID) })
	})
	return append(list, closed...), have
}

// namedHosts returns the hosts with these names, each once.
func (a *Images) namedHosts(names []string) (list []fleet.Host, err error) {
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	if len(names) == 0 {
		return nil, wire.Invalid("no host is named: see \"ddocker nodes\"")
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, name := range names {
			n := l.NodeNamed(name)
			if n == nil {
				err = &ledger.Refusal{Code: ledger.Unknown, Message: fmt.Sprintf("No such node: %s: see \"ddocker nodes\"", name)}
				return
			}
			if at := (fleet.Host{ID: n.Node, Name: n.Name}); !slices.Contains(list, at) {
				list = append(list, at)
			}
		}
	})
	return list, err
}
