// Package docs checks the Markdown pages of this repository: their links, the index of
// pages, how pages begin, that guides show output, the examples of info.json, and the pages that the program's texts refer to.
package docs

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"ddocker/settings"
	"ddocker/test/manual"
)

const index = "docs/README.md"

var (
	link     = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	codeSpan = regexp.MustCompile("`[^`]*`")
	// mention is how texts of the program refer to a page.
	mention = regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)
)

// page is one Markdown file.
type page struct {
	opening  string          // the text before the second heading
	prose    string          // without fenced blocks and code spans
	headings map[string]bool // by the anchors under which links find them
	blocks   []block
}

// block is a fenced block.
type block struct {
	line     int // of its text, counted from 1
	language string
	text     string
}

func parse(text string) *page {
	p := &page{headings: map[string]bool{}}
	p.opening, _, _ = strings.Cut(text, "\n## ")
	fenced := false
	for i, line := range strings.Split(text, "\n") {
		language, fence := strings.CutPrefix(line, "```")
		switch {
		case fence && !fenced:
			p.blocks = append(p.blocks, block{line: i + 2, language: language})
		case fenced && !fence:
			p.blocks[len(p.blocks)-1].text += line + "\n"
		case !fence:
			if marks, title, ok := strings.Cut(line, " "); ok && marks != "" && strings.Trim(marks, "#") == "" {
				p.headings[p.anchor(title)] = true
			}
			p.prose += codeSpan.ReplaceAllString(line, "") + "\n"
		}
		fenced = fenced != fence
	}
	return p
}

// anchor returns the name that GitHub gives to a heading: "Settings: info.json" is
// "settings-infojson", and a second one of the same name ends with "-1".
func (p *page) anchor(title string) string {
	name := strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case unicode.IsLetter(r), unicode.IsDigit(r), r == '-', r == '_':
			return unicode.ToLower(r)
		}
		return -1
	}, title)
	unique := name
	for n := 1; p.headings[unique]; n++ {
		unique = name + "-" + strconv.Itoa(n)
	}
	return unique
}

// repository is what the pages and links are checked against.
type repository struct {
	files fs.FS
	pages map[string]*page  // by path
	texts map[string]string // of the program and its units, by path
}

func open(t *testing.T) *repository {
	t.Helper()
	r := &repository{files: os.DirFS("../.."), pages: map[string]*page{}, texts: map[string]string{}}
	err := fs.WalkDir(r.files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if slices.Contains([]string{".git", "bin", "testdata"}, d.Name()) {
				return fs.SkipDir
			}
			return nil
		}
		isPage := path.Ext(name) == ".md"
		isText := strings.HasPrefix(name, "packaging/") ||
			path.Ext(name) == ".go" && !strings.HasSuffix(name, "_test.go") && !strings.HasPrefix(name, "test/")
		if !isPage && !isText {
			return nil
		}
		text, err := fs.ReadFile(r.files, name)
		if isPage {
			r.pages[name] = parse(string(text))
		} else {
			r.texts[name] = string(text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// exists reports whether there is a file or directory and, if a heading follows after #, the
// heading.
func (r *repository) exists(target string) bool {
	name, heading, _ := strings.Cut(target, "#")
	if _, err := fs.Stat(r.files, name); err != nil {
		return false
	}
	return heading == "" || r.pages[name] != nil && r.pages[name].headings[heading]
}

func TestLinksLeadSomewhere(t *testing.T) {
	r := open(t)
	for name, p := range r.pages {
		for _, found := range link.FindAllStringSubmatch(p.prose, -1) {
			target := found[1]
			switch {
			case strings.Contains(target, ":"): // another site
				continue
			case target[0] == '#':
				target = name + target
			default:
				target = path.Join(path.Dir(name), target)
			}
			if !r.exists(target) {
				t.Errorf("%s links to %s, which does not exist", name, found[1])
			}
		}
	}
}

func TestTheIndexListsEveryPage(t *testing.T) {
	r := open(t)
	listed := map[string]bool{index: true}
	for _, found := range link.FindAllStringSubmatch(r.pages[index].prose, -1) {
		listed[path.Join("docs", found[1])] = true
	}
	for name := range r.pages {
		if strings.HasPrefix(name, "docs/") && !listed[name] {
			t.Errorf("%s does not list %s", index, name)
		}
	}
}

// readManual returns the pages for users and administrators.
func readManual(t *testing.T) map[string]*page {
	t.Helper()
	pages := open(t).pages
	maps.DeleteFunc(pages, func(name string, _ *page) bool {
		return !slices.Contains([]string{"docs/use", "docs/admin", "docs/reference"}, path.Dir(name))
	})
	if len(pages) == 0 {
		t.Fatal("the manual has no pages")
	}
	return pages
}

func TestPagesForUsersBeginWithAnExample(t *testing.T) {
	// The tutorial is one long example.
	exempt := []string{"docs/admin/tutorial.md"}
	taskAndExample := regexp.MustCompile("^# .+\n\n(\\S.*\n){1,3}\n(    |```)")
	for name, p := range readManual(t) {
		if !slices.Contains(exempt, name) && !taskAndExample.MatchString(p.opening) {
			t.Errorf("%s does not begin with its task, in three lines at most, and an example", name)
		}
		if p.headings["how-it-works"] {
			t.Errorf(`%s has "How it works", which belongs on a page for developers`, name)
		}
	}
}

func TestEveryGuideShowsOutputThatATestCompares(t *testing.T) {
	// This one has machines of its own. Every other page needs a script for test/manual.
	players := map[string]string{"docs/use/first-day.md": "test/firstday/firstday_test.go"}

	r := open(t)
	for name := range readManual(t) {
		if path.Dir(name) == "docs/reference" {
			continue
		}

		page, err := manual.Read("../../" + name)
		if err != nil {
			t.Error(err)
			continue
		}
		if !slices.ContainsFunc(page.Steps, func(s *manual.Step) bool { return s.Output != "" }) {
			t.Errorf("%s shows no command with its output", name)
		}

		script := "test/manual/testdata/" + strings.TrimSuffix(strings.TrimPrefix(name, "docs/"), ".md") + ".sh"
		if player := cmp.Or(players[name], script); !r.exists(player) {
			t.Errorf(`no test types %s: write %s, as "go doc ./test/manual" describes`, name, player)
		}
	}
}

// So there is one way to start, and the tests that type the quick start type the README too.
func TestTheREADMEShowsOnlyWhatTheQuickStartDoes(t *testing.T) {
	r := open(t)
	var typed []string
	for _, b := range r.pages["docs/admin/tutorial.md"].blocks {
		typed = slices.AppendSeq(typed, strings.Lines(b.text))
	}

	for _, b := range r.pages["README.md"].blocks {
		for line := range strings.Lines(b.text) {
			if !slices.Contains(typed, line) {
				t.Errorf("the quick start lacks the README's line %q", line)
			}
		}
	}
}

// Released values, such as the event make-way, stand in code spans, which do not count.
func TestPagesForUsersHaveTheUsualWords(t *testing.T) {
	inner := regexp.MustCompile(`\b(in line|ma[kd](e|es|ing) way|anew|asleep|sleeps|cards?|mend|spreads|no room|ledger|holder|keeper|placement)\b`)
	for name, p := range readManual(t) {
		if words := inner.FindAllString(p.prose, -1); words != nil {
			t.Errorf("%s says %q: use the words that users know, such as GPU, queue, idle, preempt and host", name, words)
		}
	}
}

func TestPagesNamedByTheProgramExist(t *testing.T) {
	r := open(t)
	for name, text := range r.texts {
		for _, target := range mention.FindAllString(text, -1) {
			if !r.exists(target) {
				t.Errorf("%s refers to %s, which does not exist", name, target)
			}
		}
	}
}

// Every block that is marked as JSON is an info.json.
func TestExamplesOfInfoJSONAreValid(t *testing.T) {
	examples := 0
	for name, p := range open(t).pages {
		for _, b := range p.blocks {
			if b.language != "json" {
				continue
			}
			examples++
			file, err := settings.Parse("info.json", []byte(b.text))
			if err != nil {
				t.Errorf("%s, block at line %d: %v", name, b.line, err)
			} else if len(file.Warnings) > 0 {
				t.Errorf("%s, block at line %d: %q", name, b.line, file.Warnings)
			}
		}
	}
	if examples == 0 {
		t.Error("no page has an example of info.json")
	}
}

func TestHeadingsGetTheAnchorsOfGitHub(t *testing.T) {
	p := parse("# Settings: info.json\n```\n# a comment\n```\n## `make` it, now\n## Steps\n### Steps\n#no heading\n")
	want := map[string]bool{"settings-infojson": true, "make-it-now": true, "steps": true, "steps-1": true}
	for name := range want {
		if !p.headings[name] {
			t.Errorf("%s is missing in %v", name, p.headings)
		}
	}
	if len(p.headings) != len(want) {
		t.Errorf("got %v, want %v", p.headings, want)
	}
}
