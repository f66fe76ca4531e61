package job

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/command/job/batch"
	"ddocker/protocol"
)

const (
	// maxSubmission is the longest submission that members keep, in bytes. Linux starts no program with a variable over 128 KiB.
	maxSubmission = 100 << 10
	// maxLists is how many bytes of --each it has. Every member repeats them, and the members' own values can stand for longer lists.
	maxLists = 1 << 10
)

// unkeptFlags are about one submit, or name what the record has. Files of variables and labels are kept as what they have said.
var unkeptFlags = []string{
	"name", "rerun", "dry-run", "format", "follow", "detach", "wait", "yes", "quiet", "pull", "host", "like",
	"image", "code", "no-code", "packages", "runs", "env-file", "label-file", "cidfile",
}

// relativeSource matches the start of a value of --volume, or the field of a --mount, with a path that depends on the directory.
var relativeSource = regexp.MustCompile(`^()(\.[^:]*):|((?:^|,)(?:src|source)=)(\.[^,]*)`)

// listTypedFlags returns the flags of a command that has been parsed, with their values as they were typed.
func listTypedFlags(c *cobra.Command, args []string) (typed []protocol.Flag) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetInterspersed(false)
	flags.SetNormalizeFunc(c.Flags().GetNormalizeFunc())
	flags.AddFlagSet(c.Flags())
	note := func(f *pflag.Flag, value string) error {
		typed = append(typed, protocol.Flag{Name: f.Name, Value: value})
		return nil
	}

	// Flags may stand on both sides of the command's name.
	for rest := args; flags.ParseAll(rest, note) == nil && flags.NArg() > c.Flags().NArg(); {
		rest = flags.Args()[1:]
	}
	return typed
}

// noteSubmission notes the flags and the command for the members. The request must have only what the flags say.
func (o *submitOptions) noteSubmission() {
	var flags []protocol.Flag
	add := func(name string, values ...string) {
		for _, value := range values {
			flags = append(flags, protocol.Flag{Name: name, Value: o.markSecrets(value)})
		}
	}

	for _, f := range o.typed {
		switch f.Name {
		case "env", "label", "data", "secret", "each": // these follow
		case "volume", "mount":
			add(f.Name, makeSourceAbsolute(f.Value))
		default:
			if !slices.Contains(unkeptFlags, f.Name) {
				add(f.Name, f.Value)
			}
		}
	}

	labels := o.Request.Config.Labels
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		entries := strings.FieldsFunc(labels[key], func(r rune) bool { return r == ',' || r == '\n' })
		switch key {
		case protocol.LabelData:
			add("data", entries...)
		case protocol.LabelSecrets:
			add("secret", entries...)
		default:
			add("label", key+"="+labels[key])
		}
	}
	if !o.hasLongLists() {
		add("each", o.each...)
	}
	add("env", o.ListTypedVariables()...)

	o.submission = protocol.Submission{Flags: flags}
	for _, word := range o.Command {
		o.submission.Command = append(o.submission.Command, o.markSecrets(word))
	}
}

func makeSourceAbsolute(mount string) string {
	found := relativeSource.FindStringSubmatchIndex(mount)
	if found == nil {
		return mount
	}

	from, to := max(found[4], found[8]), max(found[5], found[9])
	whole, err := filepath.Abs(mount[from:to])
	if err != nil { // docker's flag has left it as it is, too
		return mount
	}
	return mount[:from] + whole + mount[to:]
}

// markSecret returns what stands for the value of a secret in a submission.
func markSecret(name string) string { return "${secret:" + name + "}" }

func (o *submitOptions) markSecrets(text string) string {
	secrets := slices.DeleteFunc(slices.Clone(o.Request.Config.Env), func(variable string) bool {
		name, value, _ := strings.Cut(variable, "=")
		return len(value) < protocol.ShortestSecret || !slices.Contains(o.secretNames(), name)
	})
	for _, secret := range secrets {
		name, value, _ := strings.Cut(secret, "=")
		text = strings.ReplaceAll(text, value, markSecret(name))
	}
	return text
}

func (o *submitOptions) hasLongLists() bool { return len(strings.Join(o.each, "")) > maxLists }

// encodeSubmission returns the variable that a member gets.
func (o *submitOptions) encodeSubmission(p batch.Point) string {
	s := o.submission
	s.Switches, s.ImportDirs = o.switches, o.ImportDirs
	if len(o.runs) > 0 || o.hasLongLists() {
		s.Columns = p.Names
	}

	if variable := s.Variable(); len(variable) <= maxSubmission {
		return variable
	}
	return protocol.VariableSubmission + "="
}
