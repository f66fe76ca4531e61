package fleet

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// CallVolumes returns the caller's names of its volumes, where they differ from those of the engines.
func (a *Fleet) CallVolumes(c *Call) VolumeNames {
	return VolumeNames(ledger.See(a.Cfg.Log, a.Who(c).VolumeNames))
}

// VolumeNames returns the names by which the caller knows volumes.
func (c Caller) VolumeNames(l *ledger.Ledger) ledger.VolumeNames {
	if c.Admin() {
		return l.AdminVolumeNames()
	}
	return l.VolumeNames(c.Name)
}

// FindVolume is [ledger.Ledger.FindVolume] for a name in the caller's request. HOST/NAME stays as it is, unless the caller's
// volume NAME is on that host.
func (a *Fleet) FindVolume(c *Call, ref ledger.VolumeName) string {
	sees := a.Visibility(c)
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string {
		host, name := l.CutNode(string(ref))
		volume := l.FindVolume(a.Who(c).VolumeNames(l), ledger.VolumeName(name))
		if v := l.VolumeRecord(volume); host == nil || v.Host == host.Name && sees(v.Owner) {
			return volume
		}
		return string(ref)
	})
}

// CutNode is [ledger.Ledger.CutNode] on this node's replica.
func (a *Fleet) CutNode(ref string) (n *ledger.Node, name string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) { n, name = l.CutNode(ref) })
	return n, name
}

// HostFilter selects hosts. It has a list of names or IDs for each filter, and a host must be in all lists.
type HostFilter [][]string

// Admits reports whether the filter selects the host that is known by these names.
func (f HostFilter) Admits(names ...string) bool {
	for _, wanted := range f {
		if !slices.ContainsFunc(names, func(name string) bool { return slices.Contains(wanted, name) }) {
			return false
		}
	}
	return true
}

// TakeHostFilter removes what selects hosts from f: the filter "node", the host's label, and the HOST of a single HOST/NAME
// in the filter "volume" or "network".
func (a *Fleet) TakeHostFilter(f wire.Filters) (hosts HostFilter) {
	if names := append(f.TakeLabel(protocol.LabelNode), f.TakeHosts()...); len(names) > 0 {
		hosts = append(hosts, names)
	}
	for _, key := range []string{"volume", "network"} {
		if len(f[key]) != 1 {
			continue
		}
		if host, name := a.CutNode(f[key][0]); host != nil {
			f[key][0] = name
			hosts = append(hosts, []string{host.Name})
		}
	}
	return hosts
}

// TranslateVolumeFilter gives the filter "volume" the engines' names.
func (a *Fleet) TranslateVolumeFilter(c *Call, f wire.Filters) {
	const noVolume = "?"
	for i, name := range f["volume"] {
		f["volume"][i] = cmp.Or(a.FindVolume(c, ledger.VolumeName(name)), noVolume)
	}
}

// VolumeNames writes a user's names of volumes into answers.
type VolumeNames ledger.VolumeNames

// Of returns the text that stands for a volume in an answer.
func (names VolumeNames) Of(volume string) string {
	return string(ledger.VolumeNames(names).Of(volume))
}

// volumeWord matches a word that may be the name of a volume. A container often has the name of its volume, so phrases about
// containers match as a whole, and stay as they are.
var volumeWord = regexp.MustCompile(`"ddocker\s(?:start|stop|move|rm|why|backup|cp) [^"]*"|container [\w.-]+|[a-zA-Z0-9_.-]+`)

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
