package command

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/docker/cli/opts"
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

// CheckListFiles refuses files of variables or labels that are too large for a request. Docker's parser has no limit.
func CheckListFiles(files []string) error {
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.Size() > requestLimit { // the parser reports other errors
			return fmt.Errorf("%s %w %d bytes, which is too much for variables or labels: mount the file with -v", file, console.ErrTooLarge, requestLimit)
		}
	}
	return nil
}

// CheckExpansions refuses docker's flags for a create if they would expand to more than a request can hold.
func CheckExpansions(flags *pflag.FlagSet) error {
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
	return CheckListFiles(slices.Concat(list("env-file"), list("label-file")))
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
