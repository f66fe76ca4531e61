package engine

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	content "github.com/containerd/containerd/api/services/content/v1"
	leases "github.com/containerd/containerd/api/services/leases/v1"
	snapshots "github.com/containerd/containerd/api/services/snapshots/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
)

const (
	// labelLife marks the leases of a [LayerStore]. Its value tells one life of the agent from the others.
	labelLife = "ddocker.life"
	// leaseLife is when containerd ends such a lease by itself, in case no agent comes back.
	leaseLife = 24 * time.Hour
	// blobChunk is the size of one write to containerd, in bytes.
	blobChunk = 1 << 20
)

// LayerStore adds layers to containerd's store, as tars and unpacked, where the engine's next load finds them. They belong to a
// lease, so containerd removes whatever no image has in the end.
type LayerStore struct {
	*containerd
	lease string
	key   string // of the snapshot that is being filled
}

// OpenLayerStore returns a LayerStore, which the caller closes. The error may be an [*OutOfReachError].
func (e *Engine) OpenLayerStore(ctx context.Context) (*LayerStore, error) {
	c, err := e.openContainerd(ctx)
	if err != nil {
		return nil, err
	}

	s := &LayerStore{containerd: c, lease: "ddocker-" + rand.Text()}
	labels := map[string]string{labelLife: e.life, "containerd.io/gc.expire": time.Now().Add(leaseLife).Format(time.RFC3339)}
	ctx, cancel := c.call(ctx)
	defer cancel()
	if _, err := leases.NewLeasesClient(c.conn).Create(ctx, &leases.CreateRequest{ID: s.lease, Labels: labels}); err != nil {
		return nil, errors.Join(fmt.Errorf("ask containerd for a lease: %w", err), c.conn.Close())
	}
	return s, nil
}

func (s *LayerStore) leased(ctx context.Context) (context.Context, context.CancelFunc) {
	return s.call(metadata.AppendToOutgoingContext(ctx, "containerd-lease", s.lease))
}

// WriteBlob stores a blob under its digest, unless reading it fails.
func (s *LayerStore) WriteBlob(ctx context.Context, blob io.Reader) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := newStall(stallTimeout, cancel)
	defer stall.end()

	ctx = metadata.AppendToOutgoingContext(ctx, "containerd-namespace", s.namespace, "containerd-lease", s.lease)
	stream, err := content.NewContentClient(s.conn).Write(ctx)
	if err != nil {
		return err
	}

	request := &content.WriteContentRequest{Action: content.WriteAction_WRITE, Ref: "ddocker-" + rand.Text()}
	for chunk := make([]byte, blobChunk); request.Action == content.WriteAction_WRITE; request.Offset += int64(len(request.Data)) {
		stall.pause()
		n, err := readChunk(blob, chunk)
		if request.Data = chunk[:n]; err == io.EOF {
			request.Action = content.WriteAction_COMMIT
			stall.resume(spoolTimeout)
		} else if err != nil {
			return err
		} else {
			stall.resume(stallTimeout)
		}

		_ = stream.Send(request) // Recv has the reason of a failure
		if _, err := stream.Recv(); err != nil && status.Code(err) != codes.AlreadyExists {
			return fmt.Errorf("write to containerd's store: %w", cmp.Or(context.Cause(ctx), err))
		}
	}
	return nil
}

// readChunk fills a buffer. Unlike with [io.ReadFull], an error always comes from the reader.
func readChunk(r io.Reader, chunk []byte) (filled int, err error) {
	for filled < len(chunk) && err == nil {
		var n int
		n, err = r.Read(chunk[filled:])
		filled += n
	}
	return filled, err
}

// Prepare returns an empty directory for a layer on top of the one with this ChainID, which is "" for the lowest.
func (s *LayerStore) Prepare(ctx context.Context, parent string) (dir string, err error) {
	ctx, cancel := s.leased(ctx)
	defer cancel()

	// With this prefix, containerd knows that the snapshot is for no container.
	s.key = "extract-" + rand.Text()
	reply, err := snapshots.NewSnapshotsClient(s.conn).Prepare(ctx, &snapshots.PrepareSnapshotRequest{Snapshotter: s.snapshotter, Key: s.key, Parent: parent})
	if err != nil {
		return "", fmt.Errorf("ask containerd for a snapshot: %w", err)
	}

	for _, m := range reply.Mounts {
		if m.Type == "bind" && parent == "" {
			return m.Source, nil
		}
		for _, option := range m.Options {
			if dir, isUpper := strings.CutPrefix(option, "upperdir="); isUpper {
				return dir, nil
			}
		}
	}
	return "", outOfReach("its containerd names no directory for a layer")
}

// Commit declares the prepared directory to be the layer with this ChainID. The caller must have verified that.
func (s *LayerStore) Commit(ctx context.Context, chain string) error {
	leased, cancel := s.leased(ctx)
	defer cancel()

	_, err := snapshots.NewSnapshotsClient(s.conn).Commit(leased, &snapshots.CommitSnapshotRequest{Snapshotter: s.snapshotter, Key: s.key, Name: chain})
	if status.Code(err) == codes.AlreadyExists {
		return s.Discard(ctx)
	}
	return err
}

// Discard removes the prepared directory.
func (s *LayerStore) Discard(ctx context.Context) error {
	ctx, cancel := s.leased(ctx)
	defer cancel()

	_, err := snapshots.NewSnapshotsClient(s.conn).Remove(ctx, &snapshots.RemoveSnapshotRequest{Snapshotter: s.snapshotter, Key: s.key})
	return err
}

// Keep ties the layers up to a ChainID to the configuration of a loaded image. The engine does so only if it unpacks a layer itself.
func (s *LayerStore) Keep(ctx context.Context, configID, chain string) error {
	ctx, cancel := s.leased(ctx)
	defer cancel()

	label := "containerd.io/gc.ref.snapshot." + s.snapshotter
	_, err := content.NewContentClient(s.conn).Update(ctx, &content.UpdateRequest{
		Info:       &content.Info{Digest: configID, Labels: map[string]string{label: chain}},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"labels." + label}},
	})
	return err
}

// Close ends the lease. With wait, it returns when the layers without an image are gone.
func (s *LayerStore) Close(ctx context.Context, wait bool) error {
	ctx, cancel := s.call(ctx)
	defer cancel()

	_, err := leases.NewLeasesClient(s.conn).Delete(ctx, &leases.DeleteRequest{ID: s.lease, Sync: wait})
	return errors.Join(err, s.conn.Close())
}

// EndOldLeases ends the leases of the agent's earlier lives.
func (e *Engine) EndOldLeases(ctx context.Context) error {
	c, err := e.openContainerd(ctx)
	if _, isOutOfReach := errors.AsType[*OutOfReachError](err); isOutOfReach {
		return nil
	} else if err != nil {
		return err
	}
	defer c.close()

	ctx, cancel := c.call(ctx)
	defer cancel()
	client := leases.NewLeasesClient(c.conn)
	list, err := client.List(ctx, &leases.ListRequest{Filters: []string{fmt.Sprintf("labels.%q", labelLife)}})
	for _, l := range list.GetLeases() {
		if life := l.Labels[labelLife]; life != "" && life != e.life {
			_, failure := client.Delete(ctx, &leases.DeleteRequest{ID: l.ID, Sync: true})
			err = errors.Join(err, failure)
		}
	}
	return err
}
