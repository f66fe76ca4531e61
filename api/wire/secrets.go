package wire

import (
	"strings"

	"ddocker/protocol"
)

// Hidden stands for a value that the caller may not read.
const Hidden = protocol.HiddenValue

// HideValue returns NAME=VALUE with Hidden for its value, unless that is empty. A name alone is hidden if it has
// small letters: "-e $TOKEN" gives the value as the name.
func HideValue(variable string) string {
	switch name, value, assigned := strings.Cut(variable, "="); {
	case value != "":
		return name + "=" + Hidden
	case !assigned && name != strings.ToUpper(name):
		return Hidden
	}
	return variable
}
