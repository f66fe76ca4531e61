package setup

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ddocker/protocol"
)

const defaultPort = "7722"

// Host is a machine of info.json.
type Host struct {
	Host string // what ssh knows it by; may end with the port of its agent
	User string // empty: ssh chooses
}

func (h Host) machine() string { return withoutPort(h.Host) }

func (h Host) port() string {
	_, port, _ := net.SplitHostPort(h.Host)
	return cmp.Or(port, defaultPort)
}

func (h Host) login() string { return strings.TrimPrefix(h.User+"@"+h.machine(), "@") }

func withoutPort(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return strings.Trim(address, "[]")
}

// check refuses names that ssh could take for options, or a ProxyCommand for code.
func (h Host) check() error {
	ip, err := netip.ParseAddr(h.machine())
	if (err != nil || ip.Zone() != "") && !regexp.MustCompile(`^\w[\w.-]*$`).MatchString(h.machine()) {
		return fmt.Errorf("host %q is not a name or an address: the user goes into \"user\", and options of ssh into ~/.ssh/config", h.Host)
	}
	if port, err := strconv.ParseUint(h.port(), 10, 16); err != nil || port == 0 || port == 22 {
		return fmt.Errorf("host %q: a port here is that of the agent, such as %s; the port of ssh goes into ~/.ssh/config", h.Host, defaultPort)
	}
	if !regexp.MustCompile(`^(\w[\w.@-]*)?$`).MatchString(h.User) {
		return fmt.Errorf("user %q of host %s is not a plain name: leave it out, and set User in ~/.ssh/config", h.User, h.Host)
	}
	return nil
}

// facts is what the step "look" has found on a host.
type facts struct {
	system, arch, glibc     string
	format                  string // of the system's packages: deb, rpm or empty
	systemd, dockerd        bool
	docker                  string // version of the engine, if it answers
	hasGPUHardware, toolkit bool   // NVIDIA's GPUs are on the bus; its toolkit is installed
	gpus                    string // the models that the driver names, with commas
	driverFault             string // what nvidia-smi says, if it is there and fails
	inventory               inventory

	snap      bool   // the engine is that of Docker's snap
	snapNames string // how the snap names GPUs
	units     unitFacts
	exposed   []string // running containers that lose their GPUs when systemd reloads

	mark                     string // the same under all names and addresses of one machine
	account                  string // with which ssh has logged in
	name, address, agentPort string
	advertise                string // the address, if the agent would not choose it by itself
	listening                bool   // something has the agent's port
	firewall                 string

	program, data, version string
	built                  string // time of the program's commit, if it is known
	packaged               string // deb or rpm, if the program belongs to a package
	installed, running     string // SHA-256 of the program on disk, and of the one that systemd runs
	clients                clientFacts
	enabled                bool
	handsBack              bool   // its program can hand containers back to plain docker
	joins                  string // DDOCKER_JOIN
	cluster, id            string // empty unless it is a member
	parted                 bool   // it was a member
	nodes                  []node // empty unless its agent answers
}

// node is a line of "ddocker nodes".
type node struct {
	ID, Name, Address, State, Role, Version, Reason string
	ClusterLevel                                    int
}

// isInUpgradedCluster reports whether agents of this release serve the node's cluster.
func (n node) isInUpgradedCluster() bool { return n.ClusterLevel >= protocol.Level }

func parseFacts(text string) (facts, error) {
	m := map[string]string{}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(line, "=")
		m[key] = strings.TrimSpace(plain(value))
	}
	f := facts{
		system: m["system"], arch: strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64").Replace(m["arch"]),
		glibc: m["glibc"], format: m["format"], systemd: m["systemd"] != "", dockerd: m["dockerd"] != "", docker: m["docker"],
		hasGPUHardware: m["cards"] != "", toolkit: m["toolkit"] != "", gpus: m["gpus"], driverFault: m["driver"], mark: m["mark"],
		account: m["account"], name: m["name"], address: withoutPort(m["address"]), agentPort: m["port"], advertise: m["advertise"],
		listening: m["listening"] != "", firewall: m["firewall"],
		program: m["program"], data: m["data"], version: m["version"], built: m["built"], packaged: m["package"],
		installed: m["installed"], running: m["running"], enabled: m["enabled"] != "", joins: m["join"],
		parted: m["parted"] != "", clients: clientFacts{m["clients-version"], m["clients-sum"], m["clients-package"]},
		snap: m["snap"] != "", snapNames: m["snap-names"], exposed: findExposed(m),
		inventory: parseInventory(m["inventory"]), handsBack: m["hands-back"] != "",
		units: unitFacts{
			held: m["held"] != "", stale: m["stale"] != "", sum: m["units"], socketActive: m["socket"] != "", managerReloads: m["manager-reloads"] != "",
		},
	}
	if m["certificate"] == "" {
		return f, nil
	}
	der, _ := base64.StdEncoding.DecodeString(m["certificate"]) // a part of it is no certificate either
	cert, err := x509.ParseCertificate(der)
	if err != nil || len(cert.URIs) != 1 {
		return f, fmt.Errorf("%s/tls/cert.pem is not the certificate of a host: see \"journalctl -u ddocker\" there", f.data)
	}
	// The note of a departure may be that of an earlier membership.
	if id := path.Base(cert.URIs[0].Path); !strings.Contains(m["parted"], strconv.Quote(id)) {
		f.cluster, f.id, f.parted, f.nodes = cert.URIs[0].Host, id, false, parseNodes(m["nodes"])
	}
	return f, nil
}

func parseNodes(text string) (nodes []node) {
	for d := json.NewDecoder(strings.NewReader(text)); ; {
		var n node
		if d.Decode(&n) != nil {
			return nodes
		}
		nodes = append(nodes, n)
	}
}

// models counts the GPUs: "2× TITAN Xp, 1× A100".
func (f facts) models() string {
	if f.gpus == "" {
		return ""
	}
	all := strings.Split(strings.ReplaceAll(f.gpus, "NVIDIA ", ""), ",")
	count := map[string]int{}
	all = slices.DeleteFunc(all, func(model string) bool { count[model]++; return count[model] > 1 })
	for i, model := range all {
		all[i] = fmt.Sprintf("%d× %s", count[model], model)
	}
	return strings.Join(all, ", ")
}
