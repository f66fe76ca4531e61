package setup

import (
	"errors"
	"fmt"
	"regexp"
	"testing"

	"pgregory.net/rapid"

	"ddocker/protocol"
)

func testRelease() *release {
	return &release{version: "v2", arch: "amd64", sum: "new", built: "2026-02", glibc: "2.34"}
}

func bare(name string) *target {
	return &target{Host: Host{Host: name}, facts: facts{
		name: name, mark: name, system: "Debian 12", address: "at-" + name, arch: "amd64", glibc: "2.36", format: "deb", systemd: true, docker: "20.10.24+dfsg1",
		program: "/usr/local/bin/ddocker", agentPort: defaultPort,
	}}
}

func member(name, cluster string) *target {
	t := bare(name)
	t.cluster, t.id, t.installed, t.running, t.enabled, t.listening = cluster, name, "old", "old", true, true
	t.nodes = []node{{ID: name, Name: name, State: "alive", Version: "v1", ClusterLevel: protocol.Level}}
	return t
}

func away(name string) *target { return &target{Host: Host{Host: name}, unseen: errors.New("away")} }

func TestNoSecondClusterIsFoundedAndNoForeignOneTouched(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all []*target
		allBare := true
		for i, kind := range rapid.SliceOfN(rapid.IntRange(0, 3), 1, 4).Draw(t, "hosts") {
			name := fmt.Sprint("h", i)
			all = append(all, []*target{bare(name), away(name), member(name, "a"), member(name, "b")}[kind])
			allBare = allBare && kind == 0
		}
		upgrading := rapid.Bool().Draw(t, "upgrading")
		sponsor, err := decide(all, testRelease(), upgrading)
		if founders := len(those(all, found)); founders > 1 || (founders == 1) != (allBare && !upgrading) {
			t.Fatalf("%d founders", founders)
		}
		for _, h := range those(all, join, start, upgrade) {
			if err != nil || sponsor != all[0] || h.cluster != "" && h.cluster != sponsor.cluster {
				t.Fatalf("%s will %s, through %s; %v", h, h.will, sponsor, err)
			}
		}
	})
}

func TestWhatANewHostLacks(t *testing.T) {
	for want, change := range map[string]func(*target){
		"^join$":                            func(*target) {},
		"out.*apt-get install docker.io":    func(h *target) { h.docker = "" },
		"https:.*apt-get install docker-ce": func(h *target) { h.docker = "19.03.8" },
		"zypper install docker$":            func(h *target) { h.docker, h.format, h.system = "", "rpm", "SLES 15" },
		"still loaded: sudo reboot$":        func(h *target) { h.hasGPUHardware, h.driverFault = true, "Driver/library version mismatch" },
		"modprobe nvidia$":                  func(h *target) { h.hasGPUHardware, h.driverFault = true, "it couldn't communicate with" },
		"No devices were found.*NVRM$":      func(h *target) { h.hasGPUHardware, h.driverFault = true, "No devices were found" },
		"driver.*https:.*cuda/repos":        func(h *target) { h.hasGPUHardware, h.system = true, "Rocky Linux 9" },
		"https:.*dnf install docker-ce":     func(h *target) { h.docker, h.format = "", "rpm" },
		"out.*does not run systemd":         func(h *target) { h.systemd = false },
		"out.*port 7722 is in use":          func(h *target) { h.listening = true },
		"out.*glibc 2.34, and it has 2.4":   func(h *target) { h.glibc = "2.4" },
		"out.*arm64.*--packages":            func(h *target) { h.arch = "arm64" },
		"out.*calls itself a":               func(h *target) { h.name = "a" },
		"the same machine as a":             func(h *target) { h.name, h.mark = "a", "a" },
		"^join.*non-free.*nvidia-driver":    func(h *target) { h.hasGPUHardware = true },
		"^join.*nvidia-container-toolkit":   func(h *target) { h.gpus = "TITAN Xp" },
	} {
		h := bare("b")
		change(h)
		decide([]*target{member("a", "c"), h}, testRelease(), false)
		if got := h.will + h.gpusLack(); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestWhatAnUpgradeDoesWithAMember(t *testing.T) {
	for want, change := range map[string]func(*target){
		"^upgrade from v1 to v2":         func(h *target) { h.installed = "new" },
		"^stay a member$":                func(h *target) { h.installed, h.running = "new", "new" },
		"newer than this one":            func(h *target) { h.built = "2026-03" },
		"not started by ddocker.service": func(h *target) { h.running = "" },
		"its unit starts /opt/wrapper":   func(h *target) { h.program = "/opt/wrapper" },
		"^start its agent, with v2":      func(h *target) { h.running, h.listening, h.nodes = "", false, nil },
	} {
		h := member("a", "c")
		change(h)
		if decide([]*target{h}, testRelease(), true); !regexp.MustCompile(want).MatchString(h.will) {
			t.Errorf("got %q, want %q", h.will, want)
		}
	}
}

func TestNamesThatAreNoNamesReachNoSSH(t *testing.T) {
	for _, h := range []Host{
		{"-oProxyCommand=x", ""}, {"[-v]", ""}, {"a b", ""}, {"a\nb", ""}, {"$(x)", ""}, {"me@a", ""}, {"::1%`x`", ""},
		{"a:22", ""}, {"a:x", ""}, {"ssh://a", ""}, {"a", "-F"}, {"a", "x;y"},
	} {
		if _, err := targets([]Host{h}); err == nil {
			t.Errorf("%q is accepted", h)
		}
	}
	all, err := targets([]Host{{"gpu_1.lab", "a.b@lab"}, {"fd00::1", ""}, {"[fd00::2]:7733", ""}, {"gpu_1.lab", ""}})
	if err != nil || len(all) != 3 {
		t.Errorf("got %v, %v", all, err)
	}
}

func TestAHostThatIsListedTwiceKeepsItsUser(t *testing.T) {
	if all, err := targets([]Host{{"a", ""}, {"a ", " boss"}}); err != nil || len(all) != 1 || all[0].login() != "boss@a" {
		t.Errorf("got %v, %v", all, err)
	}
}

func TestFactsAreText(t *testing.T) {
	f, err := parseFacts("system=A\x1b[2J\ngpus=NVIDIA A100,TITAN Xp,NVIDIA A100\narch=aarch64")
	if got := f.system + "|" + f.models() + "|" + f.arch; err != nil || got != "A [2J|2× A100, 1× TITAN Xp|arm64" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := parseFacts("certificate=AAAA"); err == nil {
		t.Error("a host with a damaged certificate counts as bare")
	}
}
