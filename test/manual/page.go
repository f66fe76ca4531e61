package manual

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// Page is a Markdown file with console blocks.
type Page struct {
	Path  string
	Text  string
	Steps []*Step
}

// Step is a command of a page, with the output that the page shows.
type Step struct {
	User, Machine, Command, Output string

	line       int // of the prompt, counted from 1
	start, end int // of the output in the page's text
}

var prompt = regexp.MustCompile(`^(?:(\w+)@(\w+)[#$]|\$) (.+\n)`)

// Read reads a page, which must have a command.
func Read(path string) (*Page, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	p := &Page{Path: path, Text: string(text)}
	for _, block := range findBlocks(p.Text, "console") {
		if err := p.addSteps(block[2], block[3]); err != nil {
			return nil, err
		}
	}
	if len(p.Steps) == 0 {
		return nil, fmt.Errorf("%s has no console block", path)
	}
	return p, nil
}

func findBlocks(page, language string) [][]int {
	return regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatchIndex(page, -1)
}

// Fenced returns the texts of a page's blocks in one language.
func Fenced(page, language string) (texts []string) {
	for _, block := range findBlocks(page, language) {
		texts = append(texts, page[block[2]:block[3]])
	}
	return texts
}

// addSteps adds the commands of the block between two positions of the text.
func (p *Page) addSteps(at, end int) error {
	var s *Step
	for line := range strings.Lines(p.Text[at:end]) {
		number := 1 + strings.Count(p.Text[:at], "\n")
		at += len(line)

		switch found := prompt.FindStringSubmatch(line); {
		case found != nil:
			s = &Step{User: cmp.Or(found[1], "alice"), Machine: cmp.Or(found[2], "gpu1"), Command: found[3], line: number, start: at}
			p.Steps = append(p.Steps, s)
		case s == nil:
			return fmt.Errorf("%s:%d: the block does not begin with a prompt", p.Path, number)
		case strings.HasSuffix(s.Command, "\\\n"):
			s.Command += line
			s.start = at
		default:
			s.Output += line
		}
		s.end = at
	}
	return nil
}

// save writes the steps' outputs into the file, unless they are there already.
func (p *Page) save() error {
	text := p.Text
	for _, s := range slices.Backward(p.Steps) {
		text = text[:s.start] + s.Output + text[s.end:]
	}
	if text == p.Text {
		return nil
	}

	now, err := os.ReadFile(p.Path)
	if err != nil {
		return err
	}
	if string(now) != p.Text {
		return fmt.Errorf("%s was edited during the test, and is not updated", p.Path)
	}
	return os.WriteFile(p.Path, []byte(text), 0o644)
}
