package request

import (
	"errors"
	"fmt"

	"ddocker/api/options"
	"ddocker/settings"
)

// SettingsFile is an info.json that has been checked.
type SettingsFile struct {
	*settings.File
	// Shared is what additional_options give to the containers of all users.
	Shared *Spec
}

// ReadSettings parses and checks an info.json, its additional_options included. name is the file's
// name in error messages.
func ReadSettings(name string, text []byte) (*SettingsFile, error) {
	file, err := settings.Parse(name, text)
	if err != nil {
		return nil, err
	}
	overlay, err := options.Parse(file.Options)
	var bad *options.Error
	if errors.As(err, &bad) {
		return nil, file.OptionError(bad.Line, bad.Err)
	}
	if err != nil {
		return nil, err
	}
	shared, err := creatable(overlay)
	if err == nil {
		return &SettingsFile{file, shared}, nil
	}
	from, end := 0, len(file.Options) // the first option that is to blame is among these
	for end-from > 1 {
		middle := (from + end) / 2
		if _, first := creatable(overlay.Lines(from, middle)); first != nil {
			end, err = middle, first
		} else {
			from = middle
		}
	}
	return nil, file.OptionError(from, fmt.Errorf("with this option every create would fail: %w", err))
}

// creatable returns the spec of the options, or an error if no container could be created with them.
func creatable(overlay *options.Overlay) (*Spec, error) {
	spec, err := FromOptions(overlay)
	if err == nil {
		err = spec.CheckGPUs(false)
	}
	if err == nil {
		_, err = spec.Ports()
	}
	return spec, err
}
