package api_test

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite "+verdictsFile)

// verdictsFile says for each refusal with operands whether it can name what is another user's.
const verdictsFile = "testdata/refusals.txt"

const verdictsHead = `# Each refusal of the source that has operands: verdict, package, sentence. "go test ./api -update" adds new ones with
# the verdict "?". Replace it by:
#
#   public  it names only hosts, numbers, what the caller typed, and what the caller may see
#   admins  only administrators, hosts or the agent's log get it
#   hidden  it may name what is another user's: make it with ledger.Sentencef, and play it in refusals_test.go

`

// site is a place in the source that words a refusal.
type site struct {
	pkg string
	// words has the text between the operands, and operands their expressions.
	words, operands []string
	// phrased says that it is made as a ledger.Sentence.
	phrased bool
}

// sentence returns the text with a stand-in for each operand.
func (s site) sentence(standIn func(operand string) string) string {
	text := s.words[0]
	for i, operand := range s.operands {
		text += standIn(operand) + s.words[i+1]
	}
	return text
}

func (s site) String() string {
	return s.pkg + " " + s.sentence(func(operand string) string { return "{" + operand + "}" })
}

// made reports whether a message has a sentence of this site in it.
func (s site) made(message string) bool {
	quoted := make([]string, len(s.words))
	for i, words := range s.words {
		quoted[i] = regexp.QuoteMeta(words)
	}
	return regexp.MustCompile(strings.Join(quoted, ".+")).MatchString(message)
}

// namesSomething reports whether the site has operands besides errors, which have sites of their own.
func (s site) namesSomething() bool {
	return slices.ContainsFunc(s.operands, func(operand string) bool { return operand != "err" && operand != "err.Error()" })
}

// formatAt has the functions that make a refusal or a part of one, with the position of the format among their arguments.
var formatAt = map[string]int{
	"refuse": 1, "Fail": 2, "Refusef": 1, "Invalid": 0, "Forbidden": 0, "Busy": 0, "ReleaseBusy": 1, "Sentencef": 0, "Errorf": 0,
}

// findSites returns the sites of the packages whose errors reach clients.
func findSites(t *testing.T) (sites []site) {
	t.Helper()
	source := os.DirFS("..")
	err := fs.WalkDir(source, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && file != "." && (file == "cli" || file == "bin" || strings.HasSuffix(file, "test") || entry.Name()[0] == '.'):
			return fs.SkipDir
		case !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go"):
			return nil
		}
		tree, err := parser.ParseFile(token.NewFileSet(), path.Join("..", file), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(tree, func(n ast.Node) bool {
			if s := siteAt(path.Dir(file), n); s != nil {
				sites = append(sites, *s)
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return sites
}

// knowsUsers matches the packages that handle things of users. A plain error of theirs counts as a refusal, because
// clients get it with the status 503. The other packages only make errors about their arguments and their host.
var knowsUsers = regexp.MustCompile(`^(node|api/(gpus|cluster|containers|metrics|fleet|images|local|moves|objects|streams|why))(/|$)`)

// siteAt returns the site that a node is, or nil.
func siteAt(pkg string, n ast.Node) *site {
	s := &site{pkg: pkg, words: []string{""}}
	switch n := n.(type) {
	case *ast.CompositeLit:
		if name := lastName(n.Type); name != "Refusal" && name != "StatusError" {
			return nil
		}
		for _, field := range n.Elts {
			if keyed, ok := field.(*ast.KeyValueExpr); !ok {
				s.add(field)
			} else if lastName(keyed.Key) == "Message" {
				s.add(keyed.Value)
			}
		}
	case *ast.CallExpr:
		name := lastName(n.Fun)
		at, formats := formatAt[name]
		switch {
		case name == "Between" && len(n.Args) == 2:
			s.add(n.Args[0])
			s.addOperand("err")
			s.add(n.Args[1])
		case name == "WithAdvice" && len(n.Args) == 1:
			s.addOperand("err")
			s.add(n.Args[0])
		case name == "New" && types.ExprString(n.Fun) == "errors.New" && knowsUsers.MatchString(pkg):
			s.add(n.Args[0])
		case !formats, len(n.Args) <= at, name == "Errorf" && !knowsUsers.MatchString(pkg), name == "refuse" && pkg != "consensus/ledger":
			return nil
		default:
			s.phrased = name == "Sentencef"
			s.addFormatted(n.Args[at], n.Args[at+1:])
		}
	default:
		return nil
	}
	return s
}

func lastName(x ast.Expr) string {
	if x == nil {
		return ""
	}
	text := types.ExprString(x)
	return text[strings.LastIndex(text, ".")+1:]
}

// add appends an expression of type string.
func (s *site) add(x ast.Expr) {
	switch x := x.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(x.Value)
		s.words[len(s.words)-1] += text
		return
	case *ast.BinaryExpr:
		s.add(x.X)
		s.add(x.Y)
		return
	case *ast.CallExpr:
		if lastName(x.Fun) == "Sprintf" {
			s.addFormatted(x.Args[0], x.Args[1:])
			return
		}
	}
	s.addOperand(types.ExprString(x))
}

func (s *site) addOperand(operand string) {
	s.operands, s.words = append(s.operands, operand), append(s.words, "")
}

var verb = regexp.MustCompile(`%(\[\d\])?[-+#\d.]*[a-z]`)

// addFormatted appends a format with its arguments.
func (s *site) addFormatted(format ast.Expr, args []ast.Expr) {
	plain := site{words: []string{""}}
	plain.add(format)
	for i, words := range plain.words {
		if i > 0 {
			s.addOperand(plain.operands[i-1])
		}
		for j, piece := range verb.Split(words, -1) {
			if j > 0 && len(args) > 0 {
				s.addOperand(types.ExprString(args[0]))
				args = args[1:]
			}
			s.words[len(s.words)-1] += piece
		}
	}
	for _, arg := range args { // of a format that is no literal
		s.addOperand(types.ExprString(arg))
	}
}

// readVerdicts returns the verdicts by the text of their sites.
func readVerdicts(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile(verdictsFile)
	if err != nil {
		t.Fatal(err)
	}
	verdicts := map[string]string{}
	for line := range strings.SplitSeq(string(text), "\n") {
		if verdict, rest, ok := strings.Cut(line, " "); ok && verdict != "#" {
			verdicts[rest] = verdict
		}
	}
	return verdicts
}

func TestEveryRefusalOfTheSourceHasAVerdict(t *testing.T) {
	known, found := readVerdicts(t), map[string]site{}
	for _, s := range findSites(t) {
		if s.namesSomething() {
			found[s.String()] = s
		}
	}
	lines := verdictsHead
	for _, text := range slices.Sorted(maps.Keys(found)) {
		verdict := known[text]
		if !slices.Contains([]string{"public", "admins", "hidden"}, verdict) {
			verdict = "?"
			t.Errorf("%s has no verdict on: %s", verdictsFile, text)
		} else if s := found[text]; s.phrased != (verdict == "hidden") && strings.Join(s.words, "") != "" {
			t.Errorf("exactly the hidden refusals are made with ledger.Sentencef, but this one is %s: %s", verdict, text)
		}
		lines += verdict + " " + text + "\n"
		delete(known, text)
	}
	if *update {
		if err := os.WriteFile(verdictsFile, []byte(lines), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	for text := range known {
		t.Errorf("the source no longer has this refusal; rewrite %s with -update: %s", verdictsFile, text)
	}
}
