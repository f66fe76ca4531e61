package api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"ddocker/protocol"
)

func TestOnlyDdockerOfAnotherLevelIsRefused(t *testing.T) {
	const older, newer = "this ddocker is older", "the agent is older"
	refusals := map[string]string{
		"ddocker/1.10.0+437d41ec":                                 older,
		fmt.Sprintf("ddocker/2.0.0 (level %d)", protocol.Level-1): older,
		fmt.Sprintf("ddocker/9.0.0 (level %d)", protocol.Level+1): newer,
		protocol.UserAgent("2.0.1"):                               "",
		protocol.UserAgentOfSetup("9.0.0"):                        "",
		"Docker-Client/28.0.1 (linux)":                            "",
		"curl/8.5.0":                                              "",
		"":                                                        "",
	}
	isExempt := map[string]bool{
		"HEAD /_ping": true, "GET /v1.41/version": true, "GET /ddocker/nodes": true, "GET /ddocker/raft/snapshot": true, "POST /ddocker/login": true,
		"POST /v1.41/containers/create": false, "GET /containers/json": false, "PUT /ddocker/raft/snapshot": false, "DELETE /ddocker/nodes/n1": false,
	}

	for client, refusal := range refusals {
		for route, exempt := range isExempt {
			method, path, _ := strings.Cut(route, " ")
			r, w := httptest.NewRequest(method, path, nil), httptest.NewRecorder()
			r.Header.Set("User-Agent", client)

			passes := checkLevel(w, r)
			if passes != (exempt || refusal == "") {
				t.Errorf("%q, %s: passes is %v", client, route, passes)
			}
			if !passes && (w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), refusal)) {
				t.Errorf("%q, %s: %d %s", client, route, w.Code, w.Body)
			}

			looksForFeatures := path == "/_ping" && client == "ddocker/1.10.0+437d41ec"
			if strings.Contains(w.Header().Get("Ddocker-Features"), "secrets") != looksForFeatures {
				t.Errorf("%q, %s: headers %v", client, route, w.Header())
			}

			isTold := w.Header().Get(protocol.HeaderLevel) == strconv.Itoa(protocol.Level)
			if isTold != (path == "/_ping" || strings.HasPrefix(client, "ddocker/")) {
				t.Errorf("%q, %s: headers %v", client, route, w.Header())
			}
		}
	}
}
