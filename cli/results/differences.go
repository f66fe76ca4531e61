package results

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ddocker/cli/console"
	"ddocker/protocol"
)

// unknownCell stands for a setting that is private, or that a host has not told.
const unknownCell = "?"

// shortID is how many digits of a hash a cell has.
const shortID = 8

var (
	// allArguments has the positional words if the commands have different numbers of them.
	allArguments = Key{Argument, "args"}
	longHash     = regexp.MustCompile(`[0-9a-f]{12,}`)
)

// addDifferences fills in the settings from the rows' records, and returns those that need a column beside the swept values.
func (t *Table) addDifferences(records []protocol.Record, values []Key) (differences []Key) {
	var unrecorded []string
	for i, r := range t.Rows {
		r.hidesCommand = slices.Equal(records[i].Command, []string{protocol.HiddenValue})
		r.hidesVariables = r.Job.IsForeign() && slices.Contains(slices.Collect(maps.Values(records[i].Variables)), protocol.HiddenValue)
		if records[i].Variables == nil && !r.lacksRecord {
			r.hidesVariables, unrecorded = true, append(unrecorded, r.Job.Name)
		}
	}

	// Runs of different jobs must not look equal because of what is not known about them.
	hasSeveralJobs := slices.ContainsFunc(t.Rows, func(r *Row) bool { return r.Job.Name != t.Rows[0].Job.Name })
	if hasSeveralJobs && unrecorded != nil {
		t.Notes = append(t.Notes, "the table lacks the variables of "+console.JoinFew(namesShown, listDistinct(unrecorded))+", which a script or an earlier release has not recorded")
	}
	for _, k := range slices.Concat(t.addArguments(records), t.addSetups(records)) {
		known := slices.DeleteFunc(slices.Clone(t.Rows), func(r *Row) bool { return r.lacks(k.Kind) })
		isPrivate := func(r *Row) bool { return r.hidesVariables && r.cells[k] == protocol.HiddenValue }
		mayDiffer := hasSeveralJobs && slices.ContainsFunc(known, isPrivate)
		if mayDiffer || !joinValue(known, k, values) && varies(known, k) && !repeatsValues(known, k, values) {
			differences = append(differences, k)
			setTemplates(known, k, values)
		}
	}

	for _, r := range t.Rows {
		showsLack := slices.ContainsFunc(differences, func(k Key) bool { return r.lacks(k.Kind) })
		if hasSeveralJobs && r.lacks(Argument) && !showsLack {
			differences = append(differences, allArguments)
		}
	}
	for _, r := range t.Rows {
		for _, k := range differences {
			if r.lacks(k.Kind) {
				r.cells[k] = unknownCell
			}
		}
		for _, k := range values {
			if _, isSwept := r.cells[k]; !isSwept && r.lacks(Argument) { // its command may have the value: see joinValue
				r.cells[k] = unknownCell
			}
		}
	}
	return differences
}

// lacks reports whether the row's settings of a kind are unknown. Its swept values never are.
func (r *Row) lacks(k Kind) bool { return r.lacksRecord || r.hidesCommand && k == Argument }

// addArguments fills in the options and the positional words of the commands, and returns their keys.
func (t *Table) addArguments(records []protocol.Record) (keys []Key) {
	var rows []*Row
	var commands, positional [][]string
	for i, r := range t.Rows {
		if !r.lacks(Argument) {
			rows, commands = append(rows, r), append(commands, splitCommand(records[i].Command, records[i].Values))
		}
	}

	for i, a := range parseCommands(commands) {
		for _, s := range a.options {
			keys = rows[i].add(keys, Key{Argument, s.name}, s.value)
		}
		positional = append(positional, a.positional)
	}

	// Words at one position mean the same only if no command has more of them.
	isShifted := slices.ContainsFunc(positional, func(words []string) bool { return len(words) != len(positional[0]) })
	if isShifted {
		trimShared(positional)
	}
	for i, words := range positional {
		for at, word := range words {
			k := Key{Argument, "arg" + strconv.Itoa(at)}
			if isShifted {
				k = allArguments
			}
			keys = rows[i].add(keys, k, word)
		}
	}
	return keys
}

// add is set for a setting, which can be empty, or be given several times.
func (r *Row) add(keys []Key, k Key, text string) []Key {
	if isSwept := strings.Contains(r.Member.Values, `=""`); !isSwept { // the cell of an empty value is empty, too
		text = cmp.Or(text, emptyCell)
	}
	if earlier, has := r.cells[k]; has {
		text = earlier + " " + text
	}
	return r.set(keys, k, text)
}

// addSetups fills in the variables, the inputs and the other facts of the records, and returns their keys.
func (t *Table) addSetups(records []protocol.Record) []Key {
	// One name can stand for several images, and an environment that is installed again for other versions.
	versions, gpus, cores := map[string][]string{}, map[string]int{}, map[string]float64{}
	for _, record := range records {
		versions[record.Image] = listDistinct(append(versions[record.Image], record.ImageID))
		versions[record.Environment] = listDistinct(append(versions[record.Environment], hashPackages(record.Packages)))
		gpus[record.Job] = max(gpus[record.Job], len(record.GPUs), record.Resources.GPUs) // a queued member has none yet
		cores[record.Job] = max(cores[record.Job], record.Resources.Cores)
	}
	qualify := func(cell, name, version string) string {
		if name == "" || len(versions[name]) < 2 {
			return cell
		}
		return cell + "@" + shortenHash(version)
	}

	var variables, inputs, others []Key
	for i, r := range t.Rows {
		record := &records[i]
		for _, name := range slices.Sorted(maps.Keys(record.Variables)) {
			variables = r.add(variables, Key{Variable, name}, record.Variables[name]+numberHidden(records, record, name))
		}
		for _, input := range record.Inputs {
			inputs = r.set(inputs, Key{Input, input.Path}, input.Dataset)
		}

		cpus := record.Resources.Cores
		if r.Member.Run == nil { // only a run records its cores
			cpus = cores[record.Job]
		}
		for _, s := range []setting{
			{name: "CODE", value: shortenHash(record.Code)},
			{name: "PACKAGES", value: qualify(shortenHash(record.Environment), record.Environment, hashPackages(record.Packages))},
			{name: "IMAGE", value: qualify(record.Image, record.Image, record.ImageID)},
			{name: "WORKDIR", value: record.WorkingDir},
			{name: "MOUNTS", value: strings.Join(record.Mounts, " ")},
			{name: "GPUS", value: strconv.Itoa(cmp.Or(len(record.GPUs), gpus[record.Job]))},
			{name: "CPUS", value: describeCores(cpus)},
			{name: "NODES", value: strconv.Itoa(max(1, r.Job.Nodes))},
			{name: "USER", value: r.Job.User},
		} {
			others = r.set(others, Key{Setup, s.name}, s.value)
		}
	}
	return slices.Concat(variables, inputs, others)
}

func describeCores(limit float64) string {
	if limit == 0 {
		return "any"
	}
	return strconv.FormatFloat(limit, 'f', -1, 64)
}

// numberHidden returns a number for each value of a variable that only looks like a secret, such as SORT_KEY, if it has several.
func numberHidden(records []protocol.Record, record *protocol.Record, name string) string {
	own, isHidden := record.HiddenSums[name]
	if !isHidden {
		return ""
	}

	var sums []string
	for _, other := range records {
		if sum, has := other.HiddenSums[name]; has && !slices.Contains(sums, sum) {
			sums = append(sums, sum)
		}
	}
	if len(sums) < 2 {
		return ""
	}
	return strconv.Itoa(1 + slices.Index(sums, own))
}

func hashPackages(versions map[string]string) string {
	if len(versions) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, versions))) // it prints maps in order
}

// shortenHash returns the first digits of the hash in an identity.
func shortenHash(identity string) string {
	if hashes := longHash.FindAllString(identity, -1); hashes != nil {
		return hashes[len(hashes)-1][:shortID]
	}
	return identity
}

func varies(rows []*Row, k Key) bool {
	return slices.ContainsFunc(rows, func(r *Row) bool { return r.cells[k] != rows[0].cells[k] })
}
