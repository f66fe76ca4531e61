package backups

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
)

// sweepPlan says what becomes of the stages that the ledger does not have on this host. Only this plan decides that a restore point
// is deleted.
type sweepPlan struct {
	drops []drop
	// found are the points that the ledger lacks, by their history.
	found map[string][]*label
	// unknown stay, although the cluster cannot use them.
	unknown []stored
	// obeyed are the stages whose orders are carried out after the drops.
	obeyed []string
}

type drop struct {
	stage  string
	reason files.DropReason
}

// planSweep decides on the stages of a node. Writing are those into which passes are copying.
func planSweep(l *ledger.Ledger, node string, stages []stored, writing []string) sweepPlan {
	plan := sweepPlan{found: map[string][]*label{}}
	inUse, subjects := listStagesInUse(l, node), l.SubjectsByStage()
	expected := slices.Sorted(slices.Values(slices.Concat(ExpectedStages(l, node), writing)))

	orders := map[string]ledger.Discard{}
	for _, order := range l.DiscardsFor(node) {
		orders[order.Stage] = order
		isHere := order.Node == node || slices.ContainsFunc(stages, func(s stored) bool { return s.stage == order.Stage })
		if isHere && !isAmong(inUse, order.Stage) {
			plan.obeyed = append(plan.obeyed, order.Stage)
		}
	}

	for _, s := range stages {
		if isAmong(inUse, s.stage) {
			continue
		}
		order, isOrdered := orders[s.stage]
		// The order for a host that has gone must not hit the same point while it arrives here.
		isArriving := s.IsDraft && order.Reason == ledger.DiscardMoved && order.Node != node
		if isOrdered && !isArriving {
			plan.drops = append(plan.drops, drop{s.stage, reasonOf(order.Reason)})
			continue
		}

		reason := whyUnwanted(l, s)
		isElsewhere := subjects[s.stage] != nil && l.HasStage(subjects[s.stage], s.stage)
		switch found := s.describe(); {
		case isAmong(expected, s.stage) && !s.isForgotten(l):
		case reason != "":
			plan.drops = append(plan.drops, drop{s.stage, reason})
		case found == nil, isElsewhere:
			plan.unknown = append(plan.unknown, s)
		default:
			found.Point.Stage = s.stage
			history := ledger.HistoryOf(found.Of.Subject())
			plan.found[history] = append(plan.found[history], found)
		}
	}
	return plan
}

func reasonOf(order ledger.DiscardReason) files.DropReason {
	switch order {
	case ledger.DiscardExpired:
		return files.DropExpired
	case ledger.DiscardMoved:
		return files.DropMoved
	}
	return files.DropRemoved
}

// whyUnwanted returns why a stage that the ledger does not list may go without an order, or "".
func whyUnwanted(l *ledger.Ledger, s stored) files.DropReason {
	switch {
	case !s.mayBePoint():
		return files.DropUnrecorded
	case s.label == nil, s.label.NeedsOrder, !s.label.isFromLog(l):
		return ""
	case s.IsDraft:
		return files.DropUnrecorded
	}
	// This very log had the point, and has ended it below level 31, where no orders are given.
	return files.DropExpired
}

// isForgotten reports whether a stage that the ledger does not list may have been acknowledged as a point.
func (s stored) isForgotten(l *ledger.Ledger) bool { return s.label != nil && whyUnwanted(l, s) == "" }

// listStagesInUse returns the stages that a node must keep whatever else the ledger says, sorted.
func listStagesInUse(l *ledger.Ledger, node string) []string {
	stages := l.StagesInRestores()
	for _, c := range listCopies(l, node) {
		stages = append(stages, c.Stage)
	}
	for _, r := range l.Remnants(node) {
		stages = append(stages, r.Stage)
	}
	slices.Sort(stages)
	return stages
}

// ExpectedStages returns the stages that may still become points on a node, sorted.
func ExpectedStages(l *ledger.Ledger, node string) (stages []string) {
	for s := range l.SubjectsOrLost() {
		b := s.Copying()
		if b.BackupHost.Node == node && (l.Subject(s.Keys()) != nil || l.CopyOn(s, node) != nil) {
			stages = append(stages, stagesOfPass(l.NextStage(b).Stage)...)
			if _, volume := s.Keys(); l.HandoverStage(volume, node) != "" {
				stages = append(stages, l.HandoverStage(volume, node))
			}
		}
	}

	for _, from := range listEvacuated(l) {
		for _, stranded := range l.PointsToEvacuate(from.Node) {
			if slices.Contains(l.StrandingOf(stranded.Of, from.Node, time.Now()).Unfit, node) {
				continue
			}
			for _, c := range stranded.Points {
				stages = append(stages, c.Stage)
			}
		}
	}

	slices.Sort(stages)
	return stages
}

// stagesOfPass returns the stage of a pass's leader, and that of a member without a name, which stands for all members.
func stagesOfPass(leading string) []string {
	return []string{leading, ledger.MemberStage("", leading)}
}

// isAmong reports whether a sorted list has a stage, or the pass of which the stage is a member.
func isAmong(sorted []string, stage string) bool {
	_, isListed := slices.BinarySearch(sorted, stage)
	_, isMember := slices.BinarySearch(sorted, ledger.MemberStage("", ledger.LeadingStage(stage)))
	return isListed || isMember
}

// keptCopy is a copy with its subject, which may be lost.
type keptCopy struct {
	*ledger.Copy
	of ledger.Subject
}

// listCopies returns the copies that may be on a node, sorted by stage.
func listCopies(l *ledger.Ledger, node string) (list []keptCopy) {
	for s := range l.SubjectsOrLost() {
		for _, c := range s.Copying().Points() {
			if l.MayBeOn(c.BackupHost, node) {
				list = append(list, keptCopy{c, s})
			}
		}
	}
	slices.SortFunc(list, func(a, b keptCopy) int { return cmp.Compare(a.Stage, b.Stage) })
	return list
}

func isBackupStage(stage string) bool {
	return strings.HasPrefix(stage, ledger.BackupStages) || strings.HasPrefix(stage, ledger.VolumeBackupStages)
}
