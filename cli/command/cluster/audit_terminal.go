package cluster

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/filters"

	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// auditLead formats the time, user and host of an entry on a terminal.
const auditLead = "%-15s  %-9s  %-6s  "

// formatAuditLines returns an entry for a terminal. On a narrow one, the action goes below its row.
func formatAuditLines(d *protocol.AuditEntry, width int) string {
	lead := console.OneLine(fmt.Sprintf(auditLead, d.Time.Local().Format(time.Stamp), cmp.Or(d.User, "-"), d.Node))
	action := console.EscapeFor(nil, console.OneLine(auditRequest(d, queuetext.Plain)))
	if len(lead) > width/2 {
		return strings.TrimSpace(lead) + "\n" + table.FoldWords(action, table.BelowIndent, width)
	}
	return table.FoldAfter(lead, action, width)
}

// auditActions has the requests whose paths do not say what they do.
var auditActions = map[string]string{
	"GET /containers/{}/json":     "inspect",
	"GET /containers/{}/archive":  "cp from",
	"HEAD /containers/{}/archive": "look up a file in",
	"PUT /containers/{}/archive":  "cp to",
	"POST /images/create":         "pull or import",
	"GET /images/get":             "image save",
	"GET /images/{}/get":          "image save",

	"POST " + protocol.PathSettings:         "config apply",
	"POST " + protocol.PathUsers:            "user add",
	"POST " + protocol.PathTokens:           "token create",
	"PUT " + protocol.PathSnapshot:          "snapshot restore",
	"POST " + protocol.PathRestoreContainer: "restore",
	"DELETE " + protocol.PathJobShare:       "jobs unshare",
	"POST " + protocol.PathDial:             "connect to",
	"POST " + protocol.PathSessionLogin:     "ssh",
}

// nameAction returns a route in the words of commands: "POST /volumes/create" is "volume create".
func nameAction(method, route string) string {
	if action, ok := auditActions[method+" "+route]; ok {
		return action
	}
	var words []string
	if method == http.MethodGet || method == http.MethodHead {
		words = append(words, "read")
	}
	for part := range strings.SplitSeq(route, "/") {
		switch part {
		case "", "ddocker", "{}", "json", "containers":
		case "images", "volumes", "networks", "nodes", "users", "tokens":
			words = append(words, strings.TrimSuffix(part, "s"))
		default:
			words = append(words, part)
		}
	}
	if method == http.MethodDelete {
		words = append(words, "rm")
	}
	return strings.Join(words, " ")
}

// describeAction returns a request with its object, and those arguments that add something.
func describeAction(d *protocol.AuditEntry) string {
	words := []string{nameAction(d.Method, d.Route)}
	object := cmp.Or(d.Object, d.Made)
	if len(object) >= 64 && strings.Trim(strings.TrimPrefix(object, "sha256:"), "0123456789abcdef") == "" {
		object = table.ShortID(object)
	}
	if object != "" {
		words = append(words, object)
	}
	args, _ := url.ParseQuery(d.Args) // a long query may have been cut off
	if conditions, err := filters.FromJSON(args.Get("filters")); err == nil {
		args.Del("filters")
		for _, key := range conditions.Keys() {
			args[key] = append(args[key], slices.Sorted(slices.Values(conditions.Get(key)))...)
		}
	}
	for _, key := range table.SortedKeys(args) {
		if value := strings.Join(args[key], ","); !slices.Contains([]string{"", "false", d.Object}, value) {
			words = append(words, key+"="+value)
		}
	}
	return strings.Join(words, " ")
}

// describeOutcome says where a remote request came from, and how it has ended unless it succeeded.
func describeOutcome(d *protocol.AuditEntry) (text string) {
	if address, _, err := net.SplitHostPort(d.From); err == nil {
		text = ", from " + address
	}
	reason := cmp.Or(d.Error, http.StatusText(d.Status))
	switch {
	case d.Open:
		return text + " (open)"
	case d.Status == 0:
		return text + " (interrupted)"
	case d.Status == http.StatusUnauthorized, d.Status == http.StatusForbidden:
		return text + ": DENIED: " + reason
	case d.Status >= http.StatusBadRequest:
		return text + ": FAILED: " + reason
	}
	return text
}
