package archive

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/versions"

	"ddocker/internal/clock"
	"ddocker/machine/engine/archive/layers"
	"ddocker/machine/engine/archive/logs"
	"ddocker/machine/image"
)

// answer serves the requests that change no member and need no engine. Its refusals are in Docker's words.
func (a *Archive) answer(w http.ResponseWriter, c *call) error {
	m := c.member
	switch c.route {
	case routeInspect:
		inspection, err := m.inspect(c.version, c.flag("size"))
		if err != nil {
			return err
		}
		return reply(w, http.StatusOK, json.RawMessage(inspection))
	case "GET /containers/{}/logs":
		if !logs.Reads(m.LogDriver) && m.LogDriver != "none" {
			return errNeedsEngine
		}
		logs.Log{Dir: m.path(partLog), Driver: m.LogDriver, HasTTY: m.HasTTY}.Serve(w, c.Request, c.version)
		return nil
	case "GET /containers/{}/archive", "HEAD /containers/{}/archive":
		return a.download(w, c)
	case "POST /containers/{}/wait":
		return a.wait(w, c)
	case "GET /containers/{}/stats":
		return a.stats(w, c)

	case "POST /containers/{}/stop":
		w.WriteHeader(http.StatusNotModified)
		return nil
	case "POST /containers/{}/kill":
		return refuse(http.StatusConflict, "cannot kill container: %[1]s: container %[1]s is not running", m.id)
	case "POST /containers/{}/exec", "POST /containers/{}/pause", "POST /containers/{}/resize", "GET /containers/{}/top":
		return refuse(http.StatusConflict, "container %s is not running", m.id)
	case "POST /containers/{}/start", "POST /containers/{}/restart":
		return refuse(http.StatusConflict, `container %[1]s is archived on host %[2]s, and this cluster has no record of it: `+
			`"ddocker cp" reads its files, and "ddocker commit %[1]s IMAGE" makes an image of them`, m.Name, a.cfg.Host)
	}
	return errNeedsEngine
}

// download sends a member's own files, code and volumes. It leaves the rest to the engine, as long as any host has the image.
func (a *Archive) download(w http.ResponseWriter, c *call) error {
	m := c.member
	row, err := m.summary()
	if err != nil {
		return err
	}
	before, err := os.Stat(m.path(partLayer))
	if err != nil {
		return err
	}

	stack := layers.Stack{Upper: m.path(partLayer), Code: a.codeLayer(m), Shared: m.Shared}
	for _, point := range row.Mounts {
		if point.Type != mount.TypeTmpfs {
			stack.Mounts = append(stack.Mounts, point.Destination)
		}
	}
	needsEngine := func(err error) bool {
		return errors.Is(err, layers.ErrNeedsBase) || errors.Is(err, layers.ErrNeedsMount)
	}

	err = layers.ErrNeedsBase
	if m.Shared != nil {
		err = stack.Serve(w, c.Request, m.id)
	}
	if errors.Is(err, layers.ErrNeedsMount) {
		if stack.Volumes, err = a.findReadableVolumes(c.Context(), m.id); err == nil {
			err = stack.Serve(w, c.Request, m.id)
		}
	}
	if needsEngine(err) {
		_, missing := a.cfg.RestoreImage(c.Context(), m.Image.Code, m.Image.ID)
		if stack.IsBaseGone = errors.Is(missing, image.ErrNotFound); stack.IsBaseGone {
			err = stack.Serve(w, c.Request, m.id)
		}
	}
	if needsEngine(err) {
		return errNeedsEngine
	}

	// Files may be missing from the copy if the member was removed, retried or written to meanwhile, or a volume was pruned.
	after, gone := os.Stat(m.path(partLayer))
	for _, point := range row.Mounts {
		if stack.Volumes[point.Destination] != "" && gone == nil {
			_, gone = a.cfg.Disks.Volume(c.Context(), point.Name)
		}
	}
	if gone != nil || !os.SameFile(before, after) {
		return refuse(http.StatusConflict, "container %s has changed during the copy: try again", m.Name)
	}
	return err
}

// wait serves all conditions. The next exit of a member is that of another container, so the removal ends that wait, too.
func (a *Archive) wait(w http.ResponseWriter, c *call) error {
	condition := container.WaitCondition(c.URL.Query().Get("condition"))
	awaitsRemoval := condition == container.WaitConditionRemoved || condition == container.WaitConditionNextExit
	if !awaitsRemoval && condition != "" && condition != container.WaitConditionNotRunning {
		return refuse(http.StatusBadRequest, "invalid condition: %q", condition)
	}

	_, events, stop := a.events.follow()
	defer stop()
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK)
	for awaitsRemoval && a.Has(c.member.id) {
		select {
		case <-events:
		case <-c.Context().Done():
			return c.Context().Err()
		}
	}

	end := map[string]*int{"StatusCode": &c.member.ExitCode}
	if versions.LessThan(c.member.API, "1.42") {
		end["Error"] = nil
	}
	return json.NewEncoder(w).Encode(end)
}

// stats sends the empty figures of a stopped container, once or every second.
func (a *Archive) stats(w http.ResponseWriter, c *call) error {
	streams := c.flag("stream") || !c.URL.Query().Has("stream")
	w.Header().Set("Content-Type", "application/json")
	var figures struct {
		container.StatsResponse
		OSType string `json:"os_type,omitempty"`
	}
	figures.ID, figures.Name = c.member.id, "/"+c.member.Name
	if !versions.LessThan(c.member.API, "1.52") {
		figures.OSType = "linux"
	}

	for {
		err := json.NewEncoder(w).Encode(figures)
		if err != nil || !streams || !clock.Sleep(c.Context(), time.Second) || !a.Has(c.member.id) {
			return err
		}
	}
}
