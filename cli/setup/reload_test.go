package setup

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	byHook      = `"Requests":[{"Driver":"","Count":-1,"Capabilities":[["gpu"]]}]`
	strictScope = "DevicePolicy=strict DeviceAllow=char-* m DeviceAllow=/dev/char/1:3 rwm"
)

func containerFacts(name, described, scope string) []string {
	return []string{"container " + name + `={"Name":"/` + name + `",` + described + "}", "scope " + name + "=" + scope}
}

func TestAReloadHurtsContainersWhoseScopesLackTheirGPUs(t *testing.T) {
	const runtime = `"Runtime":"nvidia","Visible":"NVIDIA_VISIBLE_DEVICES=`
	for name, c := range map[string]struct {
		described, scope string
		hurt             bool
	}{
		"by the hook":             {byHook, strictScope, true},
		"by the runtime":          {runtime + `all"`, strictScope, true},
		"a rule that runc drops":  {`"Devices":[{"PathOnHost":"/dev/nvidia0"}]`, strictScope, true},
		"only the control device": {byHook, strictScope + " DeviceAllow=/dev/char/195:255 rwm", true},
		"with a rule":             {byHook, strictScope + " DeviceAllow=/dev/char/195:1 rwm", false},
		"with a rule for all":     {byHook, strictScope + " DeviceAllow=char-195 rwm", false},
		"by CDI":                  {`"Requests":[{"Driver":"cdi","DeviceIDs":["nvidia.com/gpu=0"]}]`, strictScope + " DeviceAllow=/dev/nvidia0 rw", false},
		"cgroupfs or privileged":  {byHook, "DevicePolicy=auto", false},
		"the runtime, no card":    {runtime + `void"`, strictScope, false},
		"the variable alone":      {`"Runtime":"runc","Visible":"NVIDIA_VISIBLE_DEVICES=all"`, strictScope, false},
		"another vendor":          {`"Requests":[{"Driver":"cdi","DeviceIDs":["amd.com/gpu=0"]}]`, strictScope, false},
	} {
		f, err := parseFacts(strings.Join(containerFacts("job", c.described, c.scope), "\n"))
		if err != nil || slices.Equal(f.exposed, []string{"job"}) != c.hurt {
			t.Errorf("%s: got %q, %v", name, f.exposed, err)
		}
	}
}

func TestSetupWarnsOfAReloadBeforeItAsks(t *testing.T) {
	upgrade := Options{Version: "v2", Upgrade: true}
	for name, c := range map[string]struct {
		options Options
		facts   []string
		warns   bool
	}{
		"other units":                 {upgrade, []string{"units=older"}, true},
		"an edit that is not read":    {upgrade, []string{"stale=yes"}, true},
		"an agent without its socket": {upgrade, []string{"socket="}, true},
		"the same units":              {upgrade, []string{"manager-reloads=yes"}, false},
		"a removal":                   {Options{Version: "v2", Remove: "b"}, []string{"units=older", "stale=yes"}, false},
		"a member that stays":         {Options{Version: "v2"}, []string{"units=older", "stale=yes"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, s *site) {
				s.host("a").more = c.facts // it has no containers
				s.host("b").more = slices.Concat(c.facts, containerFacts("train", byHook, strictScope), containerFacts("nb", byHook, strictScope))
				c.options.Confirm = func(_ context.Context, usual bool) (bool, error) {
					if usual && c.warns {
						t.Error("it suggests to go on")
					}
					return false, nil
				}
				said, _ := s.setup(c.options)
				if got := strings.Count(said, "WARNING"); (got == 1) != c.warns || got > 1 {
					t.Errorf("%d warnings in:\n%s", got, said)
				}
				if c.warns {
					s.wantWords(said, []string{"b: WARNING: setup has to reload systemd", "containers: nb, train."})
				}
				s.wantNoSteps()
			})
		})
	}
}

func TestSetupWaitsForThePackageManager(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.host("b").lockedUntil = time.Now().Add(8 * time.Minute)
		s.host("c").lockedUntil = time.Now().Add(time.Hour)
		s.refuses(Options{Version: "v1"}, "b: waiting up to 10 minutes for its package manager, which is in use (dpkg frontend lock",
			"c failed: its package manager is still in use after 10 minutes")
		s.wantMembers("a=v1 b=v1")
	})
}

func TestAdviceForTheSnapKeepsToTheSnap(t *testing.T) {
	const host = "systemd=yes\nformat=deb\nsystem=Ubuntu 24.04\nname=a\naddress=a\nsnap=yes\n"
	for more, want := range map[string]string{
		"":                         "sudo snap start --enable docker",
		"docker=19.03.13":          "sudo snap refresh",
		"docker=28.4.0\ngpus=A100": "device-name-strategy=uuid && sudo snap restart docker",
		"docker=29.2.0\ngpus=A100\nsnap-names=uuid":              "",
		"docker=29.2.0\ngpus=A100\nsnap-names=uuid\ntoolkit=yes": "remove the packages nvidia-container-toolkit",
	} {
		f, err := parseFacts(host + more)
		got := f.lacks() + f.gpusLack()
		if err != nil || !strings.Contains(got, want) || want == "" && got != "" || strings.Contains(got, "systemctl") || strings.Contains(got, "apt-get") {
			t.Errorf("%q: got %q, %v; want %q", more, got, err, want)
		}
	}
}
