package apiclient

import (
	"context"

	"ddocker/protocol"
)

// Records returns the record of each member of a job that was asked with [protocol.QueryRuns], in the members' order. If
// members cannot be inspected, it returns the error beside all records, and theirs have only what the job says.
func (c *Connection) Records(ctx context.Context, job *protocol.Job) ([]protocol.Record, error) {
	var names []string
	inspections := map[string]*struct{ Config *protocol.MemberConfig }{}
	for _, m := range job.Members {
		inspections[m.Name] = &struct{ Config *protocol.MemberConfig }{}
		if m.ID != "" { // otherwise its container is still being made
			names = append(names, m.Name)
		}
	}
	err := ChangeMembers(names, func(name string) error { return c.Get(ctx, "/containers/"+name+"/json", nil, inspections[name]) })

	records := make([]protocol.Record, len(job.Members))
	for i, m := range job.Members {
		records[i] = protocol.NewRecord(job, &m, inspections[m.Name].Config)
	}
	return records, err
}
