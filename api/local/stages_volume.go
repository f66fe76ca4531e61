package local

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strconv"

	"ddocker/api/wire"
	"ddocker/machine/engine"
)

// hideStagesVolume takes [engine.StagesVolume] out of the engine's lists of volumes.
func hideStagesVolume(r *http.Response) error {
	_, route := wire.SplitVersion(r.Request.URL.Path)
	hasVolumes := route == "/volumes" || route == PathDiskUsage
	if !hasVolumes || r.Request.Method != http.MethodGet || r.StatusCode != http.StatusOK {
		return nil
	}

	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, wire.MaxAnswer))
	if err != nil {
		return err
	}

	var answer wire.Row
	var volumes []wire.Row
	if bytes.Contains(body, []byte(engine.StagesVolume)) && json.Unmarshal(body, &answer) == nil && json.Unmarshal(answer["Volumes"], &volumes) == nil {
		answer["Volumes"] = wire.Raw(slices.DeleteFunc(volumes, func(v wire.Row) bool {
			name, _ := wire.StringField(v, "Name")
			return name == engine.StagesVolume
		}))
		body = wire.Raw(answer)
	}

	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	r.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return nil
}
