package agent

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ddocker/consensus/ledger"
)

// envLogs names a directory into which each simulated cluster writes its log, for TestRecordedLogs in consensus/ledger.
const envLogs = "DDOCKER_SIM_LOGS"

// recordLog writes the committed entries of the host that has the most, one to a line. If several schedules share a
// cluster, the log of the last schedule contains the others.
func (s *simulation) recordLog(dir string) {
	var longest []byte
	for _, m := range s.up() {
		agent := m.inside()
		if agent == nil {
			continue
		}
		var entries []byte
		m.stores.Commands(agent.Log.Status().CommitIndex, func(index uint64, at time.Time, command []byte) {
			entries = fmt.Appendf(entries, "%d %s %s\n", index, at.UTC().Format(time.RFC3339Nano), command)
		})
		if len(entries) > len(longest) {
			longest = entries
		}
	}
	if longest == nil {
		s.t.Error("no host has the log from its first entry")
		return
	}
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	_, err := packer.Write(longest)
	err = errors.Join(err, packer.Close())

	test, _, _ := strings.Cut(s.t.Name(), "/")
	kind := "general"
	if _, of, found := strings.Cut(test, "TestSimulationOf"); found {
		kind = strings.ToLower(of)
	}
	file := filepath.Join(dir, fmt.Sprintf("level%d-%s-%d.gz", ledger.Version, kind, s.plan.Seed))
	if err := errors.Join(err, os.WriteFile(file, packed.Bytes(), 0o666)); err != nil {
		s.t.Error(err)
	}
}
