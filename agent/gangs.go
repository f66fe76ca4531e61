package agent

import (
	"context"
	"io/fs"
	"strings"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
)

// pathHalt is the route on which the holder of a gang's member tells another one that their round ends.
const pathHalt = "/rpc/halt"

func (a *agent) tellHalt(ctx context.Context, node string, halt ledger.Halt) error {
	return link.Post(ctx, link.NodeTransport{Transport: a.Transport, ID: node}, "http://node"+pathHalt, halt, &struct{}{})
}

func (a *agent) hearHalt(_ context.Context, halt ledger.Halt) (struct{}, error) {
	a.node.HearHalt(halt)
	return struct{}{}, nil
}

// hasActiveRDMA reports whether the machine with these files has an active port of InfiniBand or RoCE, and its devices.
func hasActiveRDMA(root fs.FS) bool {
	if _, err := fs.Stat(root, "dev/infiniband"); err != nil {
		return false
	}
	states, _ := fs.Glob(root, "sys/class/infiniband/*/ports/*/state") // the pattern is valid
	for _, file := range states {
		if text, err := fs.ReadFile(root, file); err == nil && strings.HasPrefix(string(text), "4:") {
			return true
		}
	}
	return false
}
