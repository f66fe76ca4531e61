package engine

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"
)

const (
	// SlowAnswer is how long a create or a start may take before it raises a doubt: see [Engine.Doubts].
	SlowAnswer = 10 * time.Second
	// TrialStep is how long the engine may take for each step of [Engine.TryStart].
	TrialStep = 20 * time.Second
	// LabelStarts marks the trial container of [Engine.TryStart], the only one that runs. It has the value
	// of [LabelTrial].
	LabelStarts = LabelTrial + ".starts"
	// emptyProgram is the program of that container: an empty file, which ends at once on every processor.
	// It must exist, because engines from 28 on set up the network after the runtime has found it.
	emptyProgram = "ddocker-empty-program"
)

var (
	// creating matches the path of a request that creates something on the engine's disk.
	creating = regexp.MustCompile(`/(containers|volumes|networks)/create$`)
	// starting matches the path of a request that starts a container.
	starting = regexp.MustCompile(`/containers/[^/]+/(start|restart)$`)
)

// trialKey is the context key that marks the requests of trials. Their failures raise no doubt.
type trialKey struct{}

// Doubts returns a channel that has an entry when the engine may be unable to start containers: a create
// or a start has failed or is slow, or a question got no answer. Most of that is the fault of the request.
// [Engine.TryStart] tells the two apart.
func (e *Engine) Doubts() <-chan struct{} { return e.doubts }

// Doubt adds an entry to [Engine.Doubts]. It never blocks.
func (e *Engine) Doubt() {
	e.doubted.Store(true)
	select {
	case e.doubts <- struct{}{}:
	default:
	}
}

// Doubted reports whether no container has started since the last doubt.
func (e *Engine) Doubted() bool { return e.doubted.Load() }

// TakeFailedStarts returns the containers whose start has failed since the last call, for whatever reason.
func (e *Engine) TakeFailedStarts() (containers []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	containers, e.failed = e.failed, nil
	return containers
}

// watchRequest raises a doubt if the request fails or is slow. The caller calls ended with the response, or
// with nil if there is none.
func (e *Engine) watchRequest(req *http.Request) (ended func(*http.Response)) {
	began := time.Now()
	starts := req.Method == http.MethodPost && starting.MatchString(req.URL.Path)
	switch {
	case req.Context().Value(trialKey{}) != nil:
		return func(*http.Response) {}
	case !starts && (req.Method != http.MethodPost || !creating.MatchString(req.URL.Path)):
		return func(resp *http.Response) {
			if resp == nil && req.Method == http.MethodGet && time.Since(began) >= SlowAnswer {
				e.Doubt()
			}
		}
	}
	slow := time.AfterFunc(SlowAnswer, e.Doubt)
	return func(resp *http.Response) {
		slow.Stop()
		switch {
		case resp == nil:
		case resp.StatusCode >= http.StatusInternalServerError, starts && resp.StatusCode == http.StatusBadRequest: // a missing runc counts as a missing command
			if starts {
				e.mu.Lock()
				e.failed = append(e.failed, path.Base(path.Dir(req.URL.Path)))
				e.mu.Unlock()
			}
			e.Doubt()
		case starts && resp.StatusCode == http.StatusNoContent:
			e.started.Add(1)
			e.doubted.Store(false)
		}
	}
}

// TryStart finds out whether the engine can start containers. It makes an image, and starts a trial container
// of it on the default network, with a port on the loopback. Fault says why that failed, or is empty.
//
// An error means that the trial shows nothing: the engine does not answer at all, forbids the trial, or is
// only busy. Only one call may run at a time. [Engine.SweepTrials] removes what comes too late.
func (e *Engine) TryStart(ctx context.Context) (fault string, err error) {
	if err := e.Ping(ctx); err != nil {
		return "", err
	}
	ctx = context.WithValue(ctx, trialKey{}, true)
	c, err := e.docker(ctx)
	if err != nil {
		return "", err
	}
	before := e.started.Load()
	err = e.startTrial(ctx, c)
	e.noteLeftover(err)
	late := errors.Is(err, context.DeadlineExceeded)
	switch {
	case err == nil:
		return "", nil
	case ctx.Err() != nil, errdefs.IsPermissionDenied(err), IsUnanswered(err) && !late:
		return "", err
	case !late:
		return err.Error(), nil
	case e.started.Load() != before:
		return "", fmt.Errorf("the Docker Engine is busy starting other containers: %w", err)
	}
	if err := e.Ping(ctx); err != nil {
		return "", err
	}
	return fmt.Sprintf("no answer within %v, as when containerd or the disk hangs", TrialStep), nil
}

// startTrial starts a trial container, and removes it and its image.
func (e *Engine) startTrial(ctx context.Context, c *client.Client) error {
	if err := e.removeStarted(ctx, c); err != nil {
		return err // a new one would stay, too
	}
	mark := rand.Text()
	e.setActive(mark, true)
	defer e.setActive(mark, false)
	from, err := e.programImage(ctx, c, mark)
	if err != nil {
		return err
	}
	e.lastStart = startedTrial{probeName + mark, from}
	t := trial{Image: from, Cmd: []string{"/" + emptyProgram}, Labels: map[string]string{LabelTrial: mark, LabelStarts: mark}}
	t.ExposedPorts = map[string]struct{}{"1/tcp": {}}
	t.HostConfig.PortBindings = map[string][]map[string]string{"1/tcp": {{"HostIp": "127.0.0.1"}}}
	body, err := json.Marshal(t)
	if err == nil {
		err = e.postTrial(ctx, "/containers/create?name="+probeName+mark, body)
	}
	if err == nil {
		err = e.postTrial(ctx, "/containers/"+probeName+mark+"/start", nil)
	}
	if IsUnanswered(err) {
		return err
	}
	e.noteLeftover(e.removeStarted(ctx, c))
	if err != nil && strings.Contains(err.Error(), emptyProgram) {
		return nil // some runtimes load the program before they answer
	}
	return err
}

// startedTrial is a trial container of [Engine.TryStart] and its image.
type startedTrial struct{ name, image string }

// removeStarted removes the last trial container of [Engine.TryStart], if that may still exist. It returns
// an error only if the engine does not get to an end with that.
func (e *Engine) removeStarted(ctx context.Context, c *client.Client) error {
	if e.lastStart.name == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, TrialStep)
	defer cancel()
	switch err := c.ContainerRemove(ctx, e.lastStart.name, container.RemoveOptions{Force: true}); {
	case errdefs.IsConflict(err): // an earlier removal is still under way
		return context.DeadlineExceeded
	case IsUnanswered(err):
		return err
	}
	_, err := c.ImageRemove(ctx, e.lastStart.image, image.RemoveOptions{}) // fails if the container has stayed
	e.noteLeftover(err)
	e.lastStart = startedTrial{}
	return nil
}

// postTrial posts a step of a trial, and returns the engine's refusal as an error.
func (e *Engine) postTrial(ctx context.Context, path string, body []byte) error {
	status, reply, err := e.change(ctx, TrialStep, "", path, body)
	switch {
	case err == nil && status == http.StatusCreated:
		var made struct{ ID string }
		err := json.Unmarshal(reply, &made)
		e.rememberTrial(made.ID)
		return err
	case err != nil || status < http.StatusBadRequest:
		return err
	case status == http.StatusForbidden:
		return errdefs.ErrPermissionDenied.WithMessage(sentence(status, reply))
	}
	return errors.New(sentence(status, reply))
}

// maxTrialIDs is the number of containers and images that an engine's last 256 events can create and remove.
const maxTrialIDs = 128

func (e *Engine) rememberTrial(id string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.trialIDs = append(e.trialIDs[max(0, len(e.trialIDs)-maxTrialIDs):], id)
}

// WasTrial reports whether a recent trial has started the container, or made the image, with this ID. The events of a
// container's network and of an image's removal show nothing but the ID.
func (e *Engine) WasTrial(id string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return id != "" && (id == e.trialImage || slices.Contains(e.trialIDs, id))
}

// programImage creates an image without a name that has only emptyProgram.
func (e *Engine) programImage(ctx context.Context, c *client.Client, mark string) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, TrialStep)
	defer cancel()
	var files bytes.Buffer
	archive := tar.NewWriter(&files)
	if err := errors.Join(archive.WriteHeader(&tar.Header{Name: emptyProgram, Mode: 0o755}), archive.Close()); err != nil {
		return "", err
	}
	id, err = e.importTrialImage(ctx, c, &files, mark)
	if err != nil && ctx.Err() != nil {
		return "", ctx.Err()
	}
	return id, err
}

func (e *Engine) importTrialImage(ctx context.Context, c *client.Client, files *bytes.Buffer, mark string) (id string, err error) {
	id, err = importImage(ctx, c, files, image.ImportOptions{Changes: []string{"LABEL " + LabelTrial + "=" + mark}})
	if err == nil {
		e.rememberTrial(id)
	}
	e.noteLeftover(err)
	return id, err
}
