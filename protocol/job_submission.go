package protocol

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// VariableSubmission has the [Submission] of a member, as JSON. It is no label, because it has the values of variables.
const VariableSubmission = "DDOCKER_SUBMISSION"

// Submission is what was typed to submit a job, without its image, its directory and the values of its secrets.
type Submission struct {
	// Flags are in their order. Those that name files are replaced by what the files have said.
	Flags   []Flag   `json:",omitempty"`
	Command []string `json:",omitempty"`
	// Columns are the swept names, if only the members have the values. Switches are those whose empty values leave no argument.
	Columns  []string `json:",omitempty"`
	Switches []string `json:",omitempty"`
	// ImportDirs are the directories of the code that were put into PYTHONPATH.
	ImportDirs []string `json:",omitempty"`
	// Place is set if the job repeats one member of a sweep.
	Place *Place `json:",omitempty"`
}

// Place has the values of a member's [PlaceVariables], from which its program may take its task, and the names of its swept values.
type Place struct {
	Variables map[string]string
	Names     []string
}

// Flag is one use of a flag, by its long name. IsHidden says that the reader has not got its value, but for a variable's name.
type Flag struct {
	Name, Value string
	IsHidden    bool `json:",omitempty"`
}

// FindSubmission returns the submission among a member's variables. It is nil if a script or a release before 2.0 has made the member.
func FindSubmission(env []string) *Submission {
	for _, variable := range env {
		var s Submission
		if text, is := strings.CutPrefix(variable, VariableSubmission+"="); is && json.Unmarshal([]byte(text), &s) == nil {
			return &s
		}
	}
	return nil
}

// Variable returns the submission as NAME=VALUE.
func (s *Submission) Variable() string {
	var text strings.Builder
	out := json.NewEncoder(&text)
	out.SetEscapeHTML(false) // a search for a secret must find it
	_ = out.Encode(s)        // it has only strings
	return VariableSubmission + "=" + strings.TrimSpace(text.String())
}

// onlySwept matches a variable that has just a swept value, which the readers of a job know.
var onlySwept = regexp.MustCompile(`^[^=]+=\{[A-Za-z_][A-Za-z0-9_.-]*\}$`)

// HideValues takes out what the reader of a shared job may not read: the values of variables and of drivers' options.
func (s *Submission) HideValues() {
	for i, f := range s.Flags {
		switch {
		case f.Name == "env" && !onlySwept.MatchString(f.Value):
			s.Flags[i] = Flag{Name: f.Name, Value: HideValue(f.Value), IsHidden: HideValue(f.Value) != f.Value}
		case f.Name == "log-opt", f.Name == "mount" && strings.Contains(f.Value, "volume-opt"):
			s.Flags[i] = Flag{Name: f.Name, Value: HiddenValue, IsHidden: true}
		}
	}
}

// HideValue returns NAME=VALUE with [HiddenValue] for its value, unless that is empty. A name alone is hidden if it has
// small letters: "-e $TOKEN" gives the value as the name.
func HideValue(variable string) string {
	switch name, value, assigned := strings.Cut(variable, "="); {
	case value != "":
		return name + "=" + HiddenValue
	case !assigned && name != strings.ToUpper(name):
		return HiddenValue
	}
	return variable
}

// ShortestSecret is the length from which a secret's value is also looked for in other places. Shorter ones occur there by chance.
const ShortestSecret = 8

// secretWord matches the words that end the names of variables which usually hold a secret.
var secretWord = regexp.MustCompile(`(?i)TOKEN|KEY|SECRET|PASSWORD|PASSWD`)

// passwordURL matches a URL with a password, as proxies and databases have.
var passwordURL = regexp.MustCompile(`://[^/]*:[^/]*@`)

// MayHoldSecret reports whether anything in a variable, as NAME=VALUE, hints at a secret.
func MayHoldSecret(variable string) bool {
	name, value, _ := strings.Cut(variable, "=")
	return secretWord.MatchString(name) || passwordURL.MatchString(value)
}

// IsNamedAsSecret reports whether the name of a variable ends like that of a secret.
func IsNamedAsSecret(name string) bool {
	lastWord := name[strings.LastIndex(name, "_")+1:]
	isPlural := strings.HasSuffix(lastWord, "S") // MAX_TOKENS
	// Python's images name the public key of their release in GPG_KEY.
	isHarmless := isPlural || name == "GPG_KEY" || lastWord == "TOKENIZER"
	return secretWord.MatchString(lastWord) && !isHarmless
}

// listVariables returns those of a member's variables that its submit has named.
func (s *Submission) listVariables(env []string) map[string]string {
	variables := map[string]string{}
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		if slices.ContainsFunc(s.Flags, func(f Flag) bool { return f.Name == "env" && strings.HasPrefix(f.Value, name+"=") }) {
			variables[name] = value
		}
	}
	return variables
}

// PlaceVariables returns the names of the variables that tell a member its place in a sweep.
func PlaceVariables() []string {
	const task = "SLURM_ARRAY_TASK_"
	return []string{VariableIndex, task + "ID", task + "COUNT", task + "MIN", task + "MAX", task + "STEP"}
}
