package results_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"ddocker/cli/results"
	"ddocker/protocol"
)

// cluster has jobs, and the records of their members by name.
type cluster struct {
	jobs    []*protocol.Job
	records map[string]*protocol.Record
}

// submit adds a job that is done. Each member is "VALUES -> METRICS". The command's words are between spaces, or between bars if it has any.
func (c *cluster) submit(name, command string, members ...string) *protocol.Job {
	if c.records == nil {
		c.records = map[string]*protocol.Record{}
	}
	job := &protocol.Job{Name: name, User: "ann"}
	c.jobs = append(c.jobs, job)

	for i, text := range members {
		values, metrics, _ := strings.Cut(text, "->")
		m := protocol.Member{Name: protocol.MemberName(name, min(i+1, (i+1)*(len(members)-1))), Host: "h1", HasRun: true, State: protocol.JobDone, Values: strings.TrimSpace(values)}
		for name, value := range protocol.ParseValues(metrics) {
			m.Metrics = append(m.Metrics, protocol.Metric{Name: name, Value: value})
		}
		job.Members = append(job.Members, m)

		filled := command
		for name, value := range protocol.ParseValues(m.Values) {
			filled = strings.ReplaceAll(filled, "{"+name+"}", value)
		}
		record := &protocol.Record{Job: name, Values: maps.Collect(protocol.ParseValues(m.Values)), Command: strings.Fields(filled), Variables: map[string]string{}}
		if strings.Contains(filled, "|") {
			record.Command = strings.Split(filled, "|")
		}
		c.records[m.Name] = record
	}
	return job
}

// loseHostOf makes a member one whose host does not answer.
func (c *cluster) loseHostOf(m *protocol.Member) {
	m.IsUnread, m.Metrics, c.records[m.Name] = true, nil, &protocol.Record{}
}

func (c *cluster) make(mean ...string) (*results.Table, error) {
	return results.Make(context.Background(), results.Query{
		Jobs: c.jobs, Mean: mean, DescribeState: func(s protocol.JobState) string { return string(s) },
		Records: func(_ context.Context, job *protocol.Job) (records []protocol.Record, err error) {
			for _, m := range job.Members {
				if records = append(records, *c.records[m.Name]); m.IsUnread {
					err = errors.New("its host is down")
				}
			}
			return records, err
		},
	})
}

// want compares the table, without its last lines, with rows that have their cells between bars.
func (c *cluster) want(t *testing.T, mean, sort string, rows ...string) *results.Table {
	t.Helper()
	table, err := c.make(strings.Fields(mean)...)
	if err == nil && sort != "" {
		_, err = table.Sort(sort)
	}
	if err != nil {
		t.Fatal(err)
	}

	got := make([]string, 1+len(table.Rows))
	for _, column := range table.Columns {
		for i, cell := range append([]string{column.Title}, table.ListCells(column.Key)...) {
			if column.Kind != results.LastLine {
				got[i] = strings.TrimPrefix(got[i]+"|"+cell, "|")
			}
		}
	}
	if !slices.Equal(got, rows) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(rows, "\n"))
	}
	return table
}

func TestEachArgumentThatDiffersHasAColumn(t *testing.T) {
	for _, one := range []struct{ a, b, titles, cellsA, cellsB string }{
		{"t --lr 0.1 --bs 8", "t --bs=8 --lr=0.2", "lr", "0.1", "0.2"},
		{"t lr=0.1 +opt.wd=1", "t lr=0.2", "lr|opt.wd", "0.1|1", "0.2|"},
		{"t --amp --bias -1", "t --bias -2", "amp|bias", "yes|-1", "|-2"},
		{"t --multirun lr=1", "t --multirun lr=2", "lr", "1", "2"},
		{"t --layers 64 64 --tag a --tag b", "t --layers 64 --tag=", "layers|tag", "64 64|a b", `64|""`},
		{"python a.py mnist", "python b.py cifar", "arg1|arg2", "a.py|mnist", "b.py|cifar"},
		{"python t.py a b out", "python t.py c out", "args", "a b", "c"},
		{"python -u t.py", "python t.py", "u", "yes", ""},
		{"sh|-c|prepare; python t.py --lr 1 --note 'a b'", "sh|-c|prepare; python t.py --lr 2 --note 'a  b'", "lr|note", "1|'a b'", "2|'a  b'"},
		{"sh|-c|pre --n 5 && fit", "sh|-c|pre && fit --n 5", "n.1|n.2", "5|", "|5"},
		{"bash run.sh -c a.yaml", "bash run.sh -c b.yaml", "c", "a.yaml", "b.yaml"},
		{"sh|-ec|fit 1", "sh|-c|fit 2", "arg3", "1", "2"},
		{"t --name a --loss 1", "t --name b --loss 2", "arg.name|arg.loss", "a|1", "b|2"},
	} {
		var c cluster
		c.submit("a", one.a, "-> loss=1")
		c.submit("b", one.b, "-> loss=2")
		c.want(t, "", "", "NAME|"+one.titles+"|STATE|loss", "a|"+one.cellsA+"|done|1", "b|"+one.cellsB+"|done|2")
	}
}

func TestNoColumnRepeatsASweptValue(t *testing.T) {
	var c cluster
	c.submit("a", "t --lr {lr} --rate={lr} {amp} --out o/{lr}-x {lr}", `lr=0.1 amp=--amp -> loss=1`, `lr=0.15 amp="" -> loss=2`)
	c.submit("b", "t --lr 0.3 --rate=0.3 --out o/0.3-x 0.3", "-> loss=3")
	for name, set := range map[string]string{"a-1": "0.1@4", "a-2": "0.15@1", "b": "0.3@2"} {
		c.records[name].Inputs = []protocol.RecordInput{{Dataset: set, Path: "/data"}}
		c.records[name].Variables = map[string]string{"TAG": "lr" + set[:len(set)-2]}
	}
	c.want(t, "", "", "NAME|lr|amp|STATE|loss", "a-1|0.1|--amp|done|1", "a-2|0.15||done|2", "b|0.3||done|3")
}

func TestWhatWasSentTellsRunsApart(t *testing.T) {
	var c cluster
	for i, name := range []string{"trial.10", "trial.9"} {
		c.submit(name, "t", fmt.Sprint("-> loss=", i))
		r, hash := c.records[name], strings.Repeat(fmt.Sprint(i), 64)
		r.Code, r.Environment, r.Image, r.ImageID = "sha256:"+hash, "packages.ddocker/"+hash, "torch", "sha256:"+hash
		r.Variables, r.Inputs = map[string]string{"LOSS": "l" + name, "SAME": "1"}, []protocol.RecordInput{{Dataset: fmt.Sprint("pets@", i), Path: "/data"}}
	}
	c.jobs = append(c.jobs, c.jobs[0])
	c.want(t, "", "name", "NAME|env.LOSS|/data|CODE|PACKAGES|IMAGE|STATE|loss",
		"trial.9|ltrial.9|pets@1|11111111|11111111|torch@11111111|done|1",
		"trial.10|ltrial.10|pets@0|00000000|00000000|torch@00000000|done|0")
}

func TestASweepIsInspectedOnlyIfItHasHadSeveralImages(t *testing.T) {
	var c cluster
	job := c.submit("a", "t {seed}", "seed=1 -> loss=1", "seed=2 -> loss=2")
	c.records["a-1"].Code, c.records["a-2"].Code = "old", "new"
	job.Members[0].Run, job.Members[1].Run = &protocol.MemberRun{ImageID: "x"}, &protocol.MemberRun{ImageID: "x"}
	c.want(t, "", "", "NAME|seed|STATE|loss", "a-1|1|done|1", "a-2|2|done|2")

	job.Members[1].Run.ImageID = "y"
	c.want(t, "", "", "NAME|seed|CODE|STATE|loss", "a-1|1|old|done|1", "a-2|2|new|done|2")
	c.want(t, "seed", "", "NAME|CODE|STATE|N|loss|loss.std", "a-1|old|done|1|1|", "a-2|new|done|1|2|")
	c.want(t, "seed code", "", "NAME|STATE|N|loss|loss.std", "a-1,a-2|done|2|1.5|0.707107")
}

func TestRepeatsAreFoldedAcrossJobs(t *testing.T) {
	var c cluster
	c.submit("a", "t --seed {seed} --out a/{seed}", "seed=1 -> loss=0.1 seed=1", "seed=2 -> loss=0.1 seed=2", "seed=10 -> loss=0.1 seed=10")
	c.submit("b", "t --seed {seed} --out b/{seed}", "seed=1 -> loss=1", "seed=2 -> loss=2")
	c.submit("c", "t --seed 3 --out b/3", "-> loss=6")
	table := c.want(t, "seed out", "", "NAME|STATE|N|loss|loss.std|seed|seed.std", "a-1,a-2,a-3,b-1,b-2,c|done|6|1.55|2.30716||")
	if len(table.Notes) != 1 || !strings.Contains(table.Notes[0], "no mean of seed") {
		t.Errorf("the notes are %q", table.Notes)
	}

	c.jobs = c.jobs[:2]
	c.want(t, "seed", "-loss", "NAME|out|STATE|N|loss|loss.std|seed|seed.std", "b-1,b-2|b/{seed}|done|2|1.5|0.707107||", "a-1,a-2,a-3|a/{seed}|done|3|0.1|0|4.33333333333|4.93288")

	c.submit("b.1", "t --seed {seed} --out b/{seed}", "seed=1 -> loss=1", "seed=2 -> loss=2")
	if table, _ := c.make("seed"); !strings.Contains(fmt.Sprint(table.Notes), "b-1 and b.1-1 have the same seed") {
		t.Errorf("the notes are %q", table.Notes)
	}
	for _, title := range []string{"sed", "loss", "state", ""} {
		if _, err := c.make(title); err == nil || !strings.Contains(err.Error(), "differ in seed, out") {
			t.Errorf("over %q: %v", title, err)
		}
	}
}

func TestAMeanThatLacksMembersSaysSoAndComesLast(t *testing.T) {
	var c cluster
	var members []string
	for lr, losses := range [][2]string{{"loss=1", "loss=0"}, {"loss=2", "loss=0"}, {"loss=3", ""}, {"loss=4", "loss=0"}, {"loss=0", "loss=NaN"}, {"loss=1", "loss=Infinity"}, {"loss=7", "loss=9"}} {
		members = append(members, fmt.Sprintf("lr=%d seed=1 -> %s", lr, losses[0]), fmt.Sprintf("lr=%d seed=2 -> %s", lr, losses[1]))
	}
	job := c.submit("a", "t", members...)
	for _, r := range c.records {
		r.Code = "same"
	}
	job.Members[1].State, job.Members[3].State = protocol.JobFailed, protocol.JobRuns
	c.loseHostOf(&job.Members[7])
	job.Missing = 1

	table := c.want(t, "seed", "loss", "NAME|lr|STATE|N|loss|loss.std",
		"a-13,a-14|6|done|2|8|1.41421",
		"a-11,a-12|5|done|2|Infinity|NaN",
		"a-1,a-2|0|1 done, 1 failed|1|1|",
		"a-3,a-4|1|1 done, 1 runs|1|2|",
		"a-5,a-6|2|1 done, 1 without results|1|3|",
		"a-7,a-8|3|1 done, 1 unread|1|4|",
		"a-9,a-10|4|done|2|NaN|NaN")
	if !strings.Contains(fmt.Sprint(table.Unread), "the results of a-8 are missing") || !strings.Contains(fmt.Sprint(table.Notes), "lacks the members of a") {
		t.Errorf("got %v and %q", table.Unread, table.Notes)
	}
}

func TestTheRanksOfAJobAreOneRun(t *testing.T) {
	var c cluster
	for i, name := range []string{"a", "b"} {
		job := c.submit(name, fmt.Sprint("t --seed ", i), "", fmt.Sprint("-> loss=", i), "-> loss=9")
		job.Nodes, job.State = 3, protocol.JobDone
	}
	c.want(t, "seed", "", "NAME|STATE|N|loss|loss.std", "a-2,b-2|done|2|0.5|0.707107")
}

func TestWhatIsUnknownMakesNoRunsEqual(t *testing.T) {
	var c cluster
	c.submit("a", "t", "-> loss=1")
	c.loseHostOf(&c.submit("b", "t", "-> loss=0").Members[0])
	if table := c.want(t, "", "loss", "NAME|args|STATE|loss", "a||done|1", "b|?|done|"); !strings.Contains(fmt.Sprint(table.Unread), "the settings of b") {
		t.Errorf("got %v", table.Unread)
	}

	c = cluster{}
	for _, name := range []string{"a", "b"} {
		c.submit(name, "t", "seed=1 -> loss=1", "seed=2 -> loss=3").Own = new(false)
	}
	for _, r := range c.records {
		r.Variables = map[string]string{"WD": protocol.HiddenValue}
	}
	c.want(t, "seed", "", "NAME|WD|STATE|N|loss|loss.std", "a-1,a-2|***|done|2|2|1.41421", "b-1,b-2|***|done|2|2|1.41421")

	for _, r := range c.records {
		r.Variables = nil
	}
	if table := c.want(t, "seed", "", "NAME|STATE|N|loss|loss.std", "a-1,a-2|done|2|2|1.41421", "b-1,b-2|done|2|2|1.41421"); !strings.Contains(fmt.Sprint(table.Notes), "variables of a") {
		t.Errorf("the notes are %q", table.Notes)
	}

	for _, r := range c.records {
		r.Variables, r.Command = map[string]string{}, []string{protocol.HiddenValue}
	}
	c.want(t, "seed", "", "NAME|args|STATE|N|loss|loss.std", "a-1,a-2|?|done|2|2|1.41421", "b-1,b-2|?|done|2|2|1.41421")
}

func TestRoundingKeepsDifferentNumbersApart(t *testing.T) {
	for cells, want := range map[string]string{
		"0.123456789 9 NaN NaN 123456789012": "0.12346 9 NaN NaN 123456789012",
		"0.99999912345 0.99999999 0.5":       "0.999999 0.99999999 0.5",
		"0.123456111 0.123457999":            "0.123456 0.123458",
		"123456789012.25 1.0e999":            "123456789012.25 1.0e999",
	} {
		if got := strings.Join(results.Round(strings.Fields(cells)), " "); got != want {
			t.Errorf("%s: got %s", cells, got)
		}
	}
}

func TestRunsWithOtherMountsOrHiddenValuesAreNotFolded(t *testing.T) {
	var c cluster
	for i, name := range []string{"a", "b", "c"} {
		c.submit(name, fmt.Sprint("t --seed ", i), "-> loss=1")
		c.records[name].Variables["SORT_KEY"] = protocol.HiddenValue
		c.records[name].HiddenSums, c.records[name].Mounts = map[string]string{"SORT_KEY": "one"}, []string{"old:/in"}
	}
	c.records["b"].HiddenSums["SORT_KEY"] = "two"
	c.records["c"].Mounts = []string{"new:/in"}

	c.want(t, "", "", "NAME|seed|SORT_KEY|MOUNTS|STATE|loss", "a|0|***1|old:/in|done|1", "b|1|***2|old:/in|done|1", "c|2|***1|new:/in|done|1")
	if table, err := c.make("seed"); err != nil || len(table.Rows) != 3 {
		t.Errorf("got %+v: %v", table, err)
	}
}

func TestRunsWithOtherCoresAreNotFolded(t *testing.T) {
	var c cluster
	for i, name := range []string{"a", "b"} {
		c.submit(name, fmt.Sprint("t --seed ", i), "-> speed=1")
	}
	c.records["b"].Resources.Cores = 1.5

	c.want(t, "", "", "NAME|seed|CPUS|STATE|speed", "a|0|any|done|1", "b|1|1.5|done|1")
	if table, err := c.make("seed"); err != nil || len(table.Rows) != 2 {
		t.Errorf("got %+v: %v", table, err)
	}
}

func TestHardwareKeepsRunsApartOnlyIfItWasAskedFor(t *testing.T) {
	var c cluster
	a := c.submit("a", "t {seed}", "seed=1 -> speed=1", "seed=2 -> speed=3")
	c.submit("b", "t {seed}", "seed=3 -> speed=8")
	c.records["a-1"].GPUs, c.records["a-2"].GPUs, c.records["b"].GPUs = []string{"Xp"}, []string{"V100"}, []string{"A100"}
	c.records["a-1"].Resources.MemoryBytes, c.records["a-2"].Resources.MemoryBytes, c.records["b"].Resources.MemoryBytes = 1<<30, 2<<30, 1<<30

	c.want(t, "", "", "NAME|seed|MODEL|MEMORY|STATE|speed", "a-1|1|Xp|1GiB|done|1", "a-2|2|V100|2GiB|done|3", "b|3|A100|1GiB|done|8")
	c.want(t, "seed", "", "NAME|MODEL|MEMORY|STATE|N|speed|speed.std", "a-1,a-2,b|A100, V100, Xp|1GiB, 2GiB|done|3|4|3.60555")

	for _, flag := range []string{"gpus", "node", "memory", "type"} {
		c.records["b"].Flags = map[string]string{flag: "other"}
		c.want(t, "seed", "", "NAME|MODEL|MEMORY|STATE|N|speed|speed.std", "a-1,a-2|V100, Xp|1GiB, 2GiB|done|2|2|1.41421", "b|A100|1GiB|done|1|8|")
	}
	c.want(t, "seed model memory", "", "NAME|STATE|N|speed|speed.std", "a-1,a-2,b|done|3|4|3.60555")

	// A seed that has no hardware yet is still missing from its mean.
	a.Members[1].State, a.Members[1].HasRun = protocol.JobWaits, false
	table := c.want(t, "seed", "speed", "NAME|MODEL|STATE|N|speed|speed.std", "b|A100|done|1|8|", "a-1,a-2|Xp|1 done, 1 waits|1|1|")
	if !table.Rows[1].IsPartial {
		t.Error("the mean looks whole")
	}
}

func TestAMemberThatIsNotDoneIsNeverFirst(t *testing.T) {
	var c cluster
	job := c.submit("s", "t {lr}", "lr=1 -> loss=0.1", "lr=2 -> loss=0.5", "lr=3 -> loss=0.2")
	job.Members[0].State, job.Members[2].State = protocol.JobFailed, protocol.JobRuns

	c.want(t, "", "loss", "NAME|lr|STATE|loss", "s-2|2|done|0.5", "s-1|1|failed|0.1", "s-3|3|runs|0.2")
}

func TestAMeanDoesNotFoldTheNumberAfterASeed(t *testing.T) {
	var c cluster
	c.submit("a", "t --seed 1 100", "-> loss=1")
	c.submit("b", "t --seed 2 200", "-> loss=2")

	if table, err := c.make("seed"); err == nil {
		t.Errorf("got %+v", table)
	}
}

func TestAMeanThatHasLostAMemberIsNotFirst(t *testing.T) {
	var c cluster
	job := c.submit("s", "t {lr} {seed}", "lr=1 seed=1 -> loss=1", "lr=2 seed=1 -> loss=2", "lr=2 seed=2 -> loss=2")
	job.Removed = []protocol.RemovedMember{{Name: "s-4"}}

	c.want(t, "seed", "loss", "NAME|lr|STATE|N|loss|loss.std", "s-2,s-3|2|done|2|2|0", "s-1|1|done|1|1|")
}
