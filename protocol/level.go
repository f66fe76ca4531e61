package protocol

import (
	"fmt"
	"strconv"
	"strings"
)

// Level is the one number that says which programs work together. A client speaks only to an agent of its own level, and an
// agent serves only a cluster whose ledger has reached it. A release has at most one new level.
const Level = 36

// HeaderLevel has the agent's [Level]. It comes with the answer to /_ping, and with every answer to a ddocker client.
const HeaderLevel = "Ddocker-Level"

// anyLevel stands in the User-Agent of the commands that setup runs.
const anyLevel = " (level any)"

// UserAgent returns the User-Agent of a ddocker client, such as "ddocker/2.0.0 (level 36)".
func UserAgent(version string) string {
	return fmt.Sprintf("%s (level %d)", nameProgram(version), Level)
}

// UserAgentOfSetup is [UserAgent] for the commands that setup runs on a host, whose program may be newer than its agent.
func UserAgentOfSetup(version string) string { return nameProgram(version) + anyLevel }

// nameProgram returns "ddocker/" and a version that always starts with a digit. The cluster recognizes this command line
// by it, which pulls missing images itself.
func nameProgram(version string) string {
	version = strings.TrimPrefix(version, "v")
	if version == "" || version[0] < '0' || version[0] > '9' {
		version = strings.TrimSuffix("0+"+version, "+") // a build without a version tag
	}
	return "ddocker/" + version
}

// ClientLevel returns the level of the ddocker client with this User-Agent, or 0 if it names none. A command of setup counts
// as one of this level.
func ClientLevel(userAgent string) (level int, isDdocker bool) {
	if !strings.HasPrefix(userAgent, "ddocker/") {
		return 0, false
	}
	if strings.HasSuffix(userAgent, anyLevel) {
		return Level, true
	}

	_, number, _ := strings.Cut(userAgent, " (level ")
	level, _ = strconv.Atoi(strings.TrimSuffix(number, ")")) // clients before 2.0 have no number
	return level, true
}

// ServesAnyLevel reports whether a route works between clients and agents of different levels. An upgrade needs these routes,
// so their requests and answers may only grow. The path has no version of the API.
func ServesAnyLevel(method, path string) bool {
	switch method + " " + path {
	case "HEAD /_ping", "GET /_ping", "GET /version", "GET " + PathNodes, "GET " + PathSnapshot, "POST " + PathLogin:
		return true
	}
	return false
}

// ExplainLevels returns the sentence for a client and an agent of different levels. System is the client's, such as linux-amd64.
func ExplainLevels(client, agent int, system string) string {
	program := ClientsDir + "/" + system + "/ddocker"
	if strings.HasPrefix(system, "windows-") {
		program += ".exe"
	}

	if client < agent {
		return `this ddocker is older than the cluster and cannot work with it: replace it with the hosts' client for your system, ` +
			`as in "scp HOST:` + program + ` .", or ask an admin for the client of the cluster's release`
	}
	return `the agent is older than this ddocker and cannot work with it: an admin can upgrade the hosts with "ddocker setup --upgrade info.json", ` +
		`and until then you can use their client, as in "scp HOST:` + program + ` ."`
}
