package house

import (
	"go/ast"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

var (
	// views matches the files that show containers.
	views = regexp.MustCompile(`^(api/(why|notices/notice)/|api/cluster/now|api/containers/(list|inspect|absent|\w+_view)\.go|doctor/\w+\.go)`)
	// rawState has the members of a placement from which package status derives phase and conditions.
	rawState = []string{"IsFrozen", "IsPausedByMove", "WasResumed", "Stopped", "StopOwed", "Muted", "Displaced", "Cause"}
	// storedLists has the ledger's names for the lists from which it derives records.
	storedLists = []string{"LostEntry", "LostObject", "LostObjects", "LostVolume", "RememberedPlacements", "DisplacedAs", "DisplacedEntry"}
)

// statusViolations returns where a reader of the ledger works out by itself what a record or a status says.
func statusViolations(s source) (found []string) {
	if s.test || !covers([]string{"api", "doctor"}, s.pkg) || s.pkg == "api/snapshots" {
		return nil
	}
	isView := views.MatchString(filepath.ToSlash(s.path))
	for node := range ast.Preorder(s.file) {
		member, ok := node.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		name, of := member.Sel.Name, lastName(member.X)
		isAnswer := slices.Contains([]string{"job", "obstacle"}, of) // answers have fields named Stopped, too
		switch {
		case slices.Contains(storedLists, name), name == "Displaced" && (of == "l" || of == "ledger"):
			found = append(found, s.at(member, "%s is how the ledger stores that: use a ledger.Record or ledger.VolumeRecord", name))
		case isView && !isAnswer && slices.Contains(rawState, name):
			found = append(found, s.at(member, "a view must not read %s: format the result of status.Of", name))
		}
	}
	return found
}

func TestHouseViewsOnlyFormatRecordsAndStatuses(t *testing.T) {
	for _, s := range sources(t) {
		for _, violation := range statusViolations(s) {
			t.Error(violation)
		}
	}
	for _, c := range []struct {
		path, call string
		want       int
	}{
		{"api/why/a.go", "p.IsFrozen()", 1},
		{"api/containers/list.go", "show(p.End.Cause)", 1},
		{"api/containers/stop.go", "p.IsFrozen()", 0},
		{"api/containers/stop.go", "l.Displaced()", 1},
		{"api/snapshots/a.go", "l.RememberedPlacements()", 0},
	} {
		s, err := parse(filepath.Dir(c.path), c.path, "package a\nfunc f() { "+c.call+" }\n")
		if got := statusViolations(s); err != nil || len(got) != c.want {
			t.Errorf("%s in %s: got %q, want %d (%v)", c.call, c.path, got, c.want, err)
		}
	}
}
