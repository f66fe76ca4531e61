package images

import (
	"context"
	"errors"
	"io"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files/tree"
	"ddocker/machine/image"
)

// With containerd's store, an engine compresses a commit on one core and unpacks it again, and its route for archives is as slow.
// So the agent reads a container's directory itself, and loads the image. Whatever fails that way is left to the engine.

// smallCommit is the most bytes that an engine commits about as quickly.
const smallCommit = 16 << 20

// errLeftToEngine means that nothing speaks against the engine's own commit.
var errLeftToEngine = errors.New("the engine is as quick")

// tryDirectCommit makes the image that the engine would make for this request, and returns its ID. Made is nil if there is no
// such container.
func (n *Images) tryDirectCommit(made *engine.Origin, query url.Values, body []byte) (id string, isMade bool) {
	if made == nil {
		return "", false
	}

	ctx, cancel := context.WithTimeout(n.Life, engine.CommitTimeout)
	defer cancel()
	id, err := n.commitDirectly(ctx, made, query, body)
	_, isOutOfReach := errors.AsType[*engine.OutOfReachError](err)
	if err != nil && !isOutOfReach && !errors.Is(err, errLeftToEngine) {
		n.Log.Info("a commit is left to the engine, which is slower", "container", made.Name, "why", err)
	}
	return id, err == nil
}

func (n *Images) commitDirectly(ctx context.Context, made *engine.Origin, query url.Values, body []byte) (id string, err error) {
	container := query.Get("container")
	o, done, err := n.openOverlay(ctx, container)
	if err != nil {
		return "", err
	}
	defer done()

	if o.Manifest == "" {
		return "", errLeftToEngine
	}
	written, err := tree.Measure(ctx, tree.Source{Dir: o.Layer, Limit: smallCommit})
	if err != nil {
		return "", err
	}
	if written.Bytes+written.Files*tree.FileSpace <= smallCommit {
		return "", errLeftToEngine
	}

	asked := engine.CommitRequest{Body: body, Changes: query["changes"], Author: query.Get("author"), Comment: query.Get("comment")}
	config, err := engine.PlanCommitConfig(made, asked)
	if err != nil {
		return "", err
	}
	base, err := n.Cfg.Library.ConfigID(ctx, o.Manifest)
	if err == nil {
		_, err = n.Cfg.Library.Image(ctx, base) // the first time can take long, so it comes before the pause
	}
	if err != nil {
		return "", err
	}

	defer n.resume(container)
	if wantsPause(query) {
		if err := n.pause(ctx, container); err != nil {
			return "", err
		}
	}

	draft, err := n.draftChanges(ctx, container, o, nil)
	if err != nil {
		return "", err
	}
	write := draft.Write
	draft.Base = base
	draft.Write = func(w io.Writer) error {
		defer n.resume(container)
		return write(w)
	}
	draft.Configure = func(base *image.Image, diffID string) ([]byte, error) {
		return config.On(base.Config, diffID, time.Now())
	}
	draft.Keep = func(ctx context.Context, id string) error {
		own, err := n.tagCommit(ctx, id, query)
		if err == nil {
			n.Cfg.Archive.TellCommit(container, made, map[string]string{"comment": asked.Comment, "imageID": own, "imageRef": committedName(query)})
		}
		return err
	}
	return n.Cfg.Images.Make(ctx, draft)
}

// wantsPause reads the query of a commit as engines do.
func wantsPause(query url.Values) bool {
	value := strings.ToLower(strings.TrimSpace(query.Get("pause")))
	return !query.Has("pause") || !slices.Contains([]string{"", "0", "no", "false", "none"}, value)
}

// SaveDirectory makes an image whose top layer is a directory of a container. The draft's Write must be a way to read that through
// the engine, and its Size is ignored.
func (n *Images) SaveDirectory(ctx context.Context, container, dir string, draft image.Draft) error {
	n.Cfg.Images.Used(draft.Base)

	direct, done, err := n.draftDirectory(ctx, container, path.Clean(dir))
	if err == nil {
		defer done()
		draft.Size, draft.Write = direct.Size, direct.Write
	} else {
		n.Log.Debug("reading a directory through the engine", "container", ledger.Short(container), "why", err)
		if draft.Size, err = tree.CountBytes(draft.Write); err != nil {
			return err
		}
	}

	_, err = n.Cfg.Images.Make(ctx, draft)
	return err
}

// draftDirectory is draftChanges for a directory that the container has made. Call done when the layer has been read.
func (n *Images) draftDirectory(ctx context.Context, container, dir string) (draft image.Draft, done func(), err error) {
	o, done, err := n.openOverlay(ctx, container)
	if err != nil {
		return draft, nil, err
	}

	meetsDir := func(mount string) bool {
		return strings.HasPrefix(mount+"/", dir+"/") || strings.HasPrefix(dir+"/", mount+"/")
	}
	if dir == "/" || slices.ContainsFunc(o.Mounts, meetsDir) {
		err = errors.New("the directory has files that are not the container's own")
	} else {
		draft, err = n.draftChanges(ctx, container, o, strings.Split(dir[1:], "/"))
	}
	if err != nil {
		done()
		return draft, nil, err
	}
	return draft, done, nil
}

// openOverlay reserves a container's files in Cfg.CommitDir until done is called.
func (n *Images) openOverlay(ctx context.Context, container string) (o *engine.Overlay, done func(), err error) {
	if n.Cfg.Archive.Has(container) {
		return nil, nil, errLeftToEngine
	}
	if done, err = n.reading.Lock(ctx, container); err != nil {
		return nil, nil, err
	}

	if o, err = n.Cfg.Engine.Overlay(ctx, container); err == nil {
		err = os.MkdirAll(n.Cfg.CommitDir, 0o700)
	}
	if err != nil {
		done()
		return nil, nil, err
	}
	return o, done, nil
}

// draftChanges returns the Size and the Write of a draft that has a container's changes: see [tree.Changes].
func (n *Images) draftChanges(ctx context.Context, container string, o *engine.Overlay, root []string) (image.Draft, error) {
	changes := tree.Changes{Upper: o.Layer, Lower: o.Lower, Root: root, Scratch: filepath.Join(n.Cfg.CommitDir, container+".links")}
	size, err := changes.Size(ctx)

	return image.Draft{Size: size, Write: func(w io.Writer) error {
		if err := changes.Write(ctx, w); err != nil {
			return err
		}

		// A removal takes the files away one by one.
		_, err := n.Cfg.Engine.Overlay(ctx, container)
		return err
	}}, err
}
