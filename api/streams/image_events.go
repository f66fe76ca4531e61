package streams

import (
	"bytes"
	"encoding/json"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// withoutImageLabels leaves just the name in the attributes of an event about an image that the client may not read. The
// others are the image's labels.
func (o *audience) withoutImageLabels(event []byte) []byte {
	var e Event
	caller := o.call.Caller
	if caller.Admin() || !bytes.Contains(event, []byte(`"image"`)) || json.Unmarshal(event, &e) != nil || e.Type != "image" {
		return event
	}

	reads := ledger.See(o.api.Cfg.Log, func(l *ledger.Ledger) bool {
		name, _ := ledger.ImageName(e.Actor.ID)
		if claim := l.Image(name); claim != nil && claim.ID == "" {
			return caller.Reads(ledger.Contents{Owner: claim.Owner})
		}
		found, refusal := l.FindImage(e.Actor.ID)
		return refusal == nil && caller.Reads(l.ImageContents(found.ID, caller.Name))
	})
	if reads {
		return event
	}
	return wire.Set(event, "Actor/Attributes", map[string]string{"name": e.Actor.Attributes["name"]})
}
