package audit_test

import (
	"fmt"
	"os"
	"time"

	"ddocker/protocol"
	"ddocker/trust/audit"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// An administrator reads the last entries of one user, and then follows the log.
func Example() {
	dir, err := os.MkdirTemp("", "audit")
	check(err)
	defer os.RemoveAll(dir)
	log, err := audit.Open(dir)
	check(err)
	defer log.Close()

	noon := time.Date(2026, 11, 28, 12, 0, 0, 0, time.UTC)
	check(log.Append(protocol.AuditEntry{
		Time: noon, Node: "gpu1", User: "alice", From: "10.0.0.7",
		Method: "DELETE", Route: "/containers/{}", Object: "web", Status: 204, Millis: 120,
	}))
	lines, end, err := log.Last(audit.Filter{User: "alice"}, 100)
	check(err)
	fmt.Printf("%s\n", lines)

	check(log.Append(protocol.AuditEntry{
		Time: noon.Add(time.Minute), Node: "gpu1", User: "bob", From: "socket",
		Method: "POST", Route: "/containers/{}/stop", Object: "web", Status: 403, Error: "web is alice's",
	}))
	lines, _, err = log.After(end, audit.Filter{}) // what was appended since
	check(err)
	fmt.Printf("%s\n", lines)
	// Output:
	// [{"time":"2026-11-28T12:00:00Z","node":"gpu1","user":"alice","from":"10.0.0.7","method":"DELETE","route":"/containers/{}","object":"web","status":204,"ms":120}]
	// [{"time":"2026-11-28T12:01:00Z","node":"gpu1","user":"bob","from":"socket","method":"POST","route":"/containers/{}/stop","object":"web","status":403,"error":"web is alice's","ms":0}]
}
