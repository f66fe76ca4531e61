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

const routesIntroduction = `# Routes

Besides Docker's API, every agent serves these routes. The command ` + "`ddocker`" + ` needs nothing else, so your own client can do all that it
does. On a host, ask the agent's socket:

    curl --unix-socket /run/ddocker/ddocker.sock http://localhost/ddocker/nodes

The caller is the account that has connected. Answers are JSON unless a row says otherwise, and each type links to an example with
all its fields. A refusal has Docker's form, ` + "`{\"message\": …}`" + `. Routes and fields are only added, so ignore those that you do not know.
[The API](../dev/api.md) explains rights, plans and parameters, and ` + "`go doc -all ddocker/protocol`" + ` each field.

In a path, ` + "`{}`" + ` stands for a name or an ID. Administrators may use every route. For users, a route may still leave out or refuse
what belongs to others. For a method with \*, ` + "`/ddocker/plan`" + ` tells beforehand what it would remove or give away.

This page is generated: ` + "`" + updateRoutes + "`" + `.

| path | methods, and for whom | notes |
|---|---|---|
`

const updateRoutes = "go test ./api -run TestRouteReference -update"

func TestRouteReferenceIsUpToDate(t *testing.T) {
	const page = "../docs/reference/routes.md"
	want := describeRoutes(apitest.Idle(t).Table, readProtocol(t))
	if *update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	if got, err := os.ReadFile(page); string(got) != want {
		t.Errorf("%s is out of date (%v): run %s", page, err, updateRoutes)
	}
}

func describeRoutes(table []fleet.Route, declared declarations) string {
	byPath := map[string][]fleet.Route{}
	for _, row := range table {
		if strings.HasPrefix(row.Path, "/ddocker/") {
			byPath[row.Path] = append(byPath[row.Path], row)
		}
	}

	page := routesIntroduction
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		page += fmt.Sprintf("| `%s` | %s | %s |\n", path, describeMethods(byPath[path]), declared.describe(path))
	}
	return page
}

// describeMethods returns a text such as "GET: all users; POST, DELETE: administrators".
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
		return "all users"
	case may == fleet.Admins:
		return "administrators"
	case may&fleet.HowFar == fleet.Sees:
		return "users who see it"
	case may&fleet.HowFar == fleet.Owns:
		return "its owner"
	case may&fleet.HowFar == fleet.Reads:
		return "its owner, or all users if it is shared"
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

		if rest, isSubject := strings.CutPrefix(comment, name+" "); isSubject && !strings.HasPrefix(rest, "and ") {
			comment = "It " + rest
		}
		d.values[name], d.comments[value] = value, comment
	}
}

// mentioned matches a link of a Go comment, and the bare name of a path.
var mentioned = regexp.MustCompile(`\[[A-Z][\w.]*\]|\bPath[A-Z]\w*`)

// describe returns the comment of a path in Markdown, with the values of constants and links to the examples of types.
func (d declarations) describe(path string) string {
	text := strings.NewReplacer("\n", " ", "|", `\|`).Replace(d.comments[path])
	return mentioned.ReplaceAllStringFunc(text, func(name string) string {
		name = strings.Trim(name, "[]")
		example := "../protocol/testdata/" + name + ".json"
		if _, err := os.Stat(example); err == nil {
			return fmt.Sprintf("[%s](../%s)", name, example)
		}
		return "`" + cmp.Or(d.values[name], name) + "`"
	})
}
