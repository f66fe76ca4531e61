package house

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// goPackage is one package of this module, as go list describes it.
type goPackage struct {
	ImportPath                                   string
	Dir                                          string
	GoFiles, CgoFiles, TestGoFiles, XTestGoFiles []string
	Imports, TestImports, XTestImports           []string // Imports are those of the program's own files
}

// path is the package's path in the module; "" is the root.
func (p goPackage) path() string {
	return strings.TrimPrefix(strings.TrimPrefix(p.ImportPath, module), "/")
}

const (
	module = "ddocker"
	// root is the repository's root, seen from this package.
	root = "../.."
)

// rule forbids packages to import others. Patterns are paths that cover what lies
// below them; "std" is the standard library, "ddocker/..." every package of this module.
type rule struct {
	packages []string // the packages to which the rule applies
	except   []string // those of them that are exempt
	never    []string // what they may not import
	but      []string // what of that they may
	why      string
}

// importRules are the imports that must never be. docs/dev/developing.md explains them.
var importRules = []rule{
	{
		packages: []string{"sched", "consensus/ledger"},
		never:    []string{"net", "os", "log", "sync", "math/rand", "crypto/rand", "syscall", "runtime", "context"}, but: []string{"net/netip"},
		why: "every replica must come to the same answer: no I/O, no locks, no chance",
	},
	{
		packages: []string{"sched"},
		never:    []string{"net"},
		why:      "the arithmetic of placement knows no addresses",
	},
	{
		packages: []string{"sched"},
		never:    []string{"..."}, but: []string{"std"},
		why: "the arithmetic of placement needs nothing but the standard library",
	},
	{
		packages: []string{"protocol/filestream"},
		never:    []string{"..."}, but: []string{"std", "github.com/zeebo/xxh3"},
		why: "every client has this package, and only its hash is too slow in the standard library",
	},
	{
		packages: []string{"protocol/textfile"},
		never:    []string{"..."}, but: []string{"std", "golang.org/x/text"},
		why: "every client has this package, and it only turns bytes into text",
	},
	{
		packages: []string{"protocol"}, except: []string{"protocol/filestream", "protocol/textfile"},
		never: []string{"..."}, but: []string{"std", "ddocker/protocol/bytesize"},
		why: "what agent and clients agree on must bring nothing of the agent into a client",
	},
	{
		packages: []string{"cli"},
		never:    []string{"ddocker/..."}, but: []string{"ddocker/cli", "ddocker/protocol"},
		why: "whatever the command line can do, any client of the API can do: it speaks HTTP alone",
	},
	{
		packages: []string{"settings"},
		never:    []string{"net", "os", "log", "github.com/docker"}, but: []string{"net/netip"},
		why: "settings are text and values: they are read in the ledger's neighbourhood",
	},
	{
		packages: []string{"node"}, except: []string{"node/nodetest"},
		never: []string{"net/http", "ddocker/api", "ddocker/cli"},
		why:   "what a node does knows nothing of how it is asked for",
	},
	{
		packages: []string{"api"}, except: []string{"api/apitest"},
		never: []string{"ddocker/node"},
		why:   "api and node meet in package agent, through interfaces that api declares",
	},
	{
		packages: []string{"..."}, except: []string{"consensus", "test/bench"},
		never: []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb", "go.etcd.io/bbolt"},
		why:   "raft is consensus' business alone",
	},
	{
		packages: []string{"..."}, except: []string{"gossip"},
		never: []string{"github.com/hashicorp/memberlist"},
		why:   "memberlist is gossip's business alone",
	},
	{
		packages: []string{"..."}, except: []string{"machine/gpu"},
		never: []string{"github.com/NVIDIA"},
		why:   "one NVML call too many ends the process: it stays in gpu's child",
	},
	{
		packages: []string{"..."}, except: []string{"machine/engine", "api", "cli", "test"},
		never: []string{"github.com/docker/docker", "github.com/docker/cli", "github.com/moby/moby"},
		why:   "Docker's types change with Docker: only engine, api and cli follow them",
	},
	{
		packages: []string{"..."}, except: testPackages,
		never: []string{"testing", "ddocker/test", "ddocker/cli/clitest", "ddocker/api/apitest", "ddocker/node/nodetest", "ddocker/machine/image/imagetest", "ddocker/machine/engine/enginetest", "ddocker/machine/files/filestest"},
		why:   "packages for tests are not part of the program",
	},
}

// topLevel lists the directories at the top, from the highest to the lowest. No import runs upward.
var topLevel = []string{
	"", "cli", "agent", "doctor", "api", "node", "network", "machine", "trust",
	"consensus", "gossip", "sched", "settings", "protocol", "internal",
}

// height returns the place of a package's top directory in topLevel, or -1.
func height(path string) int {
	top, _, _ := strings.Cut(path, "/")
	return slices.Index(topLevel, top)
}

// testPackages are there for tests alone. They may import everything.
var testPackages = []string{"test", "cli/clitest", "api/apitest", "node/nodetest", "machine/image/imagetest", "machine/engine/enginetest", "machine/files/filestest"}

// layers orders the packages: an import goes down only. A package below another one that is
// not listed here counts as that one.
var layers = map[string]int{
	"":                      20,
	"agent":                 19,
	"agent/membership":      16,
	"agent/handback":        16,
	"agent/checkup":         16,
	"agent/link":            15,
	"api":                   18,
	"api/cluster":           17,
	"api/drain":             15,
	"api/notices":           17,
	"api/follow":            15,
	"api/moves":             14,
	"api/volumes":           14,
	"api/datasets":          14,
	"api/outputs":           14,
	"api/why":               16,
	"api/containers":        13,
	"api/snapshots":         12,
	"api/images":            12,
	"api/gpus":              11,
	"api/metrics":           11,
	"api/objects":           11,
	"api/streams":           11,
	"api/fleet":             10,
	"api/local":             9,
	"api/admission":         8,
	"api/plans":             8,
	"api/status":            8,
	"api/request":           7,
	"api/wire":              6,
	"api/options":           2,
	"node":                  11,
	"node/runner":           10,
	"node/backups":          9,
	"node/volumes":          9,
	"node/create":           9,
	"node/objects":          8,
	"node/ports":            8,
	"node/gpus":             7,
	"node/queue":            8,
	"node/networks":         7,
	"node/datasets":         7,
	"node/replicator":       7,
	"node/images":           7,
	"doctor":                9,
	"node/host":             6,
	"machine/dataset":       5,
	"machine/image/store":   4,
	"machine/files":         4,
	"machine/files/tree":    1,
	"machine/usage":         4,
	"machine/accounts":      4,
	"api/notices/webhook":   10,
	"api/notices/notice":    9,
	"consensus":             4,
	"machine/image":         3,
	"network/relay":         3,
	"network/isolation":     3,
	"network/mesh":          3,
	"network/mesh/names":    3,
	"consensus/ledger":      3,
	"machine/engine/inside": 2,
	"machine/freezer":       2,
	"machine/disk":          2,
	"network/firewall":      2,
	"trust/audit":           3,
	"machine/engine":        3,
	"gossip":                3,
	"machine/gpu":           3,
	"trust/identity":        3,
	"sched":                 1,
	"settings":              2,
	"internal/crash":        1,
	"internal/keyed":        1,
	"internal/clock":        1,
	"internal/socket":       1,
	"internal/systemd":      1,
	"internal/durable":      1,
	"protocol":              1,
	"cli":                   2,

	"machine/engine/archive":        5,
	"machine/engine/archive/layers": 2,
	"machine/engine/archive/logs":   1,
}

// importViolations checks one package against every rule and the layers.
func importViolations(p goPackage, rules []rule, layers map[string]int) []string {
	var found []string
	for _, r := range rules {
		if !covers(r.packages, p.path()) || covers(r.except, p.path()) {
			continue
		}
		for _, path := range p.Imports {
			if covers(r.never, path) && !covers(r.but, path) {
				found = append(found, fmt.Sprintf("%s imports %s: %s", p.ImportPath, path, r.why))
			}
		}
	}
	return append(found, layerViolations(p, layers)...)
}

// layerViolations returns the imports that do not go down. Packages for tests are exempt.
func layerViolations(p goPackage, layers map[string]int) []string {
	if covers(testPackages, p.path()) {
		return nil
	}
	pkg, from := layerOf(p.path(), layers)
	if from == 0 || height(p.path()) < 0 {
		return []string{p.ImportPath + " is in no layer: a new package needs a noun of its own, two importers and a place in layers"}
	}
	var found []string
	for _, path := range p.Imports {
		if path != module && !strings.HasPrefix(path, module+"/") {
			continue
		}
		other, to := layerOf(strings.TrimPrefix(strings.TrimPrefix(path, module), "/"), layers)
		if height(other) < height(pkg) {
			found = append(found, fmt.Sprintf("%s imports %s, which is higher in topLevel", p.ImportPath, path))
		}
		if other != pkg && to >= from {
			found = append(found, fmt.Sprintf("%s (layer %d) imports %s (layer %d): an import goes down only", p.ImportPath, from, path, to))
		}
	}
	return found
}

// layerOf finds the package that a path is in, and its layer; 0 when it is in none.
func layerOf(path string, layers map[string]int) (pkg string, layer int) {
	for at := path; at != ""; {
		if layer, ok := layers[at]; ok {
			return at, layer
		}
		i := strings.LastIndexByte(at, '/')
		if i < 0 {
			return path, 0
		}
		at = at[:i]
	}
	return "", layers[""]
}

func covers(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		switch p {
		case "...":
			return true
		case "std":
			first, _, _ := strings.Cut(path, "/")
			return first != module && !strings.Contains(first, ".")
		case "ddocker/...":
			return path == module || strings.HasPrefix(path, module+"/")
		}
		return path == p || strings.HasPrefix(path, p+"/")
	})
}

// listPackages lists this module's packages.
func listPackages(t *testing.T) []goPackage {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Dir,GoFiles,CgoFiles,TestGoFiles,XTestGoFiles,Imports,TestImports,XTestImports", root+"/...").Output()
	if err != nil {
		t.Fatal("go list: ", err)
	}
	var all []goPackage
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

func TestHouseImportsGoDownAndNeverAcross(t *testing.T) {
	all := listPackages(t)
	if len(all) < 10 {
		t.Fatalf("go list knows only %d packages", len(all))
	}
	for _, p := range all {
		for _, violation := range importViolations(p, importRules, layers) {
			t.Error(violation)
		}
	}
}

// Each rule catches what it is there for, and lets its neighbour pass.
func TestHouseRulesCanFail(t *testing.T) {
	for _, c := range []struct {
		pkg, imports string
		breaks       bool
	}{
		{"sched", "slices", false},
		{"sched", "net/netip", true},
		{"sched", "math/rand/v2", true},
		{"sched", "github.com/docker/go-units", true},
		{"sched", "ddocker/settings", true},
		{"consensus/ledger", "ddocker/sched", false},
		{"consensus/ledger", "sync/atomic", true},
		{"consensus/ledger", "log/slog", true},
		{"consensus/ledger", "os", true},
		{"cli", "net/http", false},
		{"cli", "github.com/docker/docker/client", false},
		{"cli", "ddocker/settings", true},
		{"cli", "ddocker", true},
		{"cli/top", "ddocker/protocol", false},
		{"cli", "ddocker/api/wire", true},
		{"cli/command/job", "ddocker/sched", true},
		{"cli/command/job", "ddocker/cli/clitest", true},
		{"protocol", "time", false},
		{"protocol", "github.com/docker/docker/api/types", true},
		{"gossip", "ddocker/consensus", true},
		{"machine/usage", "ddocker/consensus/ledger", false},
		{"trust/identity", "ddocker/machine/gpu", true},
		{"machine/engine", "github.com/docker/docker/client", false},
		{"machine/gpu", "github.com/docker/docker/api/types", true},
		{"machine/gpu", "github.com/NVIDIA/go-nvml/pkg/nvml", false},
		{"node", "github.com/NVIDIA/go-nvml/pkg/nvml", true},
		{"node", "net/http", true},
		{"node", "ddocker/machine/engine", false},
		{"node", "ddocker/api", true},
		{"api", "ddocker/node", true},
		{"api", "ddocker/api/options", false},
		{"api/options", "ddocker/node", true},
		{"consensus", "github.com/hashicorp/raft-boltdb/v2", false},
		{"consensus", "github.com/hashicorp/raft", false},
		{"node", "github.com/hashicorp/raft", true},
		{"consensus", "github.com/hashicorp/memberlist", true},
		{"", "ddocker/api", false},
		{"api", "ddocker", true},
		{"gossip", "ddocker/test/vnet", true},
		{"machine/files", "ddocker/network/firewall", true},
		{"cellar", "fmt", true},
		{"test/lab", "testing", false},
	} {
		path := module
		if c.pkg != "" {
			path += "/" + c.pkg
		}
		p := goPackage{ImportPath: path, Imports: []string{c.imports}}
		if got := importViolations(p, importRules, layers); (len(got) > 0) != c.breaks {
			t.Errorf("%q importing %s: got %q", c.pkg, c.imports, got)
		}
	}
}
