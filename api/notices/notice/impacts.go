package notice

import (
	"cmp"
	"fmt"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// listImpacts tells users what the commands of others have done to their things, and what hosts have reported about them.
func listImpacts(l *ledger.Ledger, r Reader) (list []Notice) {
	for _, impact := range l.Impacts() {
		isForAdmins := impact.Change == protocol.ChangeGPUTaken
		gets := r.Gets(impact.To) || isForAdmins && r.Gets("")
		isOver := impact.Change == protocol.ChangeInTheWay && !l.StillHolds(&impact)
		if !gets || isOver || len(impact.Things) == 0 {
			continue
		}

		n := Notice{Event: protocol.NoticeChanged, At: impact.At, User: impact.To, Text: tellImpact(&impact)}
		switch impact.Change {
		case protocol.ChangeRemoved:
			n.Event = protocol.NoticeRemoved
		case protocol.ChangeKilled:
			n.Event = protocol.NoticeFailed
		case protocol.ChangeGPUUnused:
			n.Event, n.Container, n.Job = protocol.NoticeGPUUnused, impact.Things[0].Name, impact.Detail
		case protocol.ChangeGPUTaken:
			n.Event, n.Container, n.Host, n.Text = protocol.NoticeGPUTaken, impact.Things[0].Name, impact.By, tellGPUTaken(&impact, r)
		case protocol.ChangeStarved:
			n.Event, n.Container, n.Text = protocol.NoticeMemory, impact.Things[0].Name, tellStarved(&impact)
		case protocol.ChangeInTheWay:
			n.Event, n.Container, n.Text = protocol.NoticeInTheWay, impact.Things[0].Name, tellInTheWay(&impact)
		}
		n.Topic = fmt.Sprintf("%s/%s/%d/%s", n.Event, impact.Change, impact.Index, impact.To)
		list = append(list, n)
	}
	return list
}

func tellImpact(impact *ledger.Impact) Text {
	first, by, things := impact.Things[0], impact.By, sayThings(impact)
	switch impact.Change {
	case protocol.ChangeGiven:
		if impact.User == impact.To {
			return say("%s has given you %s", by, things)
		}
		return say("%s has given your %s to %s", by, things, impact.User)
	case protocol.ChangeRole:
		return say("%s has changed your role to %s", by, impact.Detail)
	case protocol.ChangeStopped:
		return say("%s has stopped your %s", by, things)
	case protocol.ChangeDequeued:
		return say("%s has taken your %s out of the queue", by, things)
	case protocol.ChangeNoBackups:
		resume := advice.Command(ledger.BackupCommand(ledger.Kind(first.Kind)) + " " + first.Name + " 24h")
		return say("%s has ended the backups of your %s. To get new ones: %s", by, things, resume)
	case protocol.ChangeFewerPoints:
		return say("%s has lowered the setting backup_keep, so the next backups delete older restore points of your %s", by, things)
	case protocol.ChangeWeakened:
		return say("%s has changed the settings for your %s", by, things)
	case protocol.ChangeStillShared:
		return tellStillShared(impact)
	case protocol.ChangeBlocked:
		text := say("after a change by %s, your %s cannot start again", by, things)
		if first.Kind == protocol.ItemContainer {
			text = text.then(". Nothing in it was deleted: see %s", advice.Command("ddocker why "+first.Name))
		}
		return text
	case protocol.ChangeKilled:
		return say("host %s has killed your %s. See %s", by, things, advice.Command("ddocker why "+first.Name))
	case protocol.ChangeGPUUnused:
		return say("job %s holds a GPU that it has not used in %s of computing. See %s", impact.Detail, sayLength(ledger.UnusedAfter), advice.Command("ddocker why "+first.Name))
	case protocol.ChangeReadable:
		return say("after a change by %s, %s can read your %s", by, cmp.Or(impact.User, "every user"), things)
	default:
		return say("%s has removed your %s", by, things)
	}
}

// tellGPUTaken is the same for the owner and for administrators.
func tellGPUTaken(impact *ledger.Impact, r Reader) Text {
	who := say("another user's program")
	switch {
	case !r.Sees(impact.User):
	case impact.User == "":
		who = say("%s", impact.Detail)
	default:
		who = say("%s of account %s", impact.Detail, impact.User)
	}

	return say("on host %s, %s has used a GPU that it was not granted. That GPU belongs to %s of %s, which may slow down or run out of GPU memory. See %s",
		impact.By, who, sayThingsWith(impact, ""), cmp.Or(impact.To, "the lab"), advice.Command("ddocker nvidia-smi"))
}

func tellStarved(impact *ledger.Impact) Text {
	text := say("your %s has run out of memory on host %s, and a process was killed", sayThingsWith(impact, ""), impact.By)
	if impact.Detail == "" {
		return text.then(": give it a higher --memory")
	}
	return text.then(". Without --memory, it has the lab's default of %s", impact.Detail)
}

func tellInTheWay(impact *ledger.Impact) Text {
	state := say("is stopped, but still has its resources")
	step := say("copy its files and remove it")
	if reason := ledger.Reason(impact.Detail); reason != ledger.ReasonStopped {
		state, step = sayReason(reason), say("save your work and end it")
	}

	return say("your %s has kept a queued container waiting: it %s, and cannot be preempted. If you are done with it, %s. See %s",
		sayThingsWith(impact, ""), state, step, advice.Command("ddocker queue"))
}

// tellStillShared names what an upgrade has left readable, with the command that closes each thing.
func tellStillShared(impact *ledger.Impact) Text {
	text := say("datasets and images are now private until their owner shares them. All users can still read your %s. To end that:", sayThings(impact))
	for i, thing := range impact.Things {
		if i > 0 {
			text = text.then(",")
		}
		text = text.then(" %s", advice.Command(fmt.Sprintf("ddocker %s unshare %s", thing.Kind, thing.Name)))
	}
	if impact.More > 0 {
		text = text.then(". For the others, see %s and %s", advice.Command("ddocker dataset ls --mine"), advice.Command("ddocker images"))
	}
	return text
}

// sayThings returns "container nb (mounts dataset scans@1), container fit and 3 more".
func sayThings(impact *ledger.Impact) Text { return sayThingsWith(impact, impact.Detail) }

// sayThingsWith is sayThings with another detail, which may be empty.
func sayThingsWith(impact *ledger.Impact, detail string) Text {
	var names []string
	for _, thing := range impact.Things {
		names = append(names, string(thing.Kind)+" "+thing.Name)
	}

	text := say("%s", names[0])
	if detail != "" {
		text = text.then(" (%s)", detail)
	}
	if len(names) > 1 {
		text = text.then(", %s", strings.Join(names[1:], ", "))
	}
	if impact.More > 0 {
		text = text.then(" and %d more", impact.More)
	}
	return text
}
