package membership

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/trust/identity"
)

// Summarize writes a summary of the ledger to w.
func Summarize(w io.Writer, l *ledger.Ledger) {
	var names []string
	containers := 0
	for _, n := range l.Nodes() {
		names = append(names, n.Name)
		containers += len(l.Live(n.Node)) + l.CountDormant(n.Node)
	}
	fmt.Fprintf(w, "Index:       %d\nVersion:     %d\nHosts:       %s\nContainers:  %d\nImages:      %d\nUsers:       %d\n",
		l.Index(), l.Level(), strings.Join(names, ", "), containers, len(l.Images()), len(l.Users()))
}

// Recovery makes a node the only voter of its cluster, when most voters are lost for good. The
// agent must be stopped.
type Recovery struct {
	ID     *identity.Identity
	Stores *consensus.Stores
	Net    link.Network
	In     io.Reader
	Out    io.Writer
	Yes    bool // do not ask the user for confirmation
	Force  bool // recover even if other voters answer
}

// Run shows what this node's log has, asks the user, and carries out the recovery. It refuses if
// another voter answers, unless Force is set.
func (r *Recovery) Run(ctx context.Context) error {
	rem, err := consensus.Examine(r.Stores)
	if err != nil {
		return err
	}
	self := rem.Ledger.Node(r.ID.NodeID())
	if self == nil {
		return fmt.Errorf("the cluster state on this machine does not list this machine as a host: run the command on another host")
	}
	fmt.Fprintf(r.Out, "Last entry:  %d of term %d\nVoters:      %s\n", rem.Index, rem.Term, namesOf(rem.Ledger, rem.Voters))
	Summarize(r.Out, rem.Ledger)
	if up := r.answering(ctx, rem); len(up) > 0 && !r.Force {
		return fmt.Errorf("%s still answers, so the cluster may have a quorum, or get one when the other voters start; use --force to recover anyway", strings.Join(up, ", "))
	}
	fmt.Fprintf(r.Out, "%s will be the only voter. Changes after entry %d will be lost.\n", self.Name, rem.Index)
	if !r.Yes {
		fmt.Fprint(r.Out, "Are you sure you want to continue? [y/N] ")
		answer, err := bufio.NewReader(r.In).ReadString('\n')
		if err != nil || !strings.EqualFold(strings.TrimSpace(answer), "y") {
			return errors.New("nothing was changed: answer y, or give --yes")
		}
	}
	if err := consensus.Recover(r.Stores, rem, r.ID.NodeID(), self.Address); err != nil {
		return err
	}
	fmt.Fprintln(r.Out, "Done. Start the agent again, here first: systemctl start ddocker")
	return nil
}

func namesOf(l *ledger.Ledger, ids []string) string {
	var names []string
	for _, id := range ids {
		if n := l.Node(id); n != nil {
			id = n.Name
		}
		names = append(names, id)
	}
	return strings.Join(names, ", ")
}

// answering returns the names of the other voters whose agents answer.
func (r *Recovery) answering(ctx context.Context, rem *consensus.StoredState) (names []string) {
	for _, voter := range rem.Voters {
		n := rem.Ledger.Node(voter)
		if voter == r.ID.NodeID() || n == nil {
			continue
		}
		try, cancel := context.WithTimeout(ctx, 3*time.Second)
		c, err := link.DialTLS(try, r.Net, n.Address, r.ID.Client(identity.ProtoRPC, voter))
		cancel()
		if err == nil {
			c.Close()
			names = append(names, n.Name)
		}
	}
	return names
}
