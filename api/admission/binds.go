package admission

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"ddocker/api/request"
	"ddocker/api/wire"
)

// Types of mounts that use something of the host.
const (
	MountBind   = "bind"
	mountVolume = "volume"
)

// bind admits "source:/target:mode" if the source is a volume, or a path below the user's roots.
// Whether the user may use the volume is checked later.
func bind(g *Gate, name, text string) error {
	parts := strings.Split(text, ":")
	switch {
	case len(parts) > 3 || parts[0] == "":
		return wire.Invalid("invalid volume specification: '%s'", text) // as engines say it
	case len(parts) == 1:
		return nil // an anonymous volume
	case strings.HasPrefix(parts[0], "/"):
		if err := g.below(parts[0]); err != nil {
			return err
		}
	}
	if len(parts) < 3 {
		return nil
	}
	known := []string{"rw", "ro", "z", "Z", "nocopy", "consistent", "cached", "delegated", "default", "private", "rprivate", "slave", "rslave"}
	for mode := range strings.SplitSeq(parts[2], ",") {
		if !slices.Contains(known, mode) {
			return Refused(name, text, "")
		}
	}
	return nil
}

// mountSource admits the source of a mount unless it is a path outside the user's roots.
func mountSource(g *Gate, name string, value json.RawMessage) error {
	var m request.MountRequest
	if json.Unmarshal(value, &m) != nil {
		return WrongType(name)
	}
	if m.Type == MountBind || strings.HasPrefix(m.Source, "/") {
		return g.below(m.Source)
	}
	return nil
}

// below admits a path of the host if it is below the user's roots as it is written.
func (g *Gate) below(source string) error {
	if g.asked != nil {
		g.asked.Paths = append(g.asked.Paths, path.Clean(source))
		return nil
	}
	if path.IsAbs(source) && !slices.Contains(strings.Split(source, "/"), "..") && request.BelowAny(source, g.Settings.Roots(g.User)) {
		return nil
	}
	return wire.Forbidden(`%s. Use a volume (-v NAME:/data), send a copy (ddocker's --code DIR), or ask an admin to add the path to the setting "bind_roots"`, g.OutsideRoots(source))
}

// OutsideRoots returns the words of a refusal for a path that is below none of the user's roots.
func (g *Gate) OutsideRoots(source string) string {
	var said []string
	roots := g.Settings.Roots(g.User)
	if len(roots) > 0 {
		said = append(said, strings.Join(roots, ", ")+" and everything below")
	}
	if len(roots) < len(g.Settings.BindRoots) {
		said = append(said, fmt.Sprintf("paths with {user} do not apply, because your name %q cannot be part of a path", g.User))
	}
	where := cmp.Or(strings.Join(said, "; "), "there are none")
	return strings.TrimSpace(fmt.Sprintf(`%s is not among the host paths that you may mount (%s)`, source, where))
}
