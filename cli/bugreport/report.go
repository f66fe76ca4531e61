package bugreport

import (
	"encoding/json"
	"time"

	"ddocker/protocol"
)

// Format is the version of the file. Fields may be added without raising it.
const Format = 1

// Report is the content of the file.
type Report struct {
	Format   int
	Time     time.Time
	Client   string   // its version and system
	Missing  []string // what could not be read, and why
	Checks   *protocol.Checks
	GPUTest  []protocol.GPUStep `json:",omitempty"`
	Settings map[string]json.RawMessage
	Nodes    []protocol.Node
	Hosts    []protocol.HostReport
}

// Note records that a part is missing, unless err is nil.
func (r *Report) Note(part string, err error) {
	if err != nil {
		r.Missing = append(r.Missing, part+": "+err.Error())
	}
}
