package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tailscale/hujson"
)

// settingsPage has the settings that the manual recommends, in its first block of JSON.
const settingsPage = "docs/admin/lab-settings.md"

// Site is a cluster that is set up as the manual recommends: containers run as their owner, and
// get the owner's home and the datasets.
//
//	l := lab.StartForTest(t, 2)
//	l.Cluster(t)
//	site := l.Recommended(t, lab.Extras{Mounts: []string{tools}})
//	alice := site.NewUser(t, l.Host(1), "alice")
//	alice.Want(t, "ddocker run --rm busybox sh -c 'id -u; touch ~/made'; ls made", "^6701\nmade\n$")
//
// The accounts last as long as the lab, so it must be a lab of one test. They are in an
// /etc/passwd that only the hosts and the users' scripts see.
type Site struct {
	// Homes and Datasets are what the page calls /home and /nfs/datasets. All hosts share them.
	Homes, Datasets string

	lab   *Lab
	users int
}

// Extras is what a test adds to the recommended settings.
type Extras struct {
	Mounts []string // directories that all containers get read-only, at the same path
	Allow  []string // words of "allow", besides those of the page or the default
}

// Recommended gives the lab's running cluster the settings of docs/admin/lab-settings.md.
func (l *Lab) Recommended(t testing.TB, extras Extras) *Site {
	t.Helper()
	s := &Site{Homes: filepath.Join(l.Dir, "home"), Datasets: filepath.Join(l.Dir, "datasets"), lab: l}
	if err := errors.Join(os.Mkdir(s.Homes, 0o755), os.Mkdir(s.Datasets, 0o755)); err != nil {
		t.Fatal(err)
	}

	s.Apply(t, extras)
	return s
}

// Apply applies the page's settings again, with other extras.
func (s *Site) Apply(t testing.TB, extras Extras) {
	t.Helper()
	text, err := s.adaptSettings(extras)
	if err != nil {
		t.Fatalf("%s: %v", settingsPage, err)
	}

	file := filepath.Join(s.lab.Dir, "recommended.json")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
	s.lab.Host(1).DDocker(t, "config", "apply", "--yes", file)
}

// NewUser adds an ordinary user, who asks the agent of host h. Users get the UIDs 6701, 6702 …,
// which no image lists. The laptop's scripts run with that UID, in the home that all hosts share,
// so they can read only those of the test's files that everybody can read.
func (s *Site) NewUser(t testing.TB, h *Host, name string) *Laptop {
	t.Helper()
	s.users++
	uid := fmt.Sprint(6700 + s.users)
	s.lab.must(t, "account", name, uid)

	// The account and the copy of the program are where lab.sh has put them.
	const become = `mount -n --bind "$0" /etc/passwd; exec "$@"`
	user := &Laptop{Home: filepath.Join(s.Homes, name), UID: uid, become: []string{
		"unshare", "--mount", "sh", "-ec", become, filepath.Join(s.lab.Dir, "passwd"),
		"setpriv", "--reuid", uid, "--regid", uid, "--clear-groups", "env", "USER=" + name, "LOGNAME=" + name,
	}}
	h.logIn(t, user, name, filepath.Join(s.lab.Dir, "bin"))
	return user
}

// change is an operation of a JSON patch, as in RFC 6902.
type change struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value,omitempty"`
}

// adaptSettings returns the page's settings with the extras, and with no other changes than a lab needs.
func (s *Site) adaptSettings(extras Extras) ([]byte, error) {
	block, err := readSettingsBlock()
	if err != nil {
		return nil, err
	}
	block = strings.NewReplacer("/home/", s.Homes+"/", "/nfs/datasets", s.Datasets).Replace(block)

	file, err := hujson.Parse([]byte(block))
	if err != nil {
		return nil, err
	}
	file.Standardize()
	page := struct {
		Type  map[string][3]any
		Allow []string
	}{Allow: []string{"build"}}
	if err := json.Unmarshal(file.Pack(), &page); err != nil {
		return nil, err
	}

	// The hosts have joined already, and they share the few cores of one machine.
	changes := []change{
		{Op: "remove", Path: "/master"},
		{Op: "remove", Path: "/workers"},
		{"replace", "/buffer", map[string]int{"cpu": 0, "mem": 0}},
	}
	for name, sizes := range page.Type {
		changes = append(changes, change{"replace", "/type/" + name, []any{1, 1, sizes[2]}})
	}

	for _, dir := range extras.Mounts {
		changes = append(changes, change{"add", "/additional_options/-", fmt.Sprintf("-v %[1]s:%[1]s:ro", dir)})
	}
	if len(extras.Allow) > 0 {
		changes = append(changes, change{"add", "/allow", append(page.Allow, extras.Allow...)})
	}

	patch, err := json.Marshal(changes)
	if err == nil {
		err = file.Patch(patch)
	}
	return file.Pack(), err
}

func readSettingsBlock() (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	page, err := os.ReadFile(filepath.Join(root, settingsPage))
	if err != nil {
		return "", err
	}

	_, rest, _ := strings.Cut(string(page), "```json\n")
	block, _, found := strings.Cut(rest, "```")
	if !found {
		return "", errors.New("the page has no block of JSON")
	}
	return block, nil
}
