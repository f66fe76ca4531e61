package settings

import (
	"slices"
	"strings"
)

// Permits is [Settings.Allows], but also accepts a wider word, such as "devices" for "device=/dev/fuse", and any spelling of a capability.
func (s Settings) Permits(word string) bool {
	switch kind, name, _ := strings.Cut(word, "="); kind {
	case AllowDevice:
		return s.Allows(word) || s.Allows(AllowDevices)
	case AllowSysctl:
		return s.Allows(word) || s.Allows(AllowSysctls)
	case AllowSecurityOpt:
		return s.Allows(word) || s.Allows(AllowSecurityOpts)
	case AllowCapability:
		return slices.ContainsFunc(s.Allowed(), func(allowed string) bool {
			capability, ok := strings.CutPrefix(allowed, AllowCapability+"=")
			return ok && PlainCapability(capability) == PlainCapability(name)
		})
	}
	return s.Allows(word)
}

// PlainCapability returns the name of a capability in capitals and without "CAP_".
func PlainCapability(name string) string { return strings.TrimPrefix(strings.ToUpper(name), "CAP_") }
