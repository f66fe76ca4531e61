package packages

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// gitPatience bounds a question to git, on this machine.
const gitPatience = 10 * time.Second

var (
	link = regexp.MustCompile(`[a-z+]+://[^\s"';]*[^\s"';\]]`)
	// gitLink matches a repository that is not in the image, and the name that follows it.
	gitLink  = regexp.MustCompile(`^(?:git\+)?((?:https?|git)://[^/]+/[^@#]*)(?:@([^#]+))?`)
	commitID = regexp.MustCompile(`^[\da-f]{7,64}$`)
	namesGit = regexp.MustCompile(`(?m)- (.*::)?git($|[ =<>])`)
	// withExtras matches a package's name and its extras.
	withExtras = regexp.MustCompile(`([\w.-]+) *(\[[\w., -]*\])`)
	// listedCommit matches the start of a line of "git ls-remote".
	listedCommit = regexp.MustCompile(`(?m)^[\da-f]{40,64}\b`)
)

// Branch is a name in a repository that may pass to another commit, so also a tag.
type Branch struct {
	URL  string // may have placeholders and a password
	Name string // empty for the default branch

	// IsNeeded is false if only the installation shows whether a package comes from it.
	IsNeeded bool
}

// listNeeds returns pip's lines, the projects' dependencies, and those of the extras that any of these choose.
func (s *Spec) listNeeds() (needs []string) {
	pending, extras := strings.Split(s.Files[requirementsFile], "\n"), map[[2]string][]string{}
	for _, p := range s.Projects {
		pending = append(pending, withExtras.FindAllString(p.mayNeed, -1)...)
		if p.Table == nil {
			continue
		}

		pending = slices.Concat(pending, p.Table.Dependencies, []string{p.Table.Name + "[" + strings.Join(p.Extras, ",") + "]"})
		for extra, lines := range p.Table.Extras {
			extras[[2]string{normalize(p.Table.Name), normalize(extra)}] = lines
		}
	}

	for ; len(pending) > 0; pending = pending[1:] {
		needs = append(needs, pending[0])
		if found := withExtras.FindStringSubmatch(pending[0]); found != nil {
			for _, extra := range splitExtras(found[2]) {
				key := [2]string{normalize(found[1]), normalize(extra)}
				pending = append(pending, extras[key]...)
				delete(extras, key)
			}
		}
	}
	return needs
}

// listLinks returns the URLs from which packages may come, sorted.
func (s *Spec) listLinks() []string {
	texts := append(s.listNeeds(), s.Files[constraintsFile])
	for _, p := range s.Projects {
		texts = append(texts, p.mayNeed)
	}
	return slices.Compact(slices.Sorted(slices.Values(link.FindAllString(strings.Join(texts, "\n"), -1))))
}

// listSureLinks returns those URLs that no marker and no backend can rule out.
func (s *Spec) listSureLinks() []string {
	needs := slices.DeleteFunc(s.listNeeds(), func(line string) bool { return strings.Contains(line, ";") })
	return link.FindAllString(strings.Join(needs, "\n"), -1)
}

// ListBranches returns the branches from which packages may come. A lock of uv has commits.
func (s *Spec) ListBranches() (branches []Branch) {
	if s.Installer == UV {
		return nil
	}

	sure := s.listSureLinks()
	for _, text := range s.listLinks() {
		if found := gitLink.FindStringSubmatch(text); found != nil && strings.HasPrefix(text, "git") && !commitID.MatchString(found[2]) {
			branches = append(branches, Branch{URL: found[1], Name: found[2], IsNeeded: slices.Contains(sure, text)})
		}
	}
	return branches
}

// InstallsGit reports whether the file brings git itself, so that the image needs none.
func (s *Spec) InstallsGit() bool { return namesGit.MatchString(s.Files["environment.yml"]) }

// Fill returns the branch with the values of its placeholders.
func (b Branch) Fill(lookUp func(name string) string) Branch {
	fill := func(text string) string { return lookUp(text[2 : len(text)-1]) }
	b.URL, b.Name = placeholder.ReplaceAllStringFunc(b.URL, fill), placeholder.ReplaceAllStringFunc(b.Name, fill)
	return b
}

// String leaves out the password.
func (b Branch) String() string {
	scheme, rest, _ := strings.Cut(b.URL, "://")
	return scheme + "://" + rest[strings.LastIndex(rest, "@")+1:] + "@" + cmp.Or(b.Name, "HEAD")
}

// Command returns what lists the branch's commit for [ReadCommits].
func (b Branch) Command() []string {
	if b.Name == "" || b.Name == "HEAD" {
		return []string{"git", "ls-remote", b.URL, "HEAD"}
	}
	return []string{"git", "ls-remote", b.URL, "refs/heads/" + b.Name, "refs/tags/" + b.Name, "refs/" + strings.TrimPrefix(b.Name, "refs/")}
}

// ReadCommits returns the commits in the output of [Branch.Command]. For a name that the repository lacks there are none, and
// the installer then says so.
func ReadCommits(output string) string {
	return strings.Join(listedCommit.FindAllString(output, -1), " ")
}

// AskHere runs [Branch.Command] on this machine.
func (b Branch) AskHere(ctx context.Context) (output string, err error) {
	env := []string{"GIT_TERMINAL_PROMPT=0", "GIT_ASKPASS=", "GIT_ALLOW_PROTOCOL=http:https:git"}

	// Other users can read command lines.
	address, err := url.Parse(b.URL)
	if err != nil {
		return "", err
	}
	if user := address.User; user != nil {
		password, _ := user.Password()
		address.User = nil
		b.URL = address.String()
		env = append(env, "GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=http."+b.URL+".extraHeader",
			"GIT_CONFIG_VALUE_0=Authorization: Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	return runGit(ctx, env, append([]string{"-c", "credential.helper="}, b.Command()[1:]...)...)
}

func runGit(ctx context.Context, env []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, gitPatience)
	defer cancel()

	git := exec.CommandContext(ctx, "git", args...)
	git.Env, git.WaitDelay = append(os.Environ(), env...), time.Second
	output, err := git.Output()
	return string(output), err
}
