package house

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// innerWords matches phrases of the code's own vocabulary, for which users have other words: queue, preempt, quota, idle,
// reserved, GPU, recreate, multi-host network.
var innerWords = regexp.MustCompile(`(?i)\b(` + strings.Join([]string{
	`in line($|[^\w ]| [a-z])`, `(leaves?|left|out of|joins?) the line\b`, `(its|their|your) turn\b`,
	`(no|has|have|for|needs|is) room\b`, `(makes?|made|making) way\b`, `beyond (\S+ )?share\b`, `over (its|their) time($|[^ ]| [^l])`,
	`(asleep|sleeps|sleepers?|slept)\b`, `kept for\b`, `cards?\b`, `anew\b`, `mend(s|ed)?\b`, `spreads\b`, `gangs?\b`,
}, "|") + `)`)

// releasedWords has, by file, the texts that scripts or other releases read, and that therefore stay.
var releasedWords = map[string][]string{
	"api/containers/list.go":  {"made way"},                     // in Status and NOTE
	"api/cluster/now_host.go": {"In line", "Its turn has come"}, // in Status
	"cli/queuetext/words.go":  {"makes way", "make way"},        // in JSON
}

// releasedNames matches the names of columns and of templates' fields, which help texts explain.
var releasedNames = regexp.MustCompile(`\bASLEEP\b|\.[A-Z]\w+`)

// hasInnerWords reports whether a text is for people, and has an inner word. A single word is a key or a value.
func hasInnerWords(text string) bool {
	return strings.Contains(text, " ") && innerWords.MatchString(releasedNames.ReplaceAllString(text, "X"))
}

// listGoTexts returns the string literals of a file, except the values for JSON in calls of queuetext.Words.Choose.
func listGoTexts(file *ast.File) (texts []string) {
	var forScripts ast.Node
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Choose" && len(n.Args) == 2 {
				forScripts = n.Args[1]
			}
		case *ast.BasicLit:
			if text, err := strconv.Unquote(n.Value); err == nil && n != forScripts {
				texts = append(texts, text)
			}
		}
		return n != forScripts
	})
	return texts
}

var (
	scriptToken = regexp.MustCompile("//.*|'((?:[^'\\\\\n]|\\\\.)*)'|\"([^\"\n]*)\"|`([^`]*)`")
	scriptValue = regexp.MustCompile(`\$\{[^}]*\}?`)
)

// listScriptTexts returns the strings of a script, also those inside the expressions of its templates.
func listScriptTexts(script string) (texts []string) {
	for _, match := range scriptToken.FindAllStringSubmatch(script, -1) {
		texts = append(texts, match[1]+match[2]+scriptValue.ReplaceAllString(match[3], "X"))
		for _, value := range scriptValue.FindAllString(match[3], -1) {
			texts = append(texts, listScriptTexts(value)...)
		}
	}
	return texts
}

func TestHouseTextsUseTheUsersWords(t *testing.T) {
	texts := map[string][]string{}
	for _, s := range sources(t) {
		if !s.test && !covers(testPackages, s.pkg) {
			texts[s.path] = listGoTexts(s.file)
		}
	}
	t.Chdir(root)
	scripts, _ := filepath.Glob("cli/web/page/*.js")
	if len(scripts) == 0 {
		t.Fatal("the page has no scripts")
	}
	for _, path := range scripts {
		script, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		texts[path] = listScriptTexts(string(script))
	}
	for path, list := range texts {
		for _, text := range list {
			if hasInnerWords(text) && !slices.Contains(releasedWords[path], text) {
				t.Errorf("%s: users do not say %q: %.200q", path, innerWords.FindString(text), text)
			}
		}
	}
}

func TestHouseWordsRuleCanFail(t *testing.T) {
	for script, want := range map[string]bool{
		`'It is 2nd in line.'`:                  true,
		`"nb is beyond its share"`:              true,
		"`${name} makes way`":                   true,
		"`${idle ? 'is asleep' : 'is in use'}`": true,
		"`GPU ${card.Index} is free`":           false,
		`'an error in line 3'`:                  false,
		`reason === 'asleep' // it makes way`:   false,
	} {
		if got := slices.ContainsFunc(listScriptTexts(script), hasInnerWords); got != want {
			t.Errorf("%s: got %t", script, got)
		}
	}
}
