package plans

import (
	"cmp"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// maxDetail bounds what the log keeps of a reason, in characters. A notice shows fewer, and marks the cut.
const maxDetail = 320

// Impacts returns what the other users are told of a user's plan, for [ledger.Command.Impacts].
func Impacts(by string, effects ...protocol.Effect) (impacts []ledger.Impact) {
	type topic struct {
		to, user string
		change   protocol.Change
	}
	places := map[topic]int{}
	isGift := slices.ContainsFunc(effects, func(e protocol.Effect) bool { return e.Change == protocol.ChangeGiven })

	for _, e := range effects {
		for _, to := range listRecipients(e, isGift) {
			if to == "" || to == by {
				continue
			}
			key := topic{to, e.User, e.Change}
			if _, isKnown := places[key]; !isKnown {
				places[key] = len(impacts)
				impacts = append(impacts, ledger.Impact{To: to, By: by, Change: e.Change, User: e.User, Detail: fmt.Sprintf("%.*s", maxDetail, e.Detail)})
			}
			impacts[places[key]].Include(ledger.ImpactedThing{Kind: e.Kind, Name: cmp.Or(e.OwnersName, e.Name)})
		}
	}
	return impacts
}

// listRecipients returns the users who get a notice of an effect.
func listRecipients(e protocol.Effect, isGift bool) []string {
	// A host can report these as gone without any command, so the ledger records their deletions, with the way back.
	isRecorded := e.Kind == protocol.ItemContainer || e.Kind == protocol.ItemVolume || e.Kind == protocol.ItemDataset

	switch {
	case e.Change == protocol.ChangeKept, e.Change == protocol.ChangeUnreadable:
		return nil
	case e.Change == protocol.ChangeRemoved && isRecorded, e.Change == protocol.ChangeReadable && isGift:
		return nil
	case e.Change == protocol.ChangeGiven:
		return []string{e.Owner, e.User}
	}
	return []string{e.Owner}
}
