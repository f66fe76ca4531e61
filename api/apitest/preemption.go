package apitest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

// SetLimits plugs the GPUs of [World.PlugGPUs], and gives everybody this limit.
func (w *World) SetLimits(limit settings.Limit) {
	w.Helper()
	s := settings.Default()
	s.ImageReplicas, s.Stopped, s.Limits = 1, settings.StoppedRests, settings.Limits{settings.Everybody: limit}
	w.Configure(s)
	w.PlugGPUs()
}

// BodyWithGPUs returns the body of a create for so many GPUs of n1. Labels and host begin with a comma, and add to the
// labels and to the HostConfig.
func BodyWithGPUs(n int, labels, host string) string {
	return fmt.Sprintf(`{"Image":"busybox","Labels":{"ddocker.node":"n1"%s},"HostConfig":{"DeviceRequests":[{"Driver":"nvidia","Count":%d,"Capabilities":[["gpu"]]}]%s}}`, labels, n, host)
}

// RunAs creates and starts a container as a user who is no administrator. Later requests come from that user, too.
func (w *World) RunAs(user, name, body string) {
	w.Helper()
	w.As(user, ledger.Member)
	w.Hosts[0].Create(name, body)
	w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/start", "")
	time.Sleep(time.Second)
}

// GiveNotice does once what a leader would do so that containers are preempted.
func (w *World) GiveNotice() {
	w.Helper()
	h, seen := w.Hosts[0], map[string]map[string]protocol.Activity{}
	h.API.AskActivities(context.Background(), fleet.EveryNode, func(node string, activities map[string]protocol.Activity) { seen[node] = activities })
	var next ledger.Command
	var due bool
	if h.Replica.View(func(l *ledger.Ledger) { next, due = h.Node.PlanPreemption(l, time.Now(), seen) }); !due {
		w.Fatal("no container has to make way")
	}
	w.Propose(next)
}

// BodyWithPorts returns the body of a create with n ports that the cluster chooses.
func BodyWithPorts(n int, labels string) string {
	var ports []string
	for i := range n {
		ports = append(ports, fmt.Sprintf(`"%d/tcp":[{}]`, 80+i))
	}
	return `{"Image":"busybox","Labels":{` + labels + `},"HostConfig":{"PortBindings":{` + strings.Join(ports, ",") + `}}}`
}

// LeaveSixPorts leaves the cluster six ports to choose from.
func (w *World) LeaveSixPorts() {
	s := settings.Default()
	s.ImageReplicas, s.StartPort = 1, 65530
	w.Configure(s)
}
