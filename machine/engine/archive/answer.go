package archive

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/versions"

	"ddocker/internal/clock"
	"ddocker/machine/engine/archive/logs"
	"ddocker/protocol"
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
		return a.sendLog(w, c)
	case "GET /containers/{}/export", "GET /containers/{}/changes", "POST /commit":
		return cmp.Or(a.verify(c.Context(), m, within(partLayer)), errNeedsEngine)
	case "POST /containers/{}/attach":
		if c.flag("logs") {
			return cmp.Or(a.verify(c.Context(), m, within(partLog)), errNeedsEngine)
		}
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

// sendLog sends what can be read of a damaged log, too, and then fails.
func (a *Archive) sendLog(w http.ResponseWriter, c *call) error {
	m := c.member
	log := logs.Log{Dir: m.path(partLog), Driver: m.LogDriver, HasTTY: m.HasTTY, IsRemoved: func() bool { return !a.Has(m.id) }}
	from := map[string]int64{}
	for name, offset := range log.FindOffsets(c.Request, c.version) { // the tail of a huge log must not wait for all of it
		from[partLog+"/"+name] = offset
	}

	damage := a.verifyFrom(c.Context(), m, within(partLog), from)
	if _, hasChanged := errors.AsType[*refusal](damage); hasChanged {
		return damage
	}
	if !logs.Reads(m.LogDriver) && m.LogDriver != "none" {
		return cmp.Or(damage, errNeedsEngine)
	}

	if damage != nil {
		w.Header().Set(protocol.HeaderIncomplete, damage.Error())
	}
	return cmp.Or(damage, log.Serve(w, c.Request, c.version))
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
