package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/network/mesh"
	"ddocker/network/mesh/names"
	"ddocker/node/host"
)

// pathNetworks is the route on which a node makes another one follow the ledger with its networks.
const pathNetworks = "/rpc/networks"

// dismantleTimeout limits the removal of devices and sockets.
const dismantleTimeout = 10 * time.Second

// buildMesh returns the parts that carry the networks which spread, and a function that ends them.
func (a *agent) buildMesh() (parts host.Spreading, end func() error) {
	parts, end = a.Cfg.Spreading, func() error { return nil }
	if a.Cfg.Machine == nil { // it is not simulated
		devices := newMesh(&a.Cfg)
		server := names.New(names.Config{Find: a.findResolver, Alive: a.carriesPackets, Logger: a.Cfg.Logger})
		parts = host.Spreading{Mesh: devices, Names: server, CheckNames: sync.OnceValue(names.Check), Routes: mesh.Routes, Ping: devices.ProbeAgain}
		parts.Guard = newGuard(a.Cfg.DataDir, a.Cfg.Logger)
		parts.HasRDMA = func() bool { return hasActiveRDMA(os.DirFS("/")) }
		a.mesh, end = devices, func() error { return errors.Join(server.Close(), devices.Close()) }
	}
	parts.NetworksFile, parts.SyncNetworks = filepath.Join(a.Cfg.DataDir, membership.FileNetworks), a.syncNetworks
	return parts, end
}

func newMesh(cfg *link.Config) *mesh.Mesh {
	return mesh.New(mesh.Config{KeyFile: filepath.Join(cfg.DataDir, membership.FileMeshKey), RunDir: filepath.Dir(cfg.Socket), Logger: cfg.Logger})
}

func (a *agent) findResolver(ctx context.Context, container string) (c names.Container, err error) {
	c.PID, c.ResolvConf, err = a.engine.FindResolver(ctx, container)
	return c, err
}

// dismantle removes the devices, sockets and firewall rules of a host that is not in its cluster any more.
func dismantle(parts host.Spreading) (err error) {
	if parts.Guard != nil {
		err = parts.Guard.Remove()
	}
	if parts.Mesh == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), dismantleTimeout)
	defer cancel()
	return errors.Join(err, parts.Names.Set(ctx, names.Table{}), parts.Mesh.Apply(ctx, mesh.Plan{}))
}

// dismantleLeft is dismantle for an agent that cannot be built, because its host has left or was removed.
func dismantleLeft(cfg *link.Config) error {
	if cfg.Machine != nil {
		return dismantle(cfg.Spreading)
	}
	devices, server := newMesh(cfg), names.New(names.Config{Logger: cfg.Logger})
	return errors.Join(dismantle(host.Spreading{Mesh: devices, Names: server, Guard: newGuard(cfg.DataDir, cfg.Logger)}), server.Close(), devices.Close())
}

type networksMessage struct {
	Index uint64 `json:"index,omitempty"`
	Fault string `json:"fault,omitempty"`
}

func (a *agent) syncNetworks(ctx context.Context, node string, index uint64) (fault string, err error) {
	var reply networksMessage
	err = link.Post(ctx, link.NodeTransport{Transport: a.Transport, ID: node}, "http://node"+pathNetworks, networksMessage{Index: index}, &reply)
	return reply.Fault, err
}

func (a *agent) serveNetworks(ctx context.Context, asked networksMessage) (reply networksMessage, err error) {
	reply.Fault, err = a.node.Networks.Follow(ctx, asked.Index)
	return reply, err
}
