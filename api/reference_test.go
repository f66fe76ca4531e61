package api_test

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
)

const updateRoutes = "go test ./api -run TestRouteReference -update"

func TestRouteReferenceIsUpToDate(t *testing.T) {
	const (
		page   = "../docs/reference/routes.md"
		marker = "<!-- The rest of this page is generated: " + updateRoutes + " -->\n"
	)
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	written, got, found := strings.Cut(string(text), marker)
	if !found {
		t.Fatalf("%s lacks the line %s", page, marker)
	}

	switch want := describeRoutes(apitest.Idle(t).Table, readProtocol(t)); {
	case *update:
		if err := os.WriteFile(page, []byte(written+marker+want), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("%s is out of date: run %s", page, updateRoutes)
	}
}

// routeSection is a heading of the page, and the paths that belong under it.
type routeSection struct {
	title string
	paths *regexp.Regexp
}

// routeSections are in the order of the page. A path belongs to the first that matches.
var routeSections = []routeSection{
	{"Plans and prunes", regexp.MustCompile(`^plan$|/prune$`)},
	{"Backups", regexp.MustCompile(`backup|restore|/revive$|/failover$`)},
	{"Datasets", regexp.MustCompile(`dataset|/data$`)},
	{"Containers and volumes", regexp.MustCompile(`^(containers|exec|volumes)/`)},
	{"Images and code", regexp.MustCompile(`^(images|code|environment)\b`)},
	{"Jobs and the queue", regexp.MustCompile(`^(jobs|queue|keep|why)\b`)},
	{"Users", regexp.MustCompile(`^(account|audit|chown|keys|login|notices|usage|users)\b`)},
	{"The cluster", regexp.MustCompile(``)},
}

func describeRoutes(table []fleet.Route, declared declarations) string {
	byPath := map[string][]fleet.Route{}
	for _, row := range table {
		if strings.HasPrefix(row.Path, routePrefix) {
			byPath[row.Path] = append(byPath[row.Path], row)
		}
	}

	var page strings.Builder
	for _, section := range routeSections {
		// Paths with one note share an entry, so that the note stands only once.
		var entries []*routeEntry
		for _, path := range slices.Sorted(maps.Keys(byPath)) {
			short := strings.TrimPrefix(path, routePrefix)
			if !section.paths.MatchString(short) {
				continue
			}

			note := declared.describe(path)
			at := slices.IndexFunc(entries, func(e *routeEntry) bool { return e.note == note && isSentence(note) })
			if at < 0 {
				at = len(entries)
				entries = append(entries, &routeEntry{note: note})
			}
			entries[at].routes = append(entries[at].routes, fmt.Sprintf("`%s` (%s)", short, describeMethods(byPath[path])))
			delete(byPath, path)
		}

		fmt.Fprintf(&page, "\n### %s\n\n", section.title)
		for _, e := range entries {
			fmt.Fprintf(&page, "- %s\n", e)
		}
	}
	return page.String()
}

// routePrefix begins every path of the page, which therefore leaves it out.
const routePrefix = "/ddocker/"

// routeEntry is an item of the page's lists.
type routeEntry struct {
	routes []string
	note   string
}

func (e *routeEntry) String() string {
	routes := strings.Join(e.routes, ", ")
	switch {
	case e.note == "":
		return routes
	case isSentence(e.note):
		return routes + ".\n  " + e.note
	}
	return routes + ": " + e.note
}

// isSentence tells a doc comment from the few words at the end of a line.
func isSentence(note string) bool { return strings.HasSuffix(note, ".") }

// describeMethods returns a text such as "GET: users; POST, DELETE: admins".
func describeMethods(rows []fleet.Route) string {
	var callers []string
	methods := map[string][]string{}
	for _, row := range rows {
		who := describeRight(row.May)
		if methods[who] == nil {
			callers = append(callers, who)
		}
		if row.Plan != nil {
			row.Method += `\*`
		}
		methods[who] = append(methods[who], row.Method)
	}

	for i, who := range callers {
		callers[i] = strings.Join(methods[who], ", ") + ": " + who
	}
	return strings.Join(callers, "; ")
}

func describeRight(may fleet.Right) string {
	switch {
	case may == fleet.Open, may == fleet.Lists:
		return "users"
	case may == fleet.Admins:
		return "admins"
	case may&fleet.HowFar == fleet.Sees:
		return "viewers"
	case may&fleet.HowFar == fleet.Owns:
		return "owner"
	case may&fleet.HowFar == fleet.Reads:
		return "readers"
	}
	panic(fmt.Sprint("the reference has no words for the right ", may))
}

// declarations are the string constants of package protocol.
type declarations struct {
	values   map[string]string // by name
	comments map[string]string // by value
}

func readProtocol(t *testing.T) declarations {
	t.Helper()
	files, err := filepath.Glob("../protocol/*.go")
	if err != nil {
		t.Fatal(err)
	}

	d := declarations{map[string]string{}, map[string]string{}}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if group, ok := decl.(*ast.GenDecl); ok && group.Tok == token.CONST {
				d.add(group)
			}
		}
	}
	return d
}

// namesAnotherPath matches a comment that describes several paths, so that "It" would not say which.
var namesAnotherPath = regexp.MustCompile(`\band\sPath[A-Z]`)

func (d declarations) add(group *ast.GenDecl) {
	// The comment of a long list says nothing about a single constant.
	const longList = 10
	var common, above, previous string
	if len(group.Specs) < longList {
		common = group.Doc.Text()
	}

	for _, spec := range group.Specs {
		spec := spec.(*ast.ValueSpec)
		if len(spec.Values) != 1 {
			continue
		}
		literal, ok := spec.Values[0].(*ast.BasicLit)
		if !ok || literal.Kind != token.STRING {
			continue
		}
		name := spec.Names[0].Name
		value, _ := strconv.Unquote(literal.Value) // the parser has accepted it

		// One comment may describe this constant and the next ones.
		if above = cmp.Or(spec.Doc.Text(), above); !regexp.MustCompile(`\b` + name + `\b`).MatchString(above) {
			above = ""
		}
		comment := strings.TrimSpace(cmp.Or(above, spec.Comment.Text(), common))
		if rest, repeats := strings.CutPrefix(comment, "likewise"); repeats {
			comment = previous + rest
		}
		previous = comment

		if rest, isSubject := strings.CutPrefix(comment, name+" "); isSubject && !namesAnotherPath.MatchString(rest) {
			comment = "It " + rest
		}
		d.values[name], d.comments[value] = value, comment
	}
}

// mentioned matches a link of a Go comment, and the bare name of a path.
var mentioned = regexp.MustCompile(`\[[A-Z][\w.]*\]|\bPath[A-Z]\w*`)

// describe returns the comment of a path in Markdown, with the values of constants and links to the examples of types.
func (d declarations) describe(path string) string {
	text := strings.ReplaceAll(d.comments[path], "\n", " ")
	return mentioned.ReplaceAllStringFunc(text, func(name string) string {
		name = strings.Trim(name, "[]")
		example := "../protocol/testdata/" + name + ".json"
		if _, err := os.Stat(example); err == nil {
			return fmt.Sprintf("[%s](../%s)", name, example)
		}
		return "`" + strings.TrimPrefix(cmp.Or(d.values[name], name), routePrefix) + "`"
	})
}
