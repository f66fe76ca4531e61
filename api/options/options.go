package options

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// Error reports a line that was refused.
type Error struct {
	// Line is the index of the line in the arguments of Parse.
	Line int
	// Err describes the mistake.
	Err error
}

// Error returns the text of Err only: the caller knows the place of the line in its file.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// Overlay is the set of changes that the flags make to a create request. It is immutable after
// parsing and safe to share. The zero Overlay changes nothing.
type Overlay struct {
	fields []field // in the order in which the flags first name them
	line   int     // the line that is being parsed
	size   int     // the number of items so far
}

// maxItems bounds the values in an overlay. A file of settings has space for fewer, but a range of ports stands
// for many.
const maxItems = 1 << 18

// Lines returns the part of the overlay that comes from the lines with the indexes from to end, without end.
func (o *Overlay) Lines(from, end int) *Overlay {
	part := &Overlay{}
	byLine := func(it item, line int) int { return it.line - line }
	for _, f := range o.fields {
		first, _ := slices.BinarySearchFunc(f.items, from, byLine)
		last, _ := slices.BinarySearchFunc(f.items, end, byLine)
		if f.items = f.items[first:last]; first < last {
			part.fields = append(part.fields, f)
		}
	}
	return part
}

// field is one key of the create request, with the values from the flags.
type field struct {
	path  string // "Env", "HostConfig.Binds"
	shape shape
	items []item // a scalar has exactly one
}

// Parse parses lines of flags, with example values for variables. Use it to check lines before
// there is a user. See [ParseFor].
func Parse(lines []string) (*Overlay, error) { return ParseFor(lines, ExampleValue) }

// ParseFor parses lines of flags for one user, whose variables it looks up with variables. It
// splits a line like a shell does, with quotes, backslashes and variables such as $USER. If a line
// ends with a flag that lacks its value, the value may be on the next line. The first line that is
// refused ends the parsing with an *[Error].
func ParseFor(lines []string, variables Variables) (*Overlay, error) {
	o := &Overlay{}
	flags, probe := o.flags(), (*Overlay)(nil).flags()
	pending := "" // the last word of the previous line, if that is a flag that still lacks its value
	for i, line := range lines {
		o.line = i
		list, err := words(line, pending, variables)
		if err == nil {
			if pending != "" {
				list, pending = slices.Insert(list, 0, pending), ""
			}
			if i+1 < len(lines) && !strings.HasPrefix(lines[i+1], "-") && lacksValue(probe, list) {
				list, pending = list[:len(list)-1], list[len(list)-1]
			}
			err = parseWords(flags, list)
		}
		if err != nil {
			return nil, &Error{Line: i, Err: err}
		}
	}
	return o, nil
}

// lacksValue reports whether the words end with a flag that still needs its value.
func lacksValue(probe *pflag.FlagSet, words []string) bool {
	var lacks *pflag.ValueRequiredError
	return errors.As(probe.Parse(words), &lacks)
}

func parseWords(flags *pflag.FlagSet, words []string) error {
	if err := flags.Parse(words); err != nil {
		return explain(err)
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("%q is not a flag", flags.Arg(0))
	}
	return nil
}

// explain replaces pflag's text with the reason of a refused flag, if there is one.
func explain(err error) error {
	if errors.Is(err, pflag.ErrHelp) {
		return errors.New("unknown flag: --help")
	}
	var invalid *pflag.InvalidValueError
	var why refusal
	if errors.As(err, &invalid) && errors.As(err, &why) {
		return fmt.Errorf("--%s %w", invalid.GetFlag().Name, why)
	}
	return err
}

// flags returns a flag set with every row and every refused flag. Parsed values go to this overlay.
// If that is nil, values are not read.
func (o *Overlay) flags() *pflag.FlagSet {
	set := pflag.NewFlagSet("additional_options", pflag.ContinueOnError)
	set.Usage = func() {}
	for _, r := range rows() {
		f := set.VarPF(value{overlay: o, row: r}, r.name, r.short, "")
		if r.bare {
			f.NoOptDefVal = "true"
		}
	}
	for _, r := range refusals() {
		f := set.VarPF(r.why, r.name, r.short, "")
		if r.bare {
			f.NoOptDefVal = "true"
		}
	}
	return set
}

// add adds the values of one flag. For a scalar, a later value replaces an earlier one.
func (o *Overlay) add(r row, items []item) {
	path := r.path
	if len(items) > 0 && items[0].path != "" {
		path = items[0].path
	}
	for i := range o.fields {
		f := &o.fields[i]
		if f.path != path {
			continue
		}
		if f.shape == scalar {
			f.items = nil
		}
		f.items = append(f.items, items...)
		return
	}
	o.fields = append(o.fields, field{path: path, shape: shapeOf(r, path), items: items})
}

// value implements pflag.Value for a row.
type value struct {
	overlay *Overlay
	row     row
}

// Set parses one value of the flag.
func (v value) Set(text string) error {
	if v.overlay == nil {
		return nil
	}
	items, err := v.row.read(text)
	if err != nil {
		return err
	}
	if v.overlay.size += len(items); v.overlay.size > maxItems {
		return fmt.Errorf("the options have more than %d values together", maxItems)
	}
	for i := range items {
		items[i].line = v.overlay.line
	}
	v.overlay.add(v.row, items)
	return nil
}

// String returns "": no flag has a default.
func (v value) String() string { return "" }

// Type returns the type in pflag's messages.
func (v value) Type() string { return "value" }
