package outputs

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"ddocker/api/wire"
	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

// encodeRecords returns the records of the members that have a config, as "jobs inspect" gives them to the job's owner.
func (a *Collector) encodeRecords(ctx context.Context, t task, configs map[string]*protocol.MemberConfig) (records [][]byte, err error) {
	job, err := a.askJob(ctx, t)
	if err != nil {
		return nil, passingError{fmt.Errorf("read the records of job %s: %w", t.version.Output.Job, err)}
	}

	for _, m := range job.Members {
		if config := configs[m.ID]; config != nil {
			records = append(records, encodeRecord(protocol.NewRecord(&job, &m, config)))
		}
	}
	if len(records) < len(configs) {
		return nil, passingError{fmt.Errorf("job %s has changed while its output was being collected", job.Name)}
	}
	return records, nil
}

func (a *Collector) askJob(ctx context.Context, t task) (job protocol.Job, err error) {
	target := "http://ddocker" + protocol.FillPath(protocol.PathJob, t.version.Output.Job) + "?" + protocol.QueryRuns + "=1"
	request, err := http.NewRequestWithContext(ctx, wire.Get, target, http.NoBody)
	if err != nil {
		return job, err
	}

	answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
	a.As(t.owner).ServeHTTP(answer, request)
	if answer.Status != http.StatusOK {
		return job, wire.ReadError(answer.Response(nil))
	}
	err = json.Unmarshal(answer.Body.Bytes(), &job)
	return job, err
}

// encodeRecord leaves out the variables and the mounts, because a dataset may be shared. It cuts what is too long for a manifest, because no
// record may cost an output.
func encodeRecord(r protocol.Record) []byte {
	const keptWords, keptCharacters = 32, 60

	r.Variables, r.Mounts = nil, nil
	for len(r.Attempts) > 1 && len(wire.Raw(r)) > filestream.MaxRecord {
		r.Attempts = r.Attempts[1:]
	}
	if text := wire.Raw(r); len(text) <= filestream.MaxRecord {
		return text
	}
	var command []string
	for _, word := range r.Command[:min(len(r.Command), keptWords)] {
		command = append(command, fmt.Sprintf("%.*s", keptCharacters, word))
	}
	r.Command, r.Note = append(command, "..."), "the command is too long for a record, and was cut"

	for len(wire.Raw(r)) > filestream.MaxRecord && len(r.Inputs) > 0 {
		r.Inputs, r.Note = r.Inputs[:len(r.Inputs)-1], "the command and the inputs are too long for a record, and were cut"
	}
	if len(wire.Raw(r)) > filestream.MaxRecord {
		r.Packages, r.WorkingDir, r.Note = nil, "", "the command, the inputs and the packages are too long for a record, and were cut"
	}
	return wire.Raw(r)
}
