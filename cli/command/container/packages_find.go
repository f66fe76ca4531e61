package container

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"ddocker/cli/packages"
	"ddocker/cli/platform"
	"ddocker/protocol"
)

// keyedEnvironment is the cluster's answer for a key.
type keyedEnvironment struct {
	protocol.Environment
	key   string
	facts packages.Facts // empty unless they were needed
}

// lastUse is what the client keeps of the last environment of a file. It only saves work: the cluster confirms all that it says.
type lastUse struct {
	Key     string
	Reads   []string
	Outline packages.Outline
}

// ask returns the user's environment with a key on top of the base, which may be missing.
func (w *wanted) ask(ctx context.Context, key string, needsFacts bool) (e keyedEnvironment, err error) {
	e.key = key
	err = w.cluster.Get(ctx, protocol.PathEnvironment, url.Values{"fromImage": {w.Image}, "digest": {key}}, &e.Environment)
	if err != nil || !e.Exists || !needsFacts {
		return e, err
	}

	var image struct{ Config struct{ Env []string } }
	if err := w.cluster.Get(ctx, "/images/"+e.Name+"/json", nil, &image); err != nil {
		return e, err
	}
	return e, json.Unmarshal([]byte(cmp.Or(findVariable(image.Config.Env, protocol.VariablePackagesFacts), "{}")), &e.facts)
}

// find returns the wanted environment, which may be missing. Its key has the variables that its builds read, and only it knows
// which those are. So the search begins with those of the last one, and goes on until an environment confirms the choice.
func (w *wanted) find(ctx context.Context) (e keyedEnvironment, err error) {
	needsFacts, isAsked := len(w.variables.Others) > 0 || w.cuda != "", map[string]bool{}
	for guesses := [][]string{w.recall().Reads, nil}; len(guesses) > 0; guesses = guesses[1:] {
		key := w.spec.Key(w.listInputs(guesses[0]))
		if isAsked[key] {
			continue
		}
		isAsked[key] = true

		if e, err = w.ask(ctx, key, needsFacts); err != nil {
			return e, err
		}
		if e.Exists && w.spec.Key(w.listInputs(e.facts.Reads)) == key {
			return e, nil
		}
		guesses = append(guesses, e.facts.Reads)
	}
	return keyedEnvironment{Environment: protocol.Environment{Name: e.Name, Hosts: e.Hosts}}, nil
}

// findEarlier returns the last environment of the file if an update can make the wanted one of it, and how many lines have changed.
func (w *wanted) findEarlier(ctx context.Context) (earlier keyedEnvironment, changes int) {
	last := w.recall()
	if last.Key == "" {
		return keyedEnvironment{}, 0
	}

	earlier, err := w.ask(ctx, last.Key, true)
	changes, isUpdate := last.Outline.CountChanges(w.spec.Outline(w.listInputs(earlier.facts.Reads)))
	if err != nil || !isUpdate || !earlier.facts.TakesUpdate() {
		return keyedEnvironment{}, 0
	}
	return earlier, changes
}

// locateLastUse returns the file with the last use of the file of packages on this base, or "" without a home.
func (w *wanted) locateLastUse() string {
	file, _ := packages.SplitChoices(w.Packages.File)
	file, err := filepath.Abs(file)
	if err != nil || w.a.Home() == "" {
		return ""
	}
	return filepath.Join(w.a.OwnDir(), "environments", fmt.Sprintf("%.16x", sha256.Sum256([]byte(file+"\x00"+w.Image))))
}

func (w *wanted) recall() (last lastUse) {
	text, err := os.ReadFile(w.locateLastUse())
	if err != nil || json.Unmarshal(text, &last) != nil {
		return lastUse{}
	}
	return last
}

func (w *wanted) remember(e keyedEnvironment) {
	file := w.locateLastUse()
	if file == "" || w.recall().Key == e.key {
		return
	}
	if platform.MakePrivateDir(w.a.OwnDir()) != nil || platform.MakePrivateDir(filepath.Dir(file)) != nil {
		return
	}

	text, _ := json.Marshal(lastUse{e.key, e.facts.Reads, w.spec.Outline(w.listInputs(e.facts.Reads))}) // cannot fail: it has only strings
	_ = os.WriteFile(file, text, 0o600)                                                                 // without it, or with half of it, the next change installs all
}
