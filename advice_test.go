//go:build linux && cgo

package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli"
	"ddocker/cli/command"
)

// operand stands for what a message fills in.
const operand = "operand"

var (
	formatVerb = regexp.MustCompile(`%[-+#.\d\[\]]*[a-z]`)
	// quoted matches a command in a sentence, and bare a text that is a command or ends with one.
	quoted = regexp.MustCompile(`"(?:sudo )?ddocker ([^"|<>&;\\]+)`)
	bare   = regexp.MustCompile(`(?:^|: )(?:sudo )?ddocker ([^"|<>&;,()\n]+)$`)
	// prose matches the texts that begin with the program's name, and are no commands.
	prose = regexp.MustCompile(`^(forwards|uses|gossip key|cluster) `)
	// placeholder matches what the reader fills in.
	placeholder = regexp.MustCompile(`\b[A-Z]{2,}\b`)
)

func wholeCommandLine() *cobra.Command {
	root := cli.NewRoot(&command.App{Env: hostEnv()})
	root.InitDefaultHelpCmd()
	return root
}

// parseAdvice returns an error if the command line would refuse the words after "ddocker". Advice without any argument only
// names its command, so it may lack those that the command needs.
func parseAdvice(root *cobra.Command, line string) error {
	line = placeholder.ReplaceAllString(strings.ReplaceAll(line, "[OPTIONS]", ""), operand)
	cmd, args, err := root.Find(strings.Fields(line))
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	flags := cmd.Flags()
	err = flags.ParseAll(args, func(*pflag.Flag, string) error { return nil })
	if _, lacksValue := errors.AsType[*pflag.ValueRequiredError](err); err != nil && !lacksValue {
		return err
	}
	if len(args) == 0 || flags.NArg() == 0 {
		return nil
	}
	if cmd.HasSubCommands() && strings.HasPrefix(flags.Arg(0), operand) { // the message chooses the command
		return nil
	}
	if cmd.HasSubCommands() && !strings.Contains(cmd.Use, "NAME") { // some groups also take a name
		return fmt.Errorf("unknown command %q", flags.Arg(0))
	}
	return cmd.ValidateArgs(flags.Args())
}

// spell returns the text of a string or a sum of strings.
func spell(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BinaryExpr:
		return spell(e.X) + spell(e.Y)
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // a number has none
		return formatVerb.ReplaceAllString(text, operand)
	}
	return operand
}

// listTexts returns the strings in a Go file.
func listTexts(path string) (texts []string, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	inSum := map[ast.Expr]bool{}
	for node := range ast.Preorder(file) {
		switch e := node.(type) {
		case *ast.BinaryExpr:
			if e.Op != token.ADD {
				continue
			}
			inSum[e.X], inSum[e.Y] = true, true
		case *ast.BasicLit:
		default:
			continue
		}
		if e := node.(ast.Expr); !inSum[e] {
			texts = append(texts, spell(e))
		}
	}
	return texts, nil
}

// readMessages returns the program's texts and the lines of the recorded views, by file.
func readMessages(t *testing.T) map[string][]string {
	all := map[string][]string{}
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.IsDir() && (path == "bin" || path == ".git"):
			return filepath.SkipDir
		case filepath.Dir(path) == "test/views/testdata":
			var text []byte
			text, err = os.ReadFile(path)
			all[path] = regexp.MustCompile(`(  \[.*\])?\n`).Split(string(text), -1)
		case strings.HasPrefix(path, "test/"), strings.HasSuffix(path, "_test.go"):
		case strings.HasSuffix(path, ".go"):
			all[path], err = listTexts(path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestTheCommandLineAcceptsEveryPieceOfAdvice(t *testing.T) {
	root, seen := wholeCommandLine(), 0
	for path, texts := range readMessages(t) {
		for _, text := range texts {
			for _, match := range append(quoted.FindAllStringSubmatch(text, -1), bare.FindAllStringSubmatch(text, -1)...) {
				if prose.MatchString(match[1]) {
					continue
				}
				seen++
				if err := parseAdvice(root, match[1]); err != nil {
					t.Errorf(`%s advises "ddocker %s": %v`, path, match[1], err)
				}
			}
		}
	}
	if seen < 500 {
		t.Errorf("only %d commands were found", seen)
	}
}

func TestWrongAdviceIsFound(t *testing.T) {
	root := wholeCommandLine()
	for _, line := range []string{"revive web", "volume revive pages", "start --from-copy web", "rename web", "volume backup a b c"} {
		if parseAdvice(root, line) == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}
