package ledger

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestTheLevelRisesOnlyAndIsKeptInSnapshots(t *testing.T) {
	l := New()
	for i, c := range []struct{ to, want int }{{4, 4}, {5, 5}, {4, 5}, {Version + 1, 5}} {
		data, err := json.Marshal(Command{Version: 4, Raise: &Raise{To: c.to}})
		if err != nil {
			t.Fatal(err)
		}
		if r := l.Apply(uint64(i+1), start(), data); l.Level() != c.want || (r.Refusal != nil) != (c.to > Version) {
			t.Errorf("raised to %d: level %d, %v", c.to, l.Level(), r.Refusal)
		}
		if again := restored(t, l); again.Level() != c.want {
			t.Errorf("restored at level %d, want %d", again.Level(), c.want)
		}
	}
}

// The rest of an old log may follow a snapshot, and replays by the rules of its level.
func TestSnapshotsAreOfTheLevel(t *testing.T) {
	l := New()
	if text := string(saved(t, l)); !strings.HasPrefix(text, `{"v":4,`) {
		t.Errorf("written as %s", text)
	}
	l.raise(&Raise{To: 5})
	if text := string(saved(t, l)); !strings.HasPrefix(text, `{"v":5,`) {
		t.Errorf("written as %s", text)
	}
}

func TestEntriesHaveThePresentVersion(t *testing.T) {
	var entry struct{ V int }
	data, err := Encode(Command{Revoke: &Revoke{}})
	if err != nil || json.Unmarshal(data, &entry) != nil || entry.V != Version {
		t.Errorf("written as %s, %v", data, err)
	}
}

// An agent that is not upgraded yet goes on proposing, while the upgraded ones wait.
func TestANodeProposesNothingAboveTheLevel(t *testing.T) {
	l := New()
	l.raise(&Raise{To: Version - 1})

	for _, c := range []struct {
		command Command
		may     bool
	}{
		{Command{Version: 4, Revoke: &Revoke{}}, true},
		{Command{Version: Version - 1, Revoke: &Revoke{}}, true},
		{Command{Version: Version, Revoke: &Revoke{}}, false},
		{Command{Version: 4, Raise: &Raise{To: Version}}, false},
	} {
		if refusal := l.MayPropose("n1", &c.command); (refusal == nil) != c.may {
			t.Errorf("%v of version %d: %v", verbsOf(&c.command), c.command.Version, refusal)
		}
	}
}

func TestALedgerFromAFileRisesInMemoryAsItsClusterWould(t *testing.T) {
	l := twoHosts(t)
	file := restored(t, l)

	file.RaiseInMemory(start())
	if file.Level() != Version || file.Index() != l.Index() {
		t.Errorf("it has level %d and index %d", file.Level(), file.Index())
	}

	must(t, l, Command{Raise: &Raise{To: Version}})
	if hasChanged(t, file.Snapshot(), l.Snapshot()) {
		t.Error(difference(string(saved(t, l)), string(saved(t, file))))
	}
}
