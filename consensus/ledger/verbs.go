package ledger

import (
	"reflect"

	"ddocker/settings"
)

// verb describes the field of [Command] that has the type *T.
type verb[T any] struct {
	// apply must come to the same result on every replica: no clock, no random numbers, no order of maps, no I/O.
	apply func(*Ledger, *T) Result
	// since is the level that introduced the verb. Fields that came later are in [sinceOfFields].
	since int
	// from returns the nodes that alone may propose the verb, or none if every node may: see command_rights.go.
	from func(*Ledger, *T) []string
	// needsID says that a late copy of the command would undo or repeat what was decided after it. needsIDIf says so
	// for only some commands.
	needsID   bool
	needsIDIf func(*T) bool
}

// verbs has a row for each verb of [Command]. If a damaged entry has several verbs, the first row counts, so existing
// rows must keep their order.
var verbs = []verbRow{
	// Containers and settings.
	verb[Register]{apply: (*Ledger).register, since: firstLevel, from: itsNode[Register]},
	verb[Observe]{apply: (*Ledger).observe, since: firstLevel, from: itsNode[Observe]},
	verb[Amend]{apply: (*Ledger).amend, since: level10, from: itsNode[Amend]},
	verb[Reserve]{apply: (*Ledger).reserve, since: firstLevel, from: anyNode[Reserve]},
	verb[Confirm]{apply: (*Ledger).confirm, since: firstLevel, from: proposersOfConfirm},
	verb[Confirms]{apply: (*Ledger).confirmAll, since: level11, from: proposersOfConfirms},
	verb[Release]{apply: (*Ledger).releaseReported, since: firstLevel, from: proposersOfRelease, needsIDIf: (*Release).mayBeOutdated},
	verb[Announce]{apply: (*Ledger).announce, since: level24, from: anyNode[Announce], needsID: true},
	verb[Rest]{apply: (*Ledger).rest, since: level8, from: proposersOfRest, needsID: true},
	verb[Wake]{apply: (*Ledger).wake, since: level8, from: proposersOfWake, needsID: true},
	verb[Stop]{apply: (*Ledger).stopRun, since: level17, from: anyNode[Stop], needsID: true},
	verb[Outgrow]{apply: (*Ledger).outgrow, since: level23, from: itsNode[Outgrow], needsID: true},
	verb[Policy]{apply: (*Ledger).setPolicy, since: level17, from: itsNode[Policy], needsID: true},
	verb[Dispatch]{apply: (*Ledger).dispatch, since: level8, from: anyNode[Dispatch], needsID: true},
	verb[Begin]{apply: (*Ledger).begin, since: level8, from: itsNode[Begin], needsID: true},
	verb[Arrange]{apply: (*Ledger).arrange, since: level8, from: anyNode[Arrange], needsID: true},
	verb[Unblock]{apply: (*Ledger).unblock, since: level22, from: anyNode[Unblock], needsID: true},
	verb[ExpectStart]{apply: (*Ledger).expectStart, since: level22, from: anyNode[ExpectStart], needsID: true},
	verb[First]{apply: (*Ledger).putFirst, since: level8, from: anyNode[First], needsID: true},
	verb[Terms]{apply: (*Ledger).setTerms, since: level8, from: anyNode[Terms], needsID: true},
	verb[CountClient]{apply: (*Ledger).countClient, since: level24, from: anyNode[CountClient], needsID: true},
	verb[TakeStart]{apply: (*Ledger).takeStart, since: level12, from: anyNode[TakeStart], needsID: true},
	verb[Ready]{apply: (*Ledger).markReady, since: level13, from: itsNode[Ready], needsID: true},
	verb[Halt]{apply: (*Ledger).halt, since: level13, from: anyNode[Halt], needsID: true},
	verb[Preempt]{apply: (*Ledger).preempt, since: level14, from: anyNode[Preempt], needsID: true},
	verb[Yield]{apply: (*Ledger).yield, since: level14, from: itsNode[Yield], needsID: true},
	verb[Reprieve]{apply: (*Ledger).reprieve, since: level14, from: itsNodeIfAny[Reprieve], needsID: true},
	verb[Keep]{apply: (*Ledger).keep, since: level14, from: anyNode[Keep], needsID: true},
	verb[Migrate]{apply: (*Ledger).migrate, since: level15, from: anyNode[Migrate], needsID: true},
	verb[Proceed]{apply: (*Ledger).proceed, since: level15, from: itsNode[Proceed]},
	verb[Abort]{apply: (*Ledger).abortAsked, since: level15, from: anyNode[Abort]},
	verb[Sweep]{apply: (*Ledger).sweep, since: level15, from: itsNode[Sweep]},
	verb[SetBackup]{apply: (*Ledger).setBackup, since: level15, from: anyNode[SetBackup], needsID: true},
	verb[Entrust]{apply: (*Ledger).entrust, since: level15, from: itsNode[Entrust], needsID: true},
	verb[Deposit]{apply: (*Ledger).deposit, since: level15, from: itsNode[Deposit], needsID: true},
	verb[ReportState]{apply: (*Ledger).reportState, since: level20, from: itsNode[ReportState], needsID: true},
	verb[FailOver]{apply: (*Ledger).failOverByHand, since: level29, from: anyNode[FailOver], needsID: true},
	verb[CountLag]{apply: (*Ledger).countLag, since: level24, from: itsNode[CountLag]},
	verb[Verify]{apply: (*Ledger).verify, since: level16, from: itsNode[Verify], needsID: true},
	verb[Shorten]{apply: (*Ledger).shorten, since: level29, from: itsNode[Shorten]},
	verb[RestoreContainer]{apply: (*Ledger).restoreContainer, since: level15, from: proposersOfRestore, needsID: true},
	verb[RestoreVolume]{apply: (*Ledger).restoreVolume, since: level21, from: anyNode[RestoreVolume], needsID: true},
	verb[ExtractPoints]{apply: (*Ledger).extractPoints, since: level29, from: anyNode[ExtractPoints], needsID: true},
	verb[ChooseVolumes]{apply: (*Ledger).chooseVolumes, since: level29, from: anyNode[ChooseVolumes], needsID: true},
	verb[Displace]{apply: (*Ledger).giveUp, since: level20, from: anyNode[Displace], needsID: true},
	verb[Retire]{apply: (*Ledger).retire, since: level15, from: itsNode[Retire]},
	verb[Enlist]{apply: (*Ledger).enlist, since: level16, from: itsNode[Enlist]},
	verb[Rename]{apply: (*Ledger).rename, since: firstLevel, from: anyNode[Rename], needsID: true},
	verb[Limit]{apply: (*Ledger).limit, since: firstLevel, from: proposersOfLimit, needsID: true},
	verb[settings.Settings]{apply: (*Ledger).configure, since: firstLevel, from: anyNode[settings.Settings], needsID: true},

	// Nodes and tokens.
	verb[Drain]{apply: (*Ledger).drain, since: firstLevel, from: anyNode[Drain], needsID: true},
	verb[Detain]{apply: (*Ledger).detain, since: level15, from: itsNode[Detain], needsID: true},
	verb[LabelNode]{apply: (*Ledger).labelNode, since: firstLevel, from: anyNode[LabelNode], needsID: true},
	verb[Token]{apply: (*Ledger).addToken, since: firstLevel, from: anyNode[Token], needsID: true},
	verb[UseToken]{apply: (*Ledger).useToken, since: firstLevel, from: anyNode[UseToken]},
	verb[Revoke]{apply: (*Ledger).revoke, since: firstLevel, from: anyNode[Revoke]},

	// Images.
	verb[Claim]{apply: (*Ledger).claim, since: firstLevel, from: anyNode[Claim]},
	verb[Unclaim]{apply: (*Ledger).unclaim, since: firstLevel, from: anyNode[Unclaim]},
	verb[NameImage]{apply: (*Ledger).nameImage, since: firstLevel, from: proposersOfNameImage, needsID: true},
	verb[Merge]{apply: (*Ledger).merge, since: firstLevel, from: itsNode[Merge]},
	verb[Unname]{apply: (*Ledger).unname, since: firstLevel, from: anyNode[Unname], needsID: true},
	verb[ShareImage]{apply: (*Ledger).shareImage, since: level32, from: anyNode[ShareImage], needsID: true},
	verb[Evict]{apply: (*Ledger).evict, since: firstLevel, from: itsNode[Evict]},

	// Networks and volumes.
	verb[Define]{apply: (*Ledger).define, since: firstLevel, from: anyNode[Define]},
	verb[Made]{apply: (*Ledger).made, since: firstLevel, from: proposersOfMade},
	verb[Unmade]{apply: (*Ledger).unmade, since: firstLevel, from: itsNode[Unmade], needsID: true},
	verb[Undefine]{apply: (*Ledger).undefine, since: firstLevel, from: anyNode[Undefine], needsID: true},
	verb[Attach]{apply: (*Ledger).attach, since: firstLevel, from: anyNode[Attach], needsID: true},
	verb[Move]{apply: (*Ledger).move, since: firstLevel, from: anyNode[Move]},
	verb[StartTransfer]{apply: (*Ledger).startTransfer, since: level21, from: anyNode[StartTransfer], needsID: true},
	verb[AdvanceTransfer]{apply: (*Ledger).advanceTransfer, since: level21, from: itsNode[AdvanceTransfer]},
	verb[AbortTransfer]{apply: (*Ledger).abortTransfer, since: level21, from: itsNodeIfAny[AbortTransfer]},
	verb[AllowFollow]{apply: (*Ledger).allowFollow, since: level21, from: anyNode[AllowFollow], needsID: true},
	verb[ReportNamesake]{apply: (*Ledger).reportNamesake, since: level26, from: itsNode[ReportNamesake], needsID: true},
	verb[ReportDisk]{apply: (*Ledger).reportDisk, since: level27, from: itsNode[ReportDisk], needsID: true},
	verb[ReportRemount]{apply: (*Ledger).reportRemount, since: level29, from: itsNode[ReportRemount], needsID: true},
	verb[Recode]{apply: (*Ledger).recode, since: level22, from: anyNode[Recode], needsID: true},
	verb[UpdateJob]{apply: (*Ledger).updateJob, since: level30, from: anyNode[UpdateJob], needsID: true},
	verb[Archive]{apply: (*Ledger).archive, since: level33, from: itsNode[Archive]},
	verb[RenameJob]{apply: (*Ledger).renameJob, since: level34, from: anyNode[RenameJob], needsID: true},
	verb[ConfirmName]{apply: (*Ledger).confirmName, since: level34, from: itsNode[ConfirmName]},
	verb[AllowRelocation]{apply: (*Ledger).allowRelocation, since: level21, from: anyNode[AllowRelocation], needsID: true},
	verb[Survey]{apply: (*Ledger).survey, since: level13, from: itsNode[Survey], needsID: true},
	verb[Mute]{apply: (*Ledger).mute, since: level13, from: itsNode[Mute], needsID: true},

	// Restore points.
	verb[ConfirmDiscards]{apply: (*Ledger).confirmDiscards, since: level31, from: itsNode[ConfirmDiscards], needsID: true},
	verb[ExpireBackups]{apply: (*Ledger).expireBackups, since: level31, from: anyNode[ExpireBackups]},
	verb[ReportPoints]{apply: (*Ledger).reportPoints, since: level31, from: itsNode[ReportPoints], needsID: true},
	verb[MovePoint]{apply: (*Ledger).movePoint, since: level31, from: itsNode[MovePoint], needsID: true},

	// Datasets.
	verb[AddDataset]{apply: (*Ledger).addDataset, since: level28, from: itsNode[AddDataset], needsID: true},
	verb[FailOutput]{apply: (*Ledger).failOutput, since: level28, from: itsNode[FailOutput], needsID: true},
	verb[RetryOutput]{apply: (*Ledger).retryOutput, since: level28, from: anyNode[RetryOutput], needsID: true},
	verb[ShareDataset]{apply: (*Ledger).shareDataset, since: level32, from: anyNode[ShareDataset], needsID: true},
	verb[RemoveDataset]{apply: (*Ledger).removeDatasets, since: level28, from: anyNode[RemoveDataset], needsID: true},
	verb[InheritDatasets]{apply: (*Ledger).inheritDatasets, since: level28, from: anyNode[InheritDatasets], needsID: true},
	verb[ReportCopy]{apply: (*Ledger).reportCopy, since: level28, from: itsNode[ReportCopy], needsID: true},
	verb[EvictCopy]{apply: (*Ledger).evictCopy, since: level28, from: itsNode[EvictCopy], needsID: true},

	// What was lost and may come back.
	verb[Miss]{apply: (*Ledger).miss, since: level12, from: itsNode[Miss], needsID: true},
	verb[Adopt]{apply: (*Ledger).adopt, since: level12, from: itsNode[Adopt], needsID: true},
	verb[SettleLostImages]{apply: (*Ledger).settleLostImages, since: level12, from: itsNode[SettleLostImages], needsID: true},
	verb[ForgetVolume]{apply: (*Ledger).forgetVolume, since: level12, from: anyNode[ForgetVolume], needsID: true},

	// Levels, users, membership and keys.
	verb[Raise]{apply: (*Ledger).raise, since: level5, from: anyNode[Raise]},
	verb[AddUser]{apply: (*Ledger).addUser, since: level5, from: anyNode[AddUser], needsID: true},
	verb[ChangeUser]{apply: (*Ledger).changeUser, since: level5, from: anyNode[ChangeUser], needsID: true},
	verb[RemoveUser]{apply: (*Ledger).removeUser, since: level5, from: anyNode[RemoveUser], needsID: true},
	verb[ReadmitUser]{apply: (*Ledger).readmitUser, since: level32, from: anyNode[ReadmitUser], needsID: true},
	verb[Approve]{apply: (*Ledger).approve, since: level32, from: anyNode[Approve]},
	verb[Chown]{apply: (*Ledger).chown, since: level12, from: anyNode[Chown], needsID: true},
	verb[AddKey]{apply: (*Ledger).addKey, since: level5, from: anyNode[AddKey], needsID: true},
	verb[AddLogin]{apply: (*Ledger).addLogin, since: level12, from: anyNode[AddLogin], needsID: true},
	verb[RevokeKey]{apply: (*Ledger).revokeKey, since: level12, from: anyNode[RevokeKey], needsID: true},
	verb[Vote]{apply: (*Ledger).vote, since: level5, from: anyNode[Vote], needsID: true},
	verb[Remove]{apply: (*Ledger).remove, since: level5, from: proposersOfRemove},
	verb[Forget]{apply: (*Ledger).forget, since: level5, from: anyNode[Forget]},
	verb[Rotate]{apply: (*Ledger).rotate, since: level5, from: anyNode[Rotate]},
	verb[Advance]{apply: (*Ledger).advance, since: level5, from: anyNode[Advance]},
	verb[Inherit]{apply: (*Ledger).inherit, since: level12, from: anyNode[Inherit], needsID: true},
}

// verbRow is a [verb] of any type.
type verbRow interface {
	// bind returns the action for a field of a command, or nil if the field belongs to another row.
	bind(field any) *action
}

// action is a [verb] with its operands from a command.
type action struct {
	apply     func(*Ledger) Result
	proposers func(*Ledger) []string
	since     int
	needsID   bool
}

func (v verb[T]) bind(field any) *action {
	operands, ok := field.(*T)
	if !ok {
		return nil
	}
	a := &action{
		apply:     func(l *Ledger) Result { return v.apply(l, operands) },
		proposers: func(l *Ledger) []string { return v.from(l, operands) },
		since:     v.since,
		needsID:   v.needsID,
	}
	if v.needsIDIf != nil {
		a.needsID = v.needsIDIf(operands)
	}
	return a
}

// actions returns an action for each verb of the command. A well-formed command has exactly one.
func (c *Command) actions() []*action {
	var fields []any
	command := reflect.ValueOf(c).Elem()
	for i := range command.NumField() {
		if field := command.Field(i); field.Kind() == reflect.Pointer && !field.IsNil() {
			fields = append(fields, field.Interface())
		}
	}
	var actions []*action
	for _, row := range verbs {
		for _, field := range fields {
			if a := row.bind(field); a != nil {
				actions = append(actions, a)
			}
		}
	}
	return actions
}
