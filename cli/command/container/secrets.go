package container

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/cli/opts"
	"github.com/spf13/pflag"

	"ddocker/cli/command"
	"ddocker/protocol"
)

const (
	// secretsFile is in the user's own directory, and has values for --secret.
	secretsFile = "secrets.env"
	// secretsLimit is the largest such file, in bytes.
	secretsLimit = 1 << 20

	secretUsage = "Set variable `NAME` from your environment or ~/.ddocker/secrets.env, and keep its value out of images"
)

// VariableName matches the name of an environment variable.
var VariableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.-]*$`)

// secretNames returns the names in the arguments of --secret, each once. An error never repeats an
// argument, which may be a value.
func secretNames(arguments []string) (names []string, err error) {
	for _, argument := range arguments {
		if strings.Contains(argument, "=") {
			return nil, fmt.Errorf("--secret takes only a name, because other users can read command lines: export the variable, or write NAME=VALUE into ~/.ddocker/%s", secretsFile)
		}
		for name := range strings.SplitSeq(argument, ",") {
			if !VariableName.MatchString(name) {
				return nil, errors.New("--secret takes the name of a variable, such as HF_TOKEN")
			}
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names, nil
}

// secrets are the variables that --secret asks for.
type secrets struct {
	names []string
	env   []string // NAME=VALUE
}

// readSecrets finds the values for the arguments of --secret. It reads the file only if the environment
// lacks one of them.
func readSecrets(a *command.App, arguments []string) (s secrets, err error) {
	if s.names, err = secretNames(arguments); err != nil {
		return s, err
	}
	file := filepath.Join(a.OwnDir(), secretsFile)
	var saved map[string]string
	for i, name := range s.names {
		if a.Getenv(name) == "" && saved == nil {
			text, err := a.ReadLimited(file, secretsLimit)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return s, fmt.Errorf("read the secrets: %w", err)
			}
			if saved, err = parseEnvFile(text); err != nil {
				return s, fmt.Errorf("%s: %w", file, err)
			}
		}
		value := cmp.Or(a.Getenv(name), saved[name])
		if value == "" {
			if name != strings.ToUpper(name) { // "--secret $HF_TOKEN" gives the value as the name
				name = "the " + protocol.Ordinal(i+1) + " name"
			}
			return s, fmt.Errorf("--secret: %s has no value: export the variable, or write NAME=VALUE into %s", name, file)
		}
		s.env = append(s.env, name+"="+value)
	}
	return s, nil
}

// setSecrets sets docker's flags --env and --label for the arguments of --secret.
func setSecrets(a *command.App, flags *pflag.FlagSet, arguments []string) error {
	s, err := readSecrets(a, arguments)
	if err != nil || len(s.names) == 0 {
		return err
	}
	for _, variable := range s.env {
		flags.Lookup("env").Value.Set(variable) // fails only without a name
	}
	labels := flags.Lookup("label").Value.(*opts.ListOpts)
	given, err := opts.ReadKVStrings(flags.Lookup("label-file").Value.(*opts.ListOpts).GetSlice(), labels.GetSlice())
	if err != nil {
		return err
	}
	all := opts.ConvertKVStringsToMap(given)[protocol.LabelSecrets] + "," + strings.Join(s.names, ",")
	return labels.Set(protocol.LabelSecrets + "=" + strings.TrimPrefix(all, ",")) // the last one counts
}
