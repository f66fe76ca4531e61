package views

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEveryConditionIsRecorded(t *testing.T) {
	t.Parallel() // so it runs after the stories, which may update their recordings

	files, err := filepath.Glob("testdata/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	var recorded []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		recorded = append(recorded, text...)
	}

	for _, code := range readConditionCodes(t) {
		if !bytes.Contains(recorded, []byte("/Conditions/"+code+"/Text = ")) {
			t.Errorf(`no view shows the condition %s: add a step to a story, and run "go test ./test/views -update"`, code)
		}
	}
}

// readConditionCodes returns the values of all constants in protocol/conditions.go.
func readConditionCodes(t *testing.T) (codes []string) {
	source, err := parser.ParseFile(token.NewFileSet(), "../../protocol/conditions.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}

	for node := range ast.Preorder(source) {
		spec, isValue := node.(*ast.ValueSpec)
		if !isValue {
			continue
		}
		for _, value := range spec.Values {
			if literal, isLiteral := value.(*ast.BasicLit); isLiteral {
				codes = append(codes, strings.Trim(literal.Value, `"`))
			}
		}
	}

	if len(codes) == 0 {
		t.Fatal("protocol/conditions.go declares no codes")
	}
	return codes
}
