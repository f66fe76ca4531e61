package fleet

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// CallVolumes returns the caller's names of its volumes, where they differ from those of the engines.
func (a *Fleet) CallVolumes(c *Call) VolumeNames {
	who := a.Who(c)
	if who.Admin() {
		return ledger.See(a.Cfg.Log, (*ledger.Ledger).AdminVolumeNames)
	}
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) VolumeNames { return l.VolumeNames(who.Name) })
}

// VolumeNames has the names that a user has given to volumes, by the engines' names.
type VolumeNames map[string]string

// Of returns the user's name of a volume.
func (names VolumeNames) Of(volume string) string { return cmp.Or(names[volume], volume) }

// volumeWord matches a word that may be the name of a volume.
var volumeWord = regexp.MustCompile(`[a-zA-Z0-9_.-]+`)

// InText changes the names in a message.
func (names VolumeNames) InText(text string) string {
	return volumeWord.ReplaceAllStringFunc(text, names.Of)
}

// InRefusal changes the names in a refusal of the ledger. It returns other errors unchanged.
func (names VolumeNames) InRefusal(err error) error {
	refusal := ledger.RefusalIn(err)
	if refusal == nil {
		return err
	}
	r := *refusal
	r.Message, r.Sentence = names.InText(r.Message), slices.Clone(r.Sentence)
	for i, p := range r.Sentence {
		r.Sentence[i].Words, r.Sentence[i].Instead = names.InText(p.Words), names.InText(p.Instead)
	}
	return &r
}

// InVolume changes the name in the description of a volume.
func (names VolumeNames) InVolume(r wire.Row) {
	var name string
	if len(names) > 0 && json.Unmarshal(r["Name"], &name) == nil {
		r["Name"] = wire.Raw(names.Of(name))
	}
}

// InContainer changes the names in a container's inspection, or in its row of a list. The text must be
// valid JSON.
func (names VolumeNames) InContainer(text []byte) []byte {
	if len(names) == 0 {
		return text
	}
	inMount := func(key string) func([]byte) []byte {
		return func(mount []byte) []byte {
			if string(wire.Field(mount, "Type")) != `"volume"` {
				return mount
			}
			return wire.EditString(mount, key, names.Of)
		}
	}
	text = wire.Edit(text, "Mounts/*", inMount("Name"))
	text = wire.Edit(text, "HostConfig/Mounts/*", inMount("Source"))
	return wire.EditString(text, "HostConfig/Binds/*", func(bind string) string {
		source, _, _ := strings.Cut(bind, ":")
		return names.Of(source) + bind[len(source):]
	})
}
