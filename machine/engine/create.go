package engine

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/client"
)

// maxReply limits replies that are read completely, in bytes.
const maxReply = 1 << 20

// Create asks the engine to create a container with this name. It sends body unchanged. Version is
// the API version in which body is written; if it is empty, the engine's newest one. With a
// platform, such as "linux/arm64", the container gets the image's variant for it. Create returns
// the status and the body of the engine's reply, also when the engine refuses.
//
// An error means only that there was no reply. The engine may have created the container, or may
// still do so, as it continues after its client is gone. So cancel ctx only at shutdown, and keep
// the container's resources reserved after an error. Create waits for up to ten minutes.
func (e *Engine) Create(ctx context.Context, name, version string, body []byte, platform ...string) (status int, reply []byte, err error) {
	query := url.Values{"name": {name}}
	if p := strings.Join(platform, ""); p != "" {
		query.Set("platform", p)
	}
	return e.change(ctx, createTimeout, version, "/containers/create?"+query.Encode(), body)
}

// Commit creates an image from a container. Query is that of Docker's POST /commit, such as
// "container=web&repo=app&tag=2", and body is its JSON. Version, the results and the meaning of an
// error are those of Create. Commit waits for up to half an hour.
func (e *Engine) Commit(ctx context.Context, version, query string, body []byte) (status int, reply []byte, err error) {
	return e.change(ctx, CommitTimeout, version, "/commit?"+query, body)
}

// Update changes a container's limits or its restart policy. Version, body, the results and the
// meaning of an error are those of Create. Update waits for up to two minutes.
func (e *Engine) Update(ctx context.Context, id, version string, body []byte) (status int, reply []byte, err error) {
	defer e.inspected.drop(id)
	return e.change(ctx, changeTimeout, version, "/containers/"+id+"/update", body)
}

// change posts body as JSON, and returns the engine's reply unchanged.
func (e *Engine) change(ctx context.Context, patience time.Duration, version, path string, body []byte) (status int, reply []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if version == "" {
		d, err := e.speak(ctx)
		if err != nil {
			return 0, nil, err
		}
		version = d.max
	}
	what, _, _ := strings.Cut(path, "?")
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://docker/v"+version+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, fmt.Errorf("post %s: %w", what, err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := e.RoundTripper().RoundTrip(req)
	if err != nil {
		return 0, nil, fmt.Errorf("post %s: %w", what, err)
	}
	defer resp.Body.Close()
	reply, err = io.ReadAll(io.LimitReader(resp.Body, maxReply))
	if err != nil {
		return 0, nil, fmt.Errorf("read reply to %s: %w", what, err)
	}
	return resp.StatusCode, reply, nil
}

// Remove removes a container by its ID or name. With force, it removes a running container too.
// With volumes, it also removes the container's anonymous volumes. See IsNotFound.
func (e *Engine) Remove(ctx context.Context, id string, force, volumes bool) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	if err := c.ContainerRemove(ctx, id, container.RemoveOptions{Force: force, RemoveVolumes: volumes}); err != nil {
		return fmt.Errorf("remove container %s: %w", id, err)
	}
	return nil
}

// SetCores pins a container, running or not, to the CPUs with these IDs. If cores is empty, the
// container keeps its cores, as Docker cannot undo pinning.
func (e *Engine) SetCores(ctx context.Context, id string, cores []int) error {
	return e.SetCoresAndQuota(ctx, id, cores, 0)
}

// SetCoresAndQuota is SetCores, and also sets [Container.NanoCPUs] unless that is 0.
func (e *Engine) SetCoresAndQuota(ctx context.Context, id string, cores []int, nanoCPUs int64) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	update := container.UpdateConfig{Resources: container.Resources{CpusetCpus: formatCPUs(cores), NanoCPUs: nanoCPUs}}
	if _, err := c.ContainerUpdate(ctx, id, update); err != nil {
		return fmt.Errorf("set cores of container %s: %w", id, err)
	}
	e.inspected.drop(id)
	return nil
}

// SetRestart changes a container's restart policy: see Container.Restart.
func (e *Engine) SetRestart(ctx context.Context, id, policy string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	if _, err := c.ContainerUpdate(ctx, id, container.UpdateConfig{RestartPolicy: ParseRestart(policy)}); err != nil {
		return fmt.Errorf("set restart policy of container %s: %w", id, err)
	}
	e.inspected.drop(id)
	return nil
}

// ParseRestart reads a policy such as "on-failure:3".
func ParseRestart(policy string) container.RestartPolicy {
	name, retries, _ := strings.Cut(cmp.Or(policy, string(container.RestartPolicyDisabled)), ":")
	most, _ := strconv.Atoi(retries) // none: no limit
	return container.RestartPolicy{Name: container.RestartPolicyMode(name), MaximumRetryCount: most}
}

// PolicyOfUpdate returns the restart policy in the body of an update, as in [Container], and whether the body names one.
func PolicyOfUpdate(body []byte) (policy string, named bool) {
	var update struct{ RestartPolicy container.RestartPolicy }
	if json.Unmarshal(body, &update) != nil || update.RestartPolicy.Name == "" {
		return "", false
	}
	return restartPolicy(update.RestartPolicy), true
}

// MessageOf returns an engine's error in the engine's own words.
func MessageOf(err error) string {
	return strings.TrimSpace(strings.TrimPrefix(err.Error(), "Error response from daemon: "))
}

// Inspect returns the engine's own description of a container, as JSON.
func (e *Engine) Inspect(ctx context.Context, id string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	_, text, err := c.ContainerInspectWithRaw(ctx, id, false)
	if err != nil {
		return nil, fmt.Errorf("inspect container %s: %w", id, err)
	}
	return text, nil
}

// Start starts a container. It is no error if it runs already.
func (e *Engine) Start(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	return c.ContainerStart(ctx, id, container.StartOptions{})
}

// Stop stops a container, and kills it after so many seconds, or with nil after its own timeout. It is no error if it
// does not run.
func (e *Engine) Stop(ctx context.Context, id string, seconds *int) error {
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	return c.ContainerStop(ctx, id, container.StopOptions{Timeout: seconds})
}

// ErrUnanswered marks the failure of a request that went to the engine by another way than through this package.
var ErrUnanswered = errors.New("no answer")

// IsUnanswered reports whether the engine may still carry out the request that failed with err.
func IsUnanswered(err error) bool {
	var broken *url.Error
	return client.IsErrConnectionFailed(err) || errors.As(err, &broken) || errors.Is(err, ErrUnanswered) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// Rename gives a container another name.
func (e *Engine) Rename(ctx context.Context, id, name string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	if err := c.ContainerRename(ctx, id, name); err != nil {
		return fmt.Errorf("rename container %s to %s: %w", id, name, err)
	}
	return nil
}

// Connect connects a container to a network. Endpoint are the settings in the body of Docker's
// connect.
func (e *Engine) Connect(ctx context.Context, id, network string, endpoint json.RawMessage) error {
	body := encoded(map[string]any{"Container": id, "EndpointConfig": endpoint})
	status, reply, err := e.change(ctx, callTimeout, "", "/networks/"+url.PathEscape(network)+"/connect", body)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("connect container %s to network %s: %s", id, network, bytes.TrimSpace(reply))
	}
	return err
}

// Reconnect is [Engine.Connect] for a container that does not run, and may have been on a network of that name.
func (e *Engine) Reconnect(ctx context.Context, id, network string, endpoint json.RawMessage) error {
	if err := e.Disconnect(ctx, id, network); err != nil {
		return err
	}
	return e.Connect(ctx, id, network, endpoint)
}

// Disconnect takes a container off a network. The engine's refusal is no error: the container may not be on it.
func (e *Engine) Disconnect(ctx context.Context, id, network string) error {
	body := encoded(map[string]any{"Container": id, "Force": true})
	_, _, err := e.change(ctx, callTimeout, "", "/networks/"+url.PathEscape(network)+"/disconnect", body)
	return err
}

// IsNotFound reports whether err is the engine's reply that an object does not exist.
func IsNotFound(err error) bool { return errdefs.IsNotFound(err) }
