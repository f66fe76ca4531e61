package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// ping answers that the cluster is there, and which newest API version all of its engines speak.
// docker asks for that before everything else.
func (a *Cluster) ping(w http.ResponseWriter, c *fleet.Call) error {
	h := w.Header()
	speaks := a.Hosts.Common(c.Context())
	if speaks.Newest == "" { // without a version, clients assume a very old one
		a.Hosts.AskRange(c.Context(), a.Cfg.Self, fleet.PingLateness)
		speaks = a.Hosts.Common(c.Context())
	}
	if speaks.Newest != "" {
		h.Set("Api-Version", speaks.Newest)
	}
	h.Set("Docker-Experimental", "false")
	own := a.Hosts.Own()
	if own.Builder != "" { // builds that are requested here run on this node's engine
		h.Set("Builder-Version", own.Builder)
	}
	if own.Swarm {
		h.Set("Swarm", "inactive") // see refuseSwarm
	}
	h.Set("Ostype", "linux")
	h.Set("Cache-Control", "no-cache, no-store, must-revalidate")
	h.Set("Pragma", "no-cache")
	h.Set("Content-Type", "text/plain; charset=utf-8")
	if c.Method == wire.Head {
		h.Set("Content-Length", "0")
		return nil
	}
	io.WriteString(w, "OK")
	return nil
}

// askVersion returns the answer of this node's engine to the call, or of another one if that is late.
func (a *Cluster) askVersion(c *fleet.Call) ([]byte, error) {
	nodes := a.StandIns()
	if len(nodes) > 0 && a.Hosts.Answers(a.Cfg.Self) && !a.Unschedulable(a.Cfg.Self) {
		nodes = slices.Insert(nodes, 0, a.Cfg.Self)
	}
	for _, node := range nodes {
		soon, cancel := context.WithTimeout(c.Context(), fleet.OwnPatience)
		body, err := a.Hosts.Do(soon, http.MethodGet, node, c.EnginePath(""), nil)
		if cancel(); err == nil {
			return body, nil
		}
	}
	if a.Unschedulable(a.Cfg.Self) && a.Silent(c.Context(), a.Cfg.Self, fleet.PingLateness) {
		return nil, errors.New(`see "ddocker nodes"`)
	}
	return a.Hosts.GetOf(c.Context(), a.Cfg.Self, c.EnginePath(""), 0)
}

// version answers with the version of an engine: see askVersion. The API versions are those that all
// engines speak, and ddocker is among the components.
func (a *Cluster) version(w http.ResponseWriter, c *fleet.Call) error {
	body, err := a.askVersion(c)
	var v wire.Row
	if err == nil {
		err = json.Unmarshal(body, &v)
	}
	if err != nil {
		return wire.Refusef(http.StatusBadGateway, "the Docker Engine of %s does not answer: %s", a.Cfg.Name, err)
	}
	var components []json.RawMessage
	json.Unmarshal(v["Components"], &components)
	speaks := a.Hosts.Common(c.Context())
	for i := range components {
		components[i] = speaks.InComponent(components[i])
	}
	if speaks.Newest != "" {
		v["ApiVersion"], v["MinAPIVersion"] = wire.Raw(speaks.Newest), wire.Raw(speaks.Oldest)
	}
	v["Components"] = wire.Raw(append(components, wire.Raw(map[string]any{
		"Name": "ddocker", "Version": a.Cfg.Version, "Details": map[string]string{"Node": a.Cfg.Name},
	})))
	wire.Reply(w, http.StatusOK, v)
	return nil
}

// info answers with the information of this node's engine, but with the sums of all engines.
// Goroutines and open files are those of this agent, which is the daemon that the client talks to.
func (a *Cluster) info(w http.ResponseWriter, c *fleet.Call) error {
	sums := map[string]int64{"Containers": 0, "ContainersRunning": 0, "ContainersPaused": 0, "ContainersStopped": 0, "NCPU": 0, "MemTotal": 0}
	var mine wire.Row
	runtimes := wire.Row{}
	var status [][2]string
	var warnings []string
	images := make(chan int, 1) // counted while the hosts are asked
	go func() { images <- a.imageCount(c) }()
	answers := a.Hosts.Each(c.Context(), c.EnginePath(""), nil)
	none := !slices.ContainsFunc(answers, func(one fleet.Answer) bool { return one.Err == nil })
	for _, one := range answers {
		// If no other engine can replace this node's own, wait longer for it.
		if none && one.ID == a.Cfg.Self && !wire.IsEngineError(one.Err) && !a.Silent(c.Context(), one.ID, fleet.PingLateness) {
			one.Body, one.Err = a.Hosts.GetOf(c.Context(), one.ID, c.EnginePath(""), 0)
		}
		var info wire.Row
		if one.Err != nil || json.Unmarshal(one.Body, &info) != nil {
			warnings = append(warnings, fmt.Sprintf("WARNING: host %s is unreachable", one.Name))
			status = append(status, [2]string{one.Name, "unreachable"})
			continue
		}
		if mine == nil || one.ID == a.Cfg.Self {
			mine = info
		}
		var own wire.Row
		json.Unmarshal(info["Runtimes"], &own)
		maps.Copy(runtimes, own)
		for key := range sums {
			var n int64
			json.Unmarshal(info[key], &n)
			sums[key] += n
		}
		archived := int64(ledger.See(a.Cfg.Log, func(l *ledger.Ledger) int { return l.CountDormant(one.ID) }))
		sums["Containers"] += archived
		sums["ContainersStopped"] += archived
		status = append(status, [2]string{one.Name, "up"})
	}
	if mine == nil {
		return wire.Refusef(http.StatusBadGateway, "the Docker Engine of %s does not answer", a.Cfg.Name)
	}
	if a.OnlyOwn(c) {
		maps.Copy(sums, a.countOwn(c))
	}
	for key, n := range sums {
		mine[key] = wire.Raw(n)
	}
	mine["Images"], mine["Runtimes"] = wire.Raw(<-images), wire.Raw(runtimes) // a container is placed on a host that has its runtime
	var own []string
	json.Unmarshal(mine["Warnings"], &own)
	mine["Warnings"], mine["SystemStatus"] = wire.Raw(append(own, warnings...)), wire.Raw(status)
	mine["NGoroutines"], mine["NFd"] = wire.Raw(runtime.NumGoroutine()), wire.Raw(openFiles())
	wire.Reply(w, http.StatusOK, mine)
	return nil
}

// countOwn counts the containers that the caller may see, in the fields of an engine's info.
func (a *Cluster) countOwn(c *fleet.Call) map[string]int64 {
	list := *c
	list.Request = c.Clone(c.Context())
	list.URL.RawQuery = "all=1"
	list.Row = &fleet.Route{Method: wire.Get, Path: wire.PathContainers}
	answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
	a.containers.ListContainers(answer, &list)
	var rows []struct{ State string }
	json.Unmarshal(answer.Body.Bytes(), &rows) // an error has no rows
	counts := map[string]int64{"Containers": int64(len(rows)), "ContainersRunning": 0, "ContainersPaused": 0, "ContainersStopped": 0}
	for _, r := range rows {
		switch r.State {
		case "running", "restarting":
			counts["ContainersRunning"]++
		case "paused":
			counts["ContainersPaused"]++
		default:
			counts["ContainersStopped"]++
		}
	}
	return counts
}

// openFiles returns how many files and connections this process has open. Like an engine, it
// returns -1 if that is not known.
func openFiles() int {
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return -1
	}
	return len(open)
}

// imageCount counts the images that "docker images -a" lists.
func (a *Cluster) imageCount(c *fleet.Call) int {
	images, err := a.images.ListAll(c, url.Values{"all": {"1"}, local.QueryNamesOnly: {"1"}})
	if err != nil {
		a.Log.Warn("could not count the images", "err", err)
	}
	return len(a.images.VisibleImages(c, images))
}

// noPlugins answers like an engine without plugins, because a plugin belongs to a single host.
func (a *Cluster) noPlugins(w http.ResponseWriter, _ *fleet.Call) error {
	wire.Reply(w, http.StatusOK, []string{})
	return nil
}

// refuseSwarm answers like an engine that is not in a swarm.
func (a *Cluster) refuseSwarm(w http.ResponseWriter, _ *fleet.Call) error {
	return wire.Refusef(http.StatusServiceUnavailable, "This node is not a swarm manager. ddocker places containers without a swarm.")
}
