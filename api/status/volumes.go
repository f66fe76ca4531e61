package status

import (
	"fmt"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func checkRemount(s *Status, _ *ledger.Ledger) protocol.Condition {
	switch p := s.Placement; {
	case !p.NeedsRemount():
		return protocol.Condition{}
	case p.Remount.Why != "":
		return protocol.Condition{Code: protocol.ConditionRemount, Text: "could not get its restored volume"}
	}
	return protocol.Condition{Code: protocol.ConditionRemount, Text: "getting its restored volume"}
}

func (e *explainer) remount(protocol.Condition) string {
	if why := e.Placement.Remount.Why; why != "" {
		return fmt.Sprintf(`Host %s could not recreate it with its restored volume: %s. "ddocker start %s" tries again.`, e.Host, e.HideNames(e.ledger, why), e.Name)
	}
	return fmt.Sprintf("Its volume was restored, so host %s recreates it with its own files and log, and restarts it if it was running.", e.Host)
}

func checkVolumes(s *Status, l *ledger.Ledger) protocol.Condition {
	away := l.VolumesAway(s.Placement)
	switch {
	case len(away) == 0, s.Phase == Lost, s.MovesTo != "":
		return protocol.Condition{}
	case l.AwaitsFiles(s.Placement):
		return protocol.Condition{Code: protocol.ConditionAwaitsFiles, Text: "its volume is moving to host " + s.Host}
	}
	return protocol.Condition{Code: protocol.ConditionVolumeAway, Text: "its volume is on host " + l.NodeName(away[0].Home)}
}

func (e *explainer) volumes(c protocol.Condition) (says string) {
	if c.Code == protocol.ConditionAwaitsFiles {
		says = "It can start only when its volumes have arrived."
	}
	for _, o := range e.ledger.VolumesAway(e.Placement) {
		if e.Sees(o.Owner) {
			says = Join(says, e.awayVolume(o))
		}
	}
	return says
}

func (e *explainer) awayVolume(o *ledger.Object) string {
	if transfer, isMoving := e.Transfers[o.Name]; isMoving {
		return "Its " + transfer.String() + "."
	}
	if e.Phase == Queued { // the caller knows whether the volume can follow
		return ""
	}
	l, p := e.ledger, e.Placement
	name, home := e.NameVolumes(o.Name), l.NodeName(o.Home)
	if !e.Answers(o.Home) {
		return fmt.Sprintf("Its volume %s is on host %s, which does not answer%s.", name, home, e.NameVolumes(AdviseVolume(l, p, o)))
	}
	if pin := l.FindPin(o, p.Node, p); pin != nil && pin.Kind == ledger.PinUser && e.Is(ledger.InService) {
		return fmt.Sprintf(`Its volume %s is in use on host %s: "ddocker start --move %s" starts the container there.`, name, l.NodeName(pin.Node), p.Name)
	}
	return fmt.Sprintf("Its volume %s is on host %s, and has to move to host %s before it starts there.", name, home, e.Host)
}

// Awaits reports whether the container's start is waiting for a volume that is on its way.
func (s *Status) Awaits(o *ledger.Object) bool {
	p, transfer := s.Placement, o.Transfer
	if transfer == nil || transfer.To != p.Node {
		return false
	}
	isNew := s.State == container.StateCreated && !p.Rests()
	return transfer.For == p.ID || p.Dispatched() || isNew
}

func checkOldVolume(s *Status, l *ledger.Ledger) protocol.Condition {
	if findOldVolume(l, s.Placement) == nil {
		return protocol.Condition{}
	}
	return protocol.Condition{Code: protocol.ConditionOldVolume, Text: `it mounts an old volume: see "ddocker why ` + s.Name + `"`}
}

func (e *explainer) oldVolume(protocol.Condition) string {
	o := findOldVolume(e.ledger, e.Placement)
	if !e.Sees(o.Owner) {
		return ""
	}
	return fmt.Sprintf("It mounts the old volume %s, and not a restored or new one with that volume's former name.", e.NameVolumes(o.Name))
}

// findOldVolume returns a volume that has given its name up while a container in service has kept it, or nil.
func findOldVolume(l *ledger.Ledger, p *ledger.Placement) *ledger.Object {
	for _, name := range p.Volumes {
		if o := l.Object(ledger.Volume, name); o.IsLeft() && !p.Displaced {
			return o
		}
	}
	return nil
}
