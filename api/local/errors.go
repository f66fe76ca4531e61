package local

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"ddocker/api/wire"
)

// onOneHost matches the paths of things that are on one host.
var onOneHost = regexp.MustCompile(`^(/v[\d.]+)?/((containers|exec|networks|volumes)/|commit$)`)

// usesHost matches the paths of requests that an engine may call invalid for what its host lacks. A wrong signal or
// filter is wrong everywhere.
var usesHost = regexp.MustCompile(`/(create|start|restart|update|connect)$`)

// mayBeHosts reports whether an engine's error with this status may be caused by its host. The others say that
// something is missing, taken or forbidden, in sentences that clients compare.
func mayBeHosts(status int) bool {
	return status == http.StatusBadRequest || status >= http.StatusInternalServerError
}

// nameHost returns the body of an engine's answer with this host's name at the end of its error, if it has one.
// The engine's words stay, because docker chooses its exit code by them.
func (l *Local) nameHost(status int, body []byte) []byte {
	var said wire.Row
	var message string
	if !mayBeHosts(status) || json.Unmarshal(body, &said) != nil || json.Unmarshal(said["message"], &message) != nil {
		return body
	}
	said["message"] = wire.Raw(strings.TrimSpace(message) + onHost(l.Cfg.Name))
	return append(wire.Raw(said), '\n')
}

func onHost(name string) string { return " (on host " + name + ")" }

// UnnameHost undoes what the host of that name has added to the body of its engine's refusal.
func UnnameHost(body []byte, name string) []byte {
	if !json.Valid(body) {
		return body
	}
	return wire.EditString(body, "message", func(message string) string { return strings.TrimSuffix(message, onHost(name)) })
}

// nameHostIn applies [Local.nameHost] to an answer that is passed on.
func (l *Local) nameHostIn(r *http.Response) error {
	if !mayBeHosts(r.StatusCode) || r.Request.Method == http.MethodHead || !onOneHost.MatchString(r.Request.URL.Path) {
		return nil
	}
	if r.StatusCode == http.StatusBadRequest && !usesHost.MatchString(r.Request.URL.Path) {
		return nil
	}
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, wire.MaxBody))
	body = l.nameHost(r.StatusCode, body)
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	r.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return err
}
