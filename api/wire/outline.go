package wire

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Outline names the parts of a JSON text that everybody may see. It lists what is kept, so that a field of a newer engine
// reveals nothing. An empty Outline keeps the whole value.
type Outline map[string]Outline

// With returns the outline after adding the keys, between spaces, whose values are kept whole.
func (o Outline) With(keys string) Outline {
	for key := range strings.FieldsSeq(keys) {
		o[key] = nil
	}
	return o
}

// Of returns the outlined parts of a valid JSON text. The key "*" stands for all members of an object, and the elements of an
// array are outlined one by one.
func (o Outline) Of(text []byte) []byte {
	text = bytes.TrimSpace(text)
	if len(o) == 0 || text[0] != '{' && text[0] != '[' {
		return text
	}
	if _, isForAll := o["*"]; isForAll {
		return Edit(text, "*", o["*"].Of)
	}
	if text[0] == '[' {
		return Edit(text, "*", o.Of)
	}

	var out Joined
	out.Grow(len(text))
	out.WriteByte('{')
	for key, value := range Members(text) {
		if part, isKept := o[string(key[1:len(key)-1])]; isKept {
			out.Add(key, []byte{':'}, part.Of(value))
		}
	}
	out.WriteByte('}')
	return out.Bytes()
}

// publicLabels say whose a thing is, where it is, and how it is scheduled. Any other label may hold a password, or come from a
// private image.
var publicLabels = []string{
	protocol.LabelOwner, protocol.LabelAccount, protocol.LabelNode, protocol.LabelUnreachable, engine.LabelPlacement,
	protocol.LabelType, protocol.LabelTime, protocol.LabelSpare, protocol.LabelWait, protocol.LabelBackup, protocol.LabelFailover,
	protocol.LabelJob, protocol.LabelJobIndex, protocol.LabelJobNodes, protocol.LabelSweepSize,
	"com.docker.volume.anonymous",
}

// PublicLabels returns those labels, a JSON object or null, that everybody who sees their thing may read. The keys in also are
// kept too.
func PublicLabels(labels []byte, also ...string) []byte {
	var all map[string]string
	if json.Unmarshal(labels, &all) != nil || all == nil {
		return []byte("null")
	}

	maps.DeleteFunc(all, func(key, _ string) bool {
		return !isOfCompose(key) && !slices.Contains(publicLabels, key) && !slices.Contains(also, key)
	})
	// "compose ls" fails without the labels that have the paths of a project.
	for key := range all {
		if strings.HasPrefix(key, LabelProject+".") {
			all[key] = Hidden
		}
	}
	return Raw(all)
}

// MatchLabels reports whether labels, a JSON object or null, pass the filter "label". An engine has judged by all labels, so
// a filter would tell the value of a hidden one.
func (f Filters) MatchLabels(labels []byte) bool {
	if len(f["label"]) == 0 {
		return true
	}

	var all map[string]string
	_ = json.Unmarshal(labels, &all) // none, if it fails
	return !slices.ContainsFunc(f["label"], func(wanted string) bool { return !hasLabel(all, wanted) })
}
