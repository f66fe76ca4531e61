package engine

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
)

// setupOf returns [Details.Setup]. It leaves out cores and devices, which the cluster changes by itself, and has no secret.
func setupOf(in container.InspectResponse) string {
	if in.ContainerJSONBase == nil || in.HostConfig == nil {
		return ""
	}
	limits := in.HostConfig.Resources
	limits.CpusetCpus, limits.Devices, limits.DeviceCgroupRules, limits.DeviceRequests = "", nil, nil, nil
	hash := sha256.New()
	out := json.NewEncoder(hash) // a hash takes all, and these types always encode
	out.Encode([]any{in.ID, limits, in.HostConfig.RestartPolicy})
	if in.NetworkSettings != nil {
		networks := map[string][]any{}
		for name, at := range in.NetworkSettings.Networks {
			if at != nil {
				networks[name] = []any{at.IPAMConfig, at.Aliases, at.Links}
			}
		}
		out.Encode(networks)
	}
	return hex.EncodeToString(hash.Sum(nil)[:8])
}

// IsClosing reports whether the engine takes no new connection. An engine that shuts down closes its socket first and then stops
// the containers, but may go on answering on the connections that it has.
func (e *Engine) IsClosing(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	fresh := e.transport.Clone()
	fresh.DisableKeepAlives = true
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://engine/_ping", nil) // the URL is valid
	resp, err := fresh.RoundTrip(req)
	if err == nil {
		resp.Body.Close()
	}
	return err != nil || resp.StatusCode != http.StatusOK
}

// Started returns when the engine has begun its present run: see [RootAndRun]. It is zero for an engine without a default bridge.
func (e *Engine) Started(ctx context.Context) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return time.Time{}, err
	}
	bridge, err := c.NetworkInspect(ctx, "bridge", network.InspectOptions{})
	if IsNotFound(err) {
		err = nil
	}
	return bridge.Created, err
}
