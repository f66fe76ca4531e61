package admission

import (
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/settings"
)

// Modes of a namespace: the host's, and the start of a mode that names a container.
const (
	modeHost      = "host"
	ModeContainer = "container:"
)

// with returns a rule that admits anything where the settings allow the word, and otherwise only
// empty values.
func with(word string) Admission {
	return Admission{Check: func(g *Gate, name string, value json.RawMessage) error {
		if empty(value) || g.permits(word) {
			return nil
		}
		return Refused(name, "", word)
	}}
}

// nullWith is like with, for fields in which an empty value means something, too: only null is
// empty.
func nullWith(word string) Admission {
	return Admission{Check: func(g *Gate, name string, value json.RawMessage) error {
		if string(value) == "null" || g.permits(word) {
			return nil
		}
		return Refused(name, "", word)
	}}
}

// checkText returns a rule that checks a string.
func checkText(of func(g *Gate, name, text string) error) Admission {
	return Admission{Check: func(g *Gate, name string, value json.RawMessage) error {
		var text string
		if json.Unmarshal(value, &text) != nil {
			return WrongType(name)
		}
		return of(g, name, text)
	}}
}

// oneOf returns a rule that admits the texts. Any other text must be allowed by name in the
// settings, as WORD=TEXT.
func oneOf(word string, texts ...string) Admission {
	return checkText(func(g *Gate, name, text string) error {
		if text == "" || slices.Contains(texts, text) {
			return nil
		}
		return g.named(name, text, word)
	})
}

// named refuses what the settings do not allow by name, as WORD=WHAT.
func (g *Gate) named(name, what, word string) error {
	if word != "" {
		word += "=" + what
	}
	if word != "" && g.permits(word) {
		return nil
	}
	return Refused(name, what, word)
}

// checkNumber returns a rule that checks a whole number.
func checkNumber(of func(g *Gate, name string, n int64) error) Admission {
	return Admission{Check: func(g *Gate, name string, value json.RawMessage) error {
		var n int64
		if json.Unmarshal(value, &n) != nil {
			return WrongType(name)
		}
		return of(g, name, n)
	}}
}

// between returns a rule that admits numbers from low to high, and others where the settings allow
// the word.
func between(low, high int64, word string) Admission {
	return checkNumber(func(g *Gate, name string, n int64) error {
		if n >= low && n <= high || g.permits(word) {
			return nil
		}
		return Refused(name, "", word)
	})
}

// keysOf returns a rule that admits a map with these keys. Other keys are admitted where the
// settings allow the word all, or the key by name as WORD=KEY; with an empty word, none is allowed
// by name.
func keysOf(all, word string, keys ...string) Admission {
	return Admission{Check: func(g *Gate, name string, value json.RawMessage) error {
		var members map[string]json.RawMessage
		if json.Unmarshal(value, &members) != nil {
			return WrongType(name)
		}
		if all != "" && g.permits(all) {
			return nil
		}
		for _, key := range slices.Sorted(maps.Keys(members)) {
			if slices.Contains(keys, key) {
				continue
			}
			if word == "" {
				return Refused(name, key, all)
			}
			if err := g.named(name, key, word); err != nil {
				return err
			}
		}
		return nil
	}}
}

// list returns a rule for a list or a map: each of its values must be admitted.
func list(each Admission) Admission { return Admission{each: &each} }

// capability admits the capabilities that engines give every container, and those that the settings
// allow.
func capability(g *Gate, name, text string) error {
	standard := []string{
		"AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE", "NET_RAW", "SETFCAP",
		"SETGID", "SETPCAP", "SETUID", "SYS_CHROOT",
	}
	plain := settings.PlainCapability(text)
	if slices.Contains(standard, plain) {
		return nil
	}
	return g.named(name, plain, settings.AllowCapability)
}

// device admits a device of the host if the settings allow its path.
func device(g *Gate, name, text string) error {
	if text == "" {
		return nil
	}
	refusal := g.named(name, path.Clean(text), settings.AllowDevice)
	if gpu := request.CheckDevice(text); refusal != nil && gpu != nil {
		return refusedAnyway(name, gpu)
	}
	return refusal
}

// deviceRules admits rules for devices if the settings allow all devices.
func deviceRules(g *Gate, name string, value json.RawMessage) error {
	refusal := g.Admit(with(settings.AllowDevices), name, value)
	var rules []string
	if refusal != nil && json.Unmarshal(value, &rules) == nil {
		for _, rule := range rules {
			if gpu := request.CheckDeviceRule(rule); gpu != nil {
				return refusedAnyway(name, gpu)
			}
		}
	}
	return refusal
}

// annotations admits annotations if the settings allow them.
func annotations(g *Gate, name string, value json.RawMessage) error {
	refusal := g.Admit(with(settings.AllowAnnotations), name, value)
	var notes map[string]string
	if refusal != nil && json.Unmarshal(value, &notes) == nil {
		for _, key := range slices.Sorted(maps.Keys(notes)) {
			if gpu := request.CheckAnnotation(key); gpu != nil {
				return refusedAnyway(name, gpu)
			}
		}
	}
	return refusal
}

// refusedAnyway returns the refusal of a value that would be refused later, too, so that no word in the
// settings is advised.
func refusedAnyway(name string, why error) error {
	return wire.Forbidden("%s is not allowed for ordinary users, so leave it out: %s", name, why)
}

// securityOpt admits options that take rights away, and others that the settings allow.
func securityOpt(g *Gate, name, text string) error {
	less := []string{"no-new-privileges", "no-new-privileges:true", "no-new-privileges=true"}
	if slices.Contains(less, text) {
		return nil
	}
	what, _, _ := strings.Cut(text, "\n")
	return g.named(name, what[:min(len(what), 100)], settings.AllowSecurityOpt)
}

// ulimit admits limits that give a container no advantage over others.
func ulimit(g *Gate, name, text string) error {
	own := []string{"core", "cpu", "data", "fsize", "locks", "memlock", "msgqueue", "nofile", "nproc", "rss", "sigpending", "stack"}
	if slices.Contains(own, strings.ToLower(text)) || g.permits(settings.AllowPriority) {
		return nil
	}
	return Refused(name, text, settings.AllowPriority)
}

// namespace returns a rule for the mode of a namespace. It admits the modes in own, and "host"
// where the settings allow the word. Whether the user may join a container's namespace is checked
// later.
func namespace(word string, own ...string) Admission {
	return checkText(func(g *Gate, name, text string) error {
		_, joins := strings.CutPrefix(text, ModeContainer)
		switch {
		case text == "", slices.Contains(own, text):
			return nil
		case joins && slices.Contains(own, ModeContainer):
			return nil
		case text == modeHost && g.permits(word):
			return nil
		case text == modeHost:
			return Refused(name, text, word)
		}
		return Refused(name, text, "")
	})
}

// Swap admits as much swap as engines give by default, which is as much as memory.
func Swap(g *Gate, name string, value json.RawMessage) error {
	var r struct{ Memory, MemorySwap int64 }
	if json.Unmarshal(value, &r) != nil {
		return WrongType(name)
	}
	if r.MemorySwap == 0 || r.MemorySwap > 0 && r.MemorySwap-r.Memory <= r.Memory || g.permits(settings.AllowSwap) {
		return nil
	}
	return Refused(under(name, "MemorySwap"), "beyond twice the memory", settings.AllowSwap)
}

// logging admits drivers that write on the host, without options that say where. Other drivers must
// be allowed by name.
func logging(g *Gate, name string, value json.RawMessage) error {
	var l struct {
		Type   string
		Config map[string]json.RawMessage
	}
	if json.Unmarshal(value, &l) != nil {
		return WrongType(name)
	}
	known := []string{"", "json-file", "local", "none"}
	if !slices.Contains(known, l.Type) {
		return g.named(under(name, "Type"), l.Type, settings.AllowLogDriver)
	}
	rule := keysOf("", "", "max-size", "max-file", "max-buffer-size", "compress", "mode", "labels", "labels-regex", "env", "env-regex", "tag")
	return g.Admit(rule, under(name, "Config"), wire.Raw(l.Config))
}

// NetworkMode admits every network but the host's, which the settings must allow. Whether the user
// may use the network is checked later.
func NetworkMode(g *Gate, name, text string) error {
	if text == modeHost && !g.permits(settings.AllowHostNetwork) {
		return Refused(name, text, settings.AllowHostNetwork)
	}
	return nil
}

// endpointNames applies NetworkMode to the networks of a container.
func endpointNames(g *Gate, name string, value json.RawMessage) error {
	var endpoints map[string]json.RawMessage
	if json.Unmarshal(value, &endpoints) != nil {
		return WrongType(name)
	}
	if _, host := endpoints[modeHost]; host {
		return NetworkMode(g, name, modeHost)
	}
	return nil
}
