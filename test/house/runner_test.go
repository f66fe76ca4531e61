package house

import (
	"go/ast"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// lifeCalls are the engine's methods that start, stop, rename or remove a container, or may set its restart policy.
var lifeCalls = []string{"Start", "Stop", "Terminate", "Interrupt", "Rename", "Remove", "Discard", "SetRestart", "Update"}

// beforePlacement has the calls outside package runner, by file. No placement has their containers.
var beforePlacement = map[string]string{
	"node/create/realize.go":     "Remove",     // a first create that has failed
	"node/objects/lost.go":       "Rename",     // a container that is back, before it is adopted
	"agent/handback/handback.go": "SetRestart", // the agent has ended
}

// runnerViolations returns where a file of the program changes a container without its runner.
func runnerViolations(s source) (found []string) {
	if s.test || covers(slices.Concat(testPackages, []string{"node/runner", "machine/engine"}), s.pkg) {
		return nil
	}
	ast.Inspect(s.file, func(n ast.Node) bool {
		method, ok := n.(*ast.SelectorExpr)
		if !ok || !slices.Contains(lifeCalls, method.Sel.Name) || beforePlacement[filepath.ToSlash(s.path)] == method.Sel.Name {
			return true
		}
		if strings.EqualFold(lastName(method.X), "engine") {
			found = append(found, s.at(method, "only package runner may call the engine's %s: add a case to runner.Next", method.Sel.Name))
		}
		return true
	})
	return found
}

// lastName returns "c" for the expressions c and a.b.c.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func TestHouseOnlyRunnersChangeContainers(t *testing.T) {
	for _, s := range sources(t) {
		for _, violation := range runnerViolations(s) {
			t.Error(violation)
		}
	}
	for _, c := range []struct {
		path, call string
		want       int
	}{
		{"node/a.go", "n.Cfg.Engine.Stop(ctx, id)", 1},
		{"agent/a.go", "do(a.engine.SetRestart)", 1},
		{"node/create/realize.go", "n.Cfg.Engine.Start(ctx, id)", 1},
		{"node/create/realize.go", "n.Cfg.Engine.Remove(ctx, id)", 0},
		{"node/runner/a.go", "n.Cfg.Engine.Stop(ctx, id)", 0},
		{"node/a.go", "timer.Stop()", 0},
	} {
		s, err := parse(filepath.Dir(c.path), c.path, "package a\nfunc f() { "+c.call+" }\n")
		if got := runnerViolations(s); err != nil || len(got) != c.want {
			t.Errorf("%s in %s: got %q, want %d (%v)", c.call, c.path, got, c.want, err)
		}
	}
}
