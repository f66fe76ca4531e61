package house

import (
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// An agent serves only a ledger at its own level. So the rules of lower levels are needed only to replay old logs, and nothing
// else may depend on a level.

const ledgerPackage = "consensus/ledger"

// levelReaders are the packages and files that may ask for a ledger's level, or for a host's.
var levelReaders = []string{
	"consensus/level.go",                 // waits for the level, and raises it
	"consensus/ledger/command_rights.go", // refuses entries above the level
	"consensus/ledger/snapshot.go",       // stores it
	"api/cluster/nodes.go",               // tells it to an upgrade that waits
	"agent/offline.go",                   // describes a snapshot
	"agent/membership/recover.go",        // describes a data directory
	"test/stored",                        // replays the data of earlier releases
}

// levelNames are the exported names of package ledger that tell a level.
var levelNames = []string{"Level", "Speaks"}

// typed is a file with the types of its package.
type typed struct {
	source
	info *types.Info
}

// ledgerObject returns what a name refers to, or nil if package ledger does not declare that.
func (f typed) ledgerObject(name *ast.Ident) types.Object {
	used := f.info.Uses[name]
	if used == nil || used.Pkg() == nil || used.Pkg().Path() != module+"/"+ledgerPackage {
		return nil
	}
	if method, ok := used.(*types.Func); ok {
		return method.Origin()
	}
	return used
}

// mayReadLevels reports whether a file is among levelReaders, or tests the replay or the rise.
func mayReadLevels(s source) bool {
	return covers(levelReaders, filepath.ToSlash(s.path)) || s.test && covers([]string{"consensus"}, s.pkg)
}

// findLevelNames returns the selectors that may mean one of levelNames. Other types have such fields, too.
func findLevelNames(s source) (found []*ast.Ident) {
	if mayReadLevels(s) {
		return nil
	}
	for n := range ast.Preorder(s.file) {
		if selector, ok := n.(*ast.SelectorExpr); ok && slices.Contains(levelNames, selector.Sel.Name) {
			found = append(found, selector.Sel)
		}
	}
	return found
}

// levelViolations returns where a file asks for a level although it neither waits for it nor raises it.
func levelViolations(f typed) (found []string) {
	for _, name := range findLevelNames(f.source) {
		if f.ledgerObject(name) != nil {
			found = append(found, f.at(name, "%s is only for the upgrade: an agent that serves has a ledger and peers of its own level", name.Name))
		}
	}
	return found
}

// declaration is a function or a variable of package ledger, with the names in it that mean something of that package.
type declaration struct {
	in   typed
	uses []*ast.Ident
}

func listDeclarations(files []typed) map[types.Object]declaration {
	all := map[types.Object]declaration{}
	for _, f := range files {
		add := func(name *ast.Ident, whole ast.Node) {
			d := declaration{in: f}
			for n := range ast.Preorder(whole) {
				if used, ok := n.(*ast.Ident); ok && f.ledgerObject(used) != nil {
					d.uses = append(d.uses, used)
				}
			}
			all[f.info.Defs[name]] = d
		}

		ast.Inspect(f.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				add(n.Name, n)
				return false
			case *ast.ValueSpec:
				for _, name := range n.Names {
					add(name, n)
				}
			}
			return true
		})
	}
	return all
}

// receiverOf returns the type of which an object is a method, or nil.
func receiverOf(o types.Object) types.Type {
	if f, ok := o.(*types.Func); ok && f.Signature().Recv() != nil {
		return f.Signature().Recv().Type()
	}
	return nil
}

// nameOf returns "Ledger.Apply" for a method, and "Read" for anything else.
func nameOf(o types.Object) string {
	receiver := receiverOf(o)
	if pointer, ok := receiver.(*types.Pointer); ok {
		receiver = pointer.Elem()
	}
	if named, ok := receiver.(*types.Named); ok {
		return named.Obj().Name() + "." + o.Name()
	}
	return o.Name()
}

// findReplayed returns what Apply and Read reach. A method of an interface stands for all methods of its name.
func findReplayed(all map[types.Object]declaration) map[types.Object]bool {
	reached := map[types.Object]bool{}
	var visit func(types.Object)
	visit = func(o types.Object) {
		if reached[o] {
			return
		}
		reached[o] = true

		for _, name := range all[o].uses {
			visit(all[o].in.ledgerObject(name))
		}
		if receiver := receiverOf(o); receiver != nil && types.IsInterface(receiver) {
			for method := range all {
				if method.Name() == o.Name() && receiverOf(method) != nil {
					visit(method)
				}
			}
		}
	}

	for o := range all {
		if name := nameOf(o); name == "Ledger.Apply" || name == "Read" {
			visit(o)
		}
	}
	return reached
}

// hasReason reports whether a comment stands in the line of a position, or ends in the line above.
func (s source) hasReason(at token.Pos) bool {
	line := s.fset.Position(at).Line
	return slices.ContainsFunc(s.file.Comments, func(c *ast.CommentGroup) bool {
		end := s.fset.Position(c.End()).Line
		return (end == line || end == line-1) && strings.Contains(c.Text(), "old logs")
	})
}

// replayViolations returns where the ledger's own files depend on the level outside a replay, or without saying why.
func replayViolations(files []typed) (found []string) {
	all := listDeclarations(files)
	replayed := findReplayed(all)
	for o, d := range all {
		for _, name := range d.uses {
			field, isVariable := d.in.ledgerObject(name).(*types.Var)
			isLevel := isVariable && field.IsField() && name.Name == "level"
			isGate := name.Name == "replaysBelow"

			switch {
			case !isLevel && !isGate, nameOf(o) == "Ledger.Level":
			case !replayed[o]:
				found = append(found, d.in.at(name, "neither Apply nor Read reaches %s, so its ledger is always at the present level", nameOf(o)))
			case isGate && !d.in.hasReason(name.Pos()):
				found = append(found, d.in.at(name, `a comment above or beside replaysBelow must say what happened "in old logs"`))
			}
		}
	}
	slices.Sort(found)
	return found
}

// loadSuspects returns the files of the ledger, and of the packages that use one of levelNames, with their types.
func loadSuspects(t *testing.T) (files []typed) {
	t.Helper()
	patterns, hasTests := []string{module + "/" + ledgerPackage}, false
	for _, s := range sources(t) {
		if len(findLevelNames(s)) > 0 {
			patterns, hasTests = append(patterns, "./"+s.pkg), hasTests || s.test
		}
	}

	dir, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	config := &packages.Config{Mode: packages.LoadSyntax, Dir: dir, Tests: hasTests}
	loaded, err := packages.Load(config, slices.Compact(patterns)...)
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatal("the packages cannot be loaded: ", err)
	}

	seen := map[string]bool{}
	for _, p := range loaded {
		for _, file := range p.Syntax {
			path, isOurs := strings.CutPrefix(p.Fset.File(file.Pos()).Name(), dir+string(filepath.Separator))
			isTest := strings.HasSuffix(path, "_test.go")

			// A package comes again with its tests, and only one of the two may give the program's files.
			if !isOurs || seen[path] || isTest != (p.ID != p.PkgPath) {
				continue
			}
			seen[path] = true
			files = append(files, typed{source{pkg: filepath.ToSlash(filepath.Dir(path)), path: path, test: isTest, fset: p.Fset, file: file}, p.TypesInfo})
		}
	}
	return files
}

func TestHouseOnlyAReplayDependsOnTheLevel(t *testing.T) {
	var ofLedger []typed
	for _, f := range loadSuspects(t) {
		if f.pkg == ledgerPackage && !f.test {
			ofLedger = append(ofLedger, f)
		}
		for _, violation := range levelViolations(f) {
			t.Error(violation)
		}
	}

	if reached := findReplayed(listDeclarations(ofLedger)); len(reached) < 100 {
		t.Fatalf("Apply and Read reach only %d names in %d files", len(reached), len(ofLedger))
	}
	for _, violation := range replayViolations(ofLedger) {
		t.Error(violation)
	}
}

// smallLedger stands for package ledger. Apply reaches a verb through a table and an interface, as the real one does.
const smallLedger = `package ledger
type Register struct{ Speaks int }
type Node struct{ Register }
type Ledger struct{ level int }
func (l *Ledger) Level() int { return l.level }
func (l *Ledger) replaysBelow(level int) bool { return l.level < level }
type row interface{ run(*Ledger) }
type verb[T any] struct{ apply func(*Ledger) }
func (v verb[T]) run(l *Ledger) { v.apply(l); bound(l) }
var verbs = []row{verb[int]{(*Ledger).stop}}
func (l *Ledger) Apply() { verbs[0].run(l) }
func Read() *Ledger { return &Ledger{level: 4} }
func (l *Ledger) stop() {
	// In old logs, nothing stopped.
	_ = l.replaysBelow(17)
}
func bound(l *Ledger) { _ = l.replaysBelow(8) } // in old logs, nothing was bound
`

// imported is an importer that has one package.
type imported struct{ *types.Package }

func (i imported) Import(string) (*types.Package, error) { return i.Package, nil }

func checkText(t *testing.T, path, text string, ledger *types.Package) (typed, *types.Package) {
	t.Helper()
	s, err := parse(filepath.ToSlash(filepath.Dir(path)), path, text)
	if err != nil {
		t.Fatal(err)
	}

	info := &types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	checked, err := (&types.Config{Importer: imported{ledger}}).Check(module+"/"+s.pkg, s.fset, []*ast.File{s.file}, info)
	if err != nil {
		t.Fatal(err)
	}
	return typed{s, info}, checked
}

func TestHouseReplayRulesCanFail(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want int
	}{
		"gates that Apply and Read reach": {"", 0},
		"a gate in a query":               {"func (l *Ledger) Keeps() bool { return !l.replaysBelow(30) } // in old logs, no", 1},
		"the field in a query":            {"func (l *Ledger) Keeps() bool { return l.level >= 30 }", 1},
		"a gate in a table of queries":    {"var asks = []func(*Ledger, int) bool{(*Ledger).replaysBelow} // in old logs, no", 1},
		"another type's Apply":            {"func (Node) Apply(l *Ledger) { _ = l.level }", 1},
		"a parameter of that name":        {"func twice(level int) int { return 2 * level }", 0},
		"a gate without a reason":         {"\nfunc (Node) run(l *Ledger) { _ = l.replaysBelow(30) }", 1},
	} {
		f, _ := checkText(t, "consensus/ledger/a.go", smallLedger+c.text, nil)
		if got := replayViolations([]typed{f}); len(got) != c.want {
			t.Errorf("%s: got %q", name, got)
		}
	}

	_, ledger := checkText(t, "consensus/ledger/a.go", smallLedger, nil)
	for name, c := range map[string]struct {
		path, text string
		want       int
	}{
		"a gate in the API":       {"api/a.go", "var _ = new(ledger.Ledger).Level() > 30", 1},
		"a method as a value":     {"node/a.go", "var _ = (*ledger.Ledger).Level", 1},
		"a host's level":          {"node/a.go", "var _ = ledger.Node{}.Speaks", 1},
		"a test of an old host":   {"api/a_test.go", "func f(n *ledger.Node) { n.Speaks = 11 }", 1},
		"a registration":          {"node/a.go", "var _ = ledger.Register{Speaks: 36}", 0},
		"another type's Level":    {"api/a.go", "var _ = struct{ Level *ledger.Node }{}.Level", 0},
		"the rise":                {"consensus/level.go", "var _ = (*ledger.Ledger).Level", 0},
		"the rest of its package": {"consensus/a.go", "var _ = (*ledger.Ledger).Level", 1},
		"a test of the rise":      {"consensus/a_test.go", "var _ = (*ledger.Ledger).Level", 0},
	} {
		f, _ := checkText(t, c.path, "package a\nimport \"ddocker/consensus/ledger\"\n"+c.text, ledger)
		if got := levelViolations(f); len(got) != c.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
