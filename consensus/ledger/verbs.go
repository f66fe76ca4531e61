package ledger

import (
	"reflect"

	"ddocker/settings"
)

// verb describes the field of [Command] that has the type *T.
type verb[T any] struct {
	// apply must come to the same result on every replica: no clock, no random numbers, no order of maps, no I/O.
	apply func(*Ledger, *T) Result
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
	verb[Register]{apply: (*Ledger).register, from: itsNode[Register]},
	verb[Observe]{apply: (*Ledger).observe, from: itsNode[Observe]},
	verb[Amend]{apply: (*Ledger).amend, from: itsNode[Amend]},
	verb[Reserve]{apply: (*Ledger).reserve, from: anyNode[Reserve]},
	verb[Confirm]{apply: (*Ledger).confirm, from: proposersOfConfirm},
	verb[Confirms]{apply: (*Ledger).confirmAll, from: proposersOfConfirms},
	verb[Release]{apply: (*Ledger).releaseReported, from: proposersOfRelease, needsIDIf: (*Release).mayBeOutdated},
	verb[Announce]{apply: (*Ledger).announce, from: anyNode[Announce], needsID: true},
	verb[Rest]{apply: (*Ledger).rest, from: proposersOfRest, needsID: true},
	verb[Wake]{apply: (*Ledger).wake, from: proposersOfWake, needsID: true},
	verb[Stop]{apply: (*Ledger).stopRun, from: anyNode[Stop], needsID: true},
	verb[Outgrow]{apply: (*Ledger).outgrow, from: itsNode[Outgrow], needsID: true},
	verb[ReportKill]{apply: (*Ledger).reportKill, from: itsNode[ReportKill], needsID: true},
	verb[ReportUnused]{apply: (*Ledger).reportUnused, from: itsNode[ReportUnused]},
	verb[Notify]{apply: (*Ledger).notify, from: anyNode[Notify]},
	verb[Policy]{apply: (*Ledger).setPolicy, from: itsNode[Policy], needsID: true},
	verb[Dispatch]{apply: (*Ledger).dispatch, from: anyNode[Dispatch], needsID: true},
	verb[Begin]{apply: (*Ledger).begin, from: itsNode[Begin], needsID: true},
	verb[Arrange]{apply: (*Ledger).arrange, from: anyNode[Arrange], needsID: true},
	verb[Unblock]{apply: (*Ledger).unblock, from: anyNode[Unblock], needsID: true},
	verb[ExpectStart]{apply: (*Ledger).expectStart, from: anyNode[ExpectStart], needsID: true},
	verb[First]{apply: (*Ledger).putFirst, from: anyNode[First], needsID: true},
	verb[Terms]{apply: (*Ledger).setTerms, from: anyNode[Terms], needsID: true},
	verb[CountClient]{apply: (*Ledger).countClient, from: anyNode[CountClient], needsID: true},
	verb[TakeStart]{apply: (*Ledger).takeStart, from: anyNode[TakeStart], needsID: true},
	verb[Ready]{apply: (*Ledger).markReady, from: itsNode[Ready], needsID: true},
	verb[Halt]{apply: (*Ledger).halt, from: anyNode[Halt], needsID: true},
	verb[Preempt]{apply: (*Ledger).preempt, from: anyNode[Preempt], needsID: true},
	verb[Yield]{apply: (*Ledger).yield, from: itsNode[Yield], needsID: true},
	verb[Reprieve]{apply: (*Ledger).reprieve, from: itsNodeIfAny[Reprieve], needsID: true},
	verb[Keep]{apply: (*Ledger).keep, from: anyNode[Keep], needsID: true},
	verb[Migrate]{apply: (*Ledger).migrate, from: anyNode[Migrate], needsID: true},
	verb[Proceed]{apply: (*Ledger).proceed, from: itsNode[Proceed]},
	verb[Abort]{apply: (*Ledger).abortAsked, from: anyNode[Abort]},
	verb[Sweep]{apply: (*Ledger).sweep, from: itsNode[Sweep]},
	verb[SetBackup]{apply: (*Ledger).setBackup, from: anyNode[SetBackup], needsID: true},
	verb[Entrust]{apply: (*Ledger).entrust, from: itsNode[Entrust], needsID: true},
	verb[Deposit]{apply: (*Ledger).deposit, from: itsNode[Deposit], needsID: true},
	verb[ReportState]{apply: (*Ledger).reportState, from: itsNode[ReportState], needsID: true},
	verb[FailOver]{apply: (*Ledger).failOverByHand, from: anyNode[FailOver], needsID: true},
	verb[CountLag]{apply: (*Ledger).countLag, from: itsNode[CountLag]},
	verb[Verify]{apply: (*Ledger).verify, from: itsNode[Verify], needsID: true},
	verb[Shorten]{apply: (*Ledger).shorten, from: itsNode[Shorten]},
	verb[RestoreContainer]{apply: (*Ledger).restoreContainer, from: proposersOfRestore, needsID: true},
	verb[RestoreVolume]{apply: (*Ledger).restoreVolume, from: anyNode[RestoreVolume], needsID: true},
	verb[ExtractPoints]{apply: (*Ledger).extractPoints, from: anyNode[ExtractPoints], needsID: true},
	verb[ChooseVolumes]{apply: (*Ledger).chooseVolumes, from: anyNode[ChooseVolumes], needsID: true},
	verb[Displace]{apply: (*Ledger).giveUp, from: anyNode[Displace], needsID: true},
	verb[Retire]{apply: (*Ledger).retire, from: itsNode[Retire]},
	verb[Enlist]{apply: (*Ledger).enlist, from: itsNode[Enlist]},
	verb[Rename]{apply: (*Ledger).rename, from: anyNode[Rename], needsID: true},
	verb[Limit]{apply: (*Ledger).limit, from: proposersOfLimit, needsID: true},
	verb[settings.Settings]{apply: (*Ledger).configure, from: anyNode[settings.Settings], needsID: true},

	// Nodes and tokens.
	verb[Drain]{apply: (*Ledger).drain, from: anyNode[Drain], needsID: true},
	verb[DrainGPUs]{apply: (*Ledger).drainGPUs, from: anyNode[DrainGPUs], needsID: true},
	verb[Detain]{apply: (*Ledger).detain, from: itsNode[Detain], needsID: true},
	verb[LabelNode]{apply: (*Ledger).labelNode, from: anyNode[LabelNode], needsID: true},
	verb[Token]{apply: (*Ledger).addToken, from: anyNode[Token], needsID: true},
	verb[UseToken]{apply: (*Ledger).useToken, from: anyNode[UseToken]},
	verb[Revoke]{apply: (*Ledger).revoke, from: anyNode[Revoke]},

	// Images.
	verb[Claim]{apply: (*Ledger).claim, from: anyNode[Claim]},
	verb[Unclaim]{apply: (*Ledger).unclaim, from: anyNode[Unclaim]},
	verb[NameImage]{apply: (*Ledger).nameImage, from: proposersOfNameImage, needsID: true},
	verb[Merge]{apply: (*Ledger).merge, from: itsNode[Merge]},
	verb[Unname]{apply: (*Ledger).unname, from: anyNode[Unname], needsID: true},
	verb[ShareImage]{apply: (*Ledger).shareImage, from: anyNode[ShareImage], needsID: true},
	verb[RecordImage]{apply: (*Ledger).recordImage, from: anyNode[RecordImage]},
	verb[Evict]{apply: (*Ledger).evict, from: itsNode[Evict]},

	// Networks and volumes.
	verb[Define]{apply: (*Ledger).define, from: anyNode[Define]},
	verb[Made]{apply: (*Ledger).made, from: proposersOfMade},
	verb[Unmade]{apply: (*Ledger).unmade, from: itsNode[Unmade], needsID: true},
	verb[Undefine]{apply: (*Ledger).undefine, from: anyNode[Undefine], needsID: true},
	verb[Attach]{apply: (*Ledger).attach, from: anyNode[Attach], needsID: true},
	verb[Move]{apply: (*Ledger).move, from: anyNode[Move]},
	verb[StartTransfer]{apply: (*Ledger).startTransfer, from: anyNode[StartTransfer], needsID: true},
	verb[AdvanceTransfer]{apply: (*Ledger).advanceTransfer, from: itsNode[AdvanceTransfer]},
	verb[AbortTransfer]{apply: (*Ledger).abortTransfer, from: itsNodeIfAny[AbortTransfer]},
	verb[AllowFollow]{apply: (*Ledger).allowFollow, from: anyNode[AllowFollow], needsID: true},
	verb[ReportNamesake]{apply: (*Ledger).reportNamesake, from: itsNode[ReportNamesake], needsID: true},
	verb[ReportVolumes]{apply: (*Ledger).reportVolumes, from: itsNode[ReportVolumes], needsID: true},
	verb[ReportDisk]{apply: (*Ledger).reportDisk, from: itsNode[ReportDisk], needsID: true},
	verb[ReportRemount]{apply: (*Ledger).reportRemount, from: itsNode[ReportRemount], needsID: true},
	verb[Recode]{apply: (*Ledger).recode, from: anyNode[Recode], needsID: true},
	verb[UpdateJob]{apply: (*Ledger).updateJob, from: anyNode[UpdateJob], needsID: true},
	verb[Archive]{apply: (*Ledger).archive, from: itsNode[Archive]},
	verb[RenameJob]{apply: (*Ledger).renameJob, from: anyNode[RenameJob], needsID: true},
	verb[ConfirmName]{apply: (*Ledger).confirmName, from: itsNode[ConfirmName]},
	verb[ShareJob]{apply: (*Ledger).shareJob, from: anyNode[ShareJob], needsID: true},
	verb[AllowRelocation]{apply: (*Ledger).allowRelocation, from: anyNode[AllowRelocation], needsID: true},
	verb[Survey]{apply: (*Ledger).survey, from: itsNode[Survey], needsID: true},
	verb[Mute]{apply: (*Ledger).mute, from: itsNode[Mute], needsID: true},

	// Restore points.
	verb[ConfirmDiscards]{apply: (*Ledger).confirmDiscards, from: itsNode[ConfirmDiscards], needsID: true},
	verb[ExpireBackups]{apply: (*Ledger).expireBackups, from: anyNode[ExpireBackups]},
	verb[ReportPoints]{apply: (*Ledger).reportPoints, from: itsNode[ReportPoints], needsID: true},
	verb[MovePoint]{apply: (*Ledger).movePoint, from: itsNode[MovePoint], needsID: true},

	// Datasets.
	verb[AddDataset]{apply: (*Ledger).addDataset, from: itsNode[AddDataset], needsID: true},
	verb[FailOutput]{apply: (*Ledger).failOutput, from: itsNode[FailOutput], needsID: true},
	verb[RetryOutput]{apply: (*Ledger).retryOutput, from: anyNode[RetryOutput], needsID: true},
	verb[ShareDataset]{apply: (*Ledger).shareDataset, from: anyNode[ShareDataset], needsID: true},
	verb[RemoveDataset]{apply: (*Ledger).removeDatasets, from: anyNode[RemoveDataset], needsID: true},
	verb[InheritDatasets]{apply: (*Ledger).inheritDatasets, from: anyNode[InheritDatasets], needsID: true},
	verb[ReportCopy]{apply: (*Ledger).reportCopy, from: itsNode[ReportCopy], needsID: true},
	verb[EvictCopy]{apply: (*Ledger).evictCopy, from: itsNode[EvictCopy], needsID: true},

	// What was lost and may come back.
	verb[Miss]{apply: (*Ledger).miss, from: itsNode[Miss], needsID: true},
	verb[Adopt]{apply: (*Ledger).adopt, from: itsNode[Adopt], needsID: true},
	verb[SettleLostImages]{apply: (*Ledger).settleLostImages, from: itsNode[SettleLostImages], needsID: true},
	verb[ForgetVolume]{apply: (*Ledger).forgetVolume, from: anyNode[ForgetVolume], needsID: true},

	// Levels, users, membership and keys.
	verb[Raise]{apply: (*Ledger).raise, from: anyNode[Raise]},
	verb[AddUser]{apply: (*Ledger).addUser, from: anyNode[AddUser], needsID: true},
	verb[ChangeUser]{apply: (*Ledger).changeUser, from: anyNode[ChangeUser], needsID: true},
	verb[RemoveUser]{apply: (*Ledger).removeUser, from: anyNode[RemoveUser], needsID: true},
	verb[ReadmitUser]{apply: (*Ledger).readmitUser, from: anyNode[ReadmitUser], needsID: true},
	verb[Approve]{apply: (*Ledger).approve, from: anyNode[Approve]},
	verb[Chown]{apply: (*Ledger).chown, from: anyNode[Chown], needsID: true},
	verb[AddKey]{apply: (*Ledger).addKey, from: anyNode[AddKey], needsID: true},
	verb[AddLogin]{apply: (*Ledger).addLogin, from: anyNode[AddLogin], needsID: true},
	verb[ChangeLogin]{apply: (*Ledger).changeLogin, from: anyNode[ChangeLogin], needsID: true},
	verb[RevokeKey]{apply: (*Ledger).revokeKey, from: anyNode[RevokeKey], needsID: true},
	verb[Vote]{apply: (*Ledger).vote, from: anyNode[Vote], needsID: true},
	verb[Remove]{apply: (*Ledger).remove, from: proposersOfRemove},
	verb[Forget]{apply: (*Ledger).forget, from: anyNode[Forget]},
	verb[Rotate]{apply: (*Ledger).rotate, from: anyNode[Rotate]},
	verb[Advance]{apply: (*Ledger).advance, from: anyNode[Advance]},
	verb[Inherit]{apply: (*Ledger).inherit, from: anyNode[Inherit], needsID: true},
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
