package cli_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

// hostile has an escape sequence, a carriage return, a C1 control and a bidi override.
const hostile = "a\x1b[2J\r\u009b\u202ez"

func TestNoTextOfAnotherUserControlsTheTerminal(t *testing.T) {
	g := clitest.NewAgent(t)
	answer := func(route string, status int, value any) {
		text, _ := json.Marshal(value)
		g.Answers("GET "+route, status, string(text))
	}
	type object = map[string]any
	labels := object{"note": hostile}
	answer("/containers/json", http.StatusOK, []object{{"Id": "1", "Names": []string{"/nb"}, "Labels": labels, "Ddocker": object{"Why": hostile + "\n\tforged"}}})
	answer("/containers/nb/json", http.StatusOK, object{"Id": "1", "Config": object{"Labels": labels}})
	answer("/containers/nb/top", http.StatusOK, object{"Titles": []string{"CMD"}, "Processes": [][]string{{hostile}}})
	answer("/containers/nb/changes", http.StatusOK, []object{{"Path": hostile}})
	answer("/containers/bad/json", http.StatusInternalServerError, object{"message": hostile})
	answer("/events", http.StatusOK, object{"Type": "container", "Action": "exec_start: " + hostile})
	answer("/volumes", http.StatusOK, object{"Volumes": []object{{"Name": "v", "Labels": labels}}})
	answer("/ddocker/why/nb", http.StatusOK, protocol.Explanation{Says: hostile + "\nforged"})
	answer(protocol.PathQueue, http.StatusOK, []protocol.Waiting{{Name: "nb", Why: hostile}})
	refusal, _ := json.Marshal(object{"message": hostile})
	g.Answers("POST /containers/nb/start", http.StatusInternalServerError, string(refusal))
	created, _ := json.Marshal(object{"Id": "1", "Warnings": []string{hostile}})
	g.Answers("POST /containers/create", http.StatusCreated, string(created))
	for _, line := range []string{
		"container start nb", "container create busybox",
		"ps -a", "ps --format {{.Labels}}", "ps --format json", "inspect nb", "inspect -f {{.Config.Labels}} nb", "inspect bad", "why nb", "queue", "events",
		"top nb", "diff nb", "container inspect -f {{.Config.Labels}} nb", "container ls --format {{.Labels}}", "volume ls --format {{.Labels}}",
	} {
		r := g.Runs(t, "", strings.Fields(line)...)
		if all := r.Stdout + r.Stderr; strings.ContainsAny(all, "\x1b\r\u009b\u202e") || strings.Contains(all, "\nforged") || !strings.Contains(all, `\u009b\u202ez`) {
			t.Errorf("%s prints %q", line, all)
		}
	}

	var inspected []struct {
		Config struct{ Labels map[string]string }
	}
	if err := json.Unmarshal([]byte(g.Runs(t, "", "inspect", "nb").Stdout), &inspected); err != nil || inspected[0].Config.Labels["note"] != hostile {
		t.Errorf("the JSON has %+v, %v", inspected, err)
	}
	g.Runs(t, "", "ps", "--format", `{{"\033[32m"}}{{.Label "note"}}`+"\x1b[0m").Wants(t, 0, "\x1b[32ma?[2J?\\u009b\\u202ez\x1b[0m\n")
}

func TestTheOutputOfAContainerStaysRaw(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/nb/json", http.StatusOK, `{"Id":"nb","Config":{"Tty":true}}`)
	for _, route := range []string{"logs", "export"} {
		g.Answers("GET /containers/nb/"+route, http.StatusOK, hostile+"\xff")
		g.Runs(t, "", route, "nb").Wants(t, 0, hostile+"\xff")
		g.Runs(t, "", "container", route, "nb").Wants(t, 0, hostile+"\xff")
	}
}

func TestAPipeGetsTheSeparatorsOfTheUsersTemplate(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, `[{"Id":"1","Names":["/nb"],"Labels":{"note":"\u001b[2J\u0007"}}]`)
	for spelled, want := range map[string]string{`{{"\x00"}}`: "\x00", `{{"\037"}}`: "\x1f", "\x1f": "\x1f", `{{"\r"}}\n`: "\r\n", `{{"\\a"}}`: `\a`} {
		format := `{{.Label "note"}}` + spelled
		g.Runs(t, "", "ps", "--format", format).Wants(t, 0, "?[2J?"+want+"\n")
		g.Runs(t, "", "container", "ls", "--format", format).Wants(t, 0, "?[2J?"+want+"\n")
	}
}
