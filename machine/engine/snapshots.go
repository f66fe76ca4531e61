package engine

import (
	"context"
	"fmt"
	"strings"

	introspection "github.com/containerd/containerd/api/services/introspection/v1"
	snapshots "github.com/containerd/containerd/api/services/snapshots/v1"
	"github.com/docker/docker/api/types/system"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// An engine with containerd's store does not say where a container's files are, so its containerd is asked. The calls
// in this file only read.

func dialContainerd(info system.Info) (*grpc.ClientConn, error) {
	return grpc.NewClient("unix://"+strings.TrimPrefix(info.Containerd.Address, "unix://"),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithWriteBufferSize(blobChunk/4))
}

// snapshotterRoot returns the directory of the engine's snapshotter.
func snapshotterRoot(ctx context.Context, info system.Info) (string, error) {
	conn, err := dialContainerd(info)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	filter := "type==io.containerd.snapshotter.v1,id==" + info.Driver
	reply, err := introspection.NewIntrospectionClient(conn).Plugins(ctx, &introspection.PluginsRequest{Filters: []string{filter}})
	if err != nil {
		return "", fmt.Errorf("ask containerd for its snapshotter: %w", err)
	}
	for _, p := range reply.Plugins {
		if root := p.Exports["root"]; root != "" {
			return root, nil
		}
	}
	return "", outOfReach("its containerd does not tell the directory of the snapshotter %s", info.Driver)
}

// snapshotDirs returns the directories of the overlay of a container. Its snapshot has its ID.
func snapshotDirs(ctx context.Context, info system.Info, id string) (upper string, lower []string, err error) {
	conn, err := dialContainerd(info)
	if err != nil {
		return "", nil, err
	}
	defer conn.Close()
	ctx = metadata.AppendToOutgoingContext(ctx, "containerd-namespace", info.Containerd.Namespaces.Containers)
	reply, err := snapshots.NewSnapshotsClient(conn).Mounts(ctx, &snapshots.MountsRequest{Snapshotter: info.Driver, Key: id})
	if err != nil {
		return "", nil, fmt.Errorf("ask containerd for the files of container %s: %w", id, err)
	}
	for _, m := range reply.Mounts {
		for _, option := range m.Options {
			if dir, ok := strings.CutPrefix(option, "upperdir="); ok {
				upper = dir
			}
			if dirs, ok := strings.CutPrefix(option, "lowerdir="); ok {
				lower = strings.Split(dirs, ":")
			}
		}
		if upper != "" {
			return upper, lower, nil
		}
	}
	return "", nil, outOfReach("its containerd has no overlay for container %s", id)
}

// containerd is a connection to the engine's own, which the caller closes.
type containerd struct {
	conn                   *grpc.ClientConn
	namespace, snapshotter string
}

// openContainerd returns an [*OutOfReachError] unless the agent can use the layers in containerd's store as they are.
func (e *Engine) openContainerd(ctx context.Context) (*containerd, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	info, err := e.reachableInfo(ctx)
	if err != nil {
		return nil, err
	}
	if !usesSnapshotter(info) || remapOf(info) != "" {
		return nil, outOfReach("its Docker Engine does not use containerd's store, or has userns-remap")
	}

	conn, err := dialContainerd(info)
	return &containerd{conn, info.Containerd.Namespaces.Containers, info.Driver}, err
}

func (c *containerd) close() {
	_ = c.conn.Close() // it fails only the second time
}

// call returns the context for one call.
func (c *containerd) call(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(metadata.AppendToOutgoingContext(ctx, "containerd-namespace", c.namespace), changeTimeout)
}

// UnpackedSize returns the disk space of the files of an image's layer in containerd's store, by its ChainID.
func (e *Engine) UnpackedSize(ctx context.Context, chain string) (int64, error) {
	c, err := e.openContainerd(ctx)
	if err != nil {
		return 0, err
	}
	defer c.close()

	ctx, cancel := c.call(ctx)
	defer cancel()
	usage, err := snapshots.NewSnapshotsClient(c.conn).Usage(ctx, &snapshots.UsageRequest{Snapshotter: c.snapshotter, Key: chain})
	return usage.GetSize(), err
}
