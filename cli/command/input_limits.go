package command

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/cli/opts"
	"github.com/docker/cli/pkg/kvfile"
	"github.com/spf13/pflag"

	"ddocker/cli/console"
)

// ReadLimited reads a file, or standard input for "-". If there are more than most bytes, the error
// wraps ErrTooLarge. A regular file is then not read at all.
func (a *App) ReadLimited(file string, most int64) ([]byte, error) {
	in := a.Stdin
	if file != "-" {
		opened, err := os.Open(file)
		if err != nil {
			return nil, err
		}
		defer opened.Close()
		in = opened
	}
	text, err := ReadAtMost(in, most)
	if errors.Is(err, console.ErrTooLarge) {
		err = fmt.Errorf("%s %w %d bytes", file, err, most)
	}
	return text, err
}

// requestLimit is the size of the largest request that agents take, in bytes.
const requestLimit = 4 << 20

// quotedValue matches a variable whose value is in quotes, which a comment may follow.
var quotedValue = regexp.MustCompile(`^([^=]+)=\s*(".*"|'.*')\s*(#.*)?$`)

// ReadListFiles reads files of variables or labels, which may be pipes. Lookup finds the value for a bare name, and may be nil.
func ReadListFiles(files []string, lookup func(name string) (string, bool)) (all []string, err error) {
	for _, file := range files {
		in, err := os.Open(file)
		if err != nil {
			return nil, err
		}
		text, err := ReadAtMost(in, requestLimit)
		in.Close()
		if errors.Is(err, console.ErrTooLarge) {
			return nil, fmt.Errorf("%s %w %d bytes, which is too much for variables or labels: mount the file with -v", file, err, requestLimit)
		}

		lines, invalid := kvfile.ParseFromReader(bytes.NewReader(text), lookup)
		if err := cmp.Or(err, invalid); err != nil {
			return nil, fmt.Errorf("invalid env file (%s): %w", file, err)
		}
		all = append(all, lines...)
	}
	return all, nil
}

// WarnOfQuotes warns of the lines of an --env-file whose values are in quotes, which a shell and compose would remove.
func (a *App) WarnOfQuotes(lines []string) {
	var names []string
	for _, line := range lines {
		if found := quotedValue.FindStringSubmatch(line); found != nil {
			names = append(names, found[1])
		}
	}

	const shown = 4
	if len(names) > 0 {
		a.Warn("--env-file keeps quotes as part of a value, like docker: remove those of " + console.JoinFew(shown, names) + " unless you mean them")
	}
}

// inlineListFiles moves the lines of the flag NAME-file in front of the values of the flag NAME, and returns them. Docker's own
// reader has no limit.
func inlineListFiles(flags *pflag.FlagSet, name string, validate opts.ValidatorFctType, lookup func(string) (string, bool)) ([]string, error) {
	take := func(flag string, validate opts.ValidatorFctType) []string {
		list := flags.Lookup(flag).Value.(*opts.ListOpts)
		values := list.GetSlice()
		*list = opts.NewListOpts(validate)
		return values
	}

	lines, err := ReadListFiles(take(name+"-file", nil), lookup)
	if err != nil {
		return nil, fmt.Errorf("--%s-file: %w", name, err)
	}
	for _, line := range slices.Concat(lines, take(name, validate)) {
		_ = flags.Lookup(name).Value.Set(line) // the names have been checked
	}
	return lines, nil
}

// ExpandFlags reads the files that docker's flags for a create name. It refuses what would expand to more than a request can hold.
func (a *App) ExpandFlags(flags *pflag.FlagSet) error {
	list := func(name string) []string { return flags.Lookup(name).Value.(*opts.ListOpts).GetSlice() }
	const allPorts = 3 << 16 // of TCP, UDP and SCTP
	ports := 0
	for _, spec := range slices.Concat(list("publish"), list("expose")) {
		var first, last uint16
		if _, err := fmt.Sscanf(spec[strings.LastIndex(spec, ":")+1:], "%d-%d", &first, &last); err == nil && first <= last {
			ports += int(last-first) + 1
		}
	}
	if ports > allPorts {
		return fmt.Errorf("the ranges of --publish and --expose have %d ports, which is more than a container has: name fewer", ports)
	}

	variables, err := inlineListFiles(flags, "env", opts.ValidateEnv, os.LookupEnv)
	if err != nil {
		return err
	}
	a.WarnOfQuotes(variables)

	_, err = inlineListFiles(flags, "label", opts.ValidateLabel, nil)
	return err
}

// ReadAtMost reads to the end, or fails with ErrTooLarge. Before that it holds no more than most bytes and one.
func ReadAtMost(in io.Reader, most int64) ([]byte, error) {
	if file, ok := in.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() && info.Size() > most {
			return nil, console.ErrTooLarge
		}
	}
	var parts [][]byte
	for left := most + 1; left > 0; {
		part := make([]byte, min(left, 256<<10))
		n, err := 0, error(nil)
		for more := 0; n < len(part) && err == nil; n += more { // io.ReadFull would hide an unexpected end
			more, err = in.Read(part[n:])
		}
		parts, left = append(parts, part[:n]), left-int64(n)
		if err == io.EOF && left > 0 {
			return bytes.Join(parts, nil), nil
		} else if err != nil && err != io.EOF {
			return nil, err
		}
	}
	return nil, console.ErrTooLarge
}
