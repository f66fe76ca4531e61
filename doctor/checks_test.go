package doctor

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/engine/survey"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/protocol/advice"
	"ddocker/sched"
)

// expect compares complaints with a pattern that has a line "HOST CHECK: PROBLEM $ COMMAND" for each. In
// it, * stands for any text.
func expect(t *testing.T, name string, all []complaint, want string) {
	t.Helper()
	var lines []string
	for _, c := range all {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s: %s $ %s", c.Host, c.Check, c.Problem, c.Command)))
		if c.Command+c.Advice == "" {
			t.Errorf("%s: %q has no remedy", name, c.Problem)
		}
	}
	if got := strings.Join(lines, "\n"); !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), `\*`, ".*") + "$").MatchString(got) {
		t.Errorf("%s:\n%s\nwant:\n%s", name, got, want)
	}
}

func nfs(path, source string) []Mount {
	return []Mount{{Mount: ledger.Mount{Path: path, Source: source}, Type: "nfs4"}}
}

func TestOneHost(t *testing.T) {
	now := time.Now()
	device := gpu.State{Known: true, GPUs: []gpu.GPU{{UUID: "GPU-a", Index: "0", Bus: "00000000:3B:00.0"}}}
	nb := survey.Container{Name: "nb", Owner: "bob", Placed: true, Size: 10, Memory: 1 << 30}
	runc := func(version, driver string) Facts {
		return Facts{GPUs: device, Unlinked: []string{"195:0"}, Engine: survey.Info{Runc: version, CgroupDriver: driver}}
	}
	closed := func(g gpu.GPU) Facts { return Facts{GPUs: gpu.State{Known: true, GPUs: []gpu.GPU{g}}} }
	leaked := func(openers ...Opener) Facts {
		return Facts{GPUs: device, Leaks: []Leak{{GPU: gpu.GPU{Index: "0", Memory: 12288 << 20, Used: 11409 << 20}, Openers: openers}}}
	}
	worker := Opener{gpu.Process{PID: 7, Command: "python", User: "root", Container: "c"}, "nb", "bob"}
	late, good := Path{Timed: true, Ahead: -2 * time.Minute}, Path{Timed: true, Ahead: time.Second}
	for name, c := range map[string]struct {
		Facts
		want string
	}{
		"nothing":                {},
		"a driver without cards": {Facts{GPUs: gpu.State{Reason: "start NVML: Driver Not Loaded", Fault: gpu.FaultNotLoaded}}, ""},
		"cards without a driver": {Facts{GPUs: gpu.State{Reason: gpu.NoLibrary, Fault: gpu.FaultNoLibrary}, Bus: []BusGPU{{}}}, "driver: * is missing $"},
		"drained":                {Facts{GPUs: gpu.State{Reason: gpu.LeftAlone, Fault: gpu.FaultLeftAlone}, Bus: []BusGPU{{}}}, ""},
		"only the cause":         {Facts{GPUs: gpu.State{Known: true, GPUs: []gpu.GPU{{Unavailable: gpu.Upgraded, Fault: gpu.FaultUpgraded}}}, Toolkit: sched.ParseUnavailability("withheld: no driver")}, "driver: * $ reboot"},
		"bus":                    {Facts{GPUs: device, Bus: []BusGPU{{"0000:3b:00.0", "nvidia", false}, {"0000:01:00.0", "nouveau", true}, {"0000:5e:00.0", "nvidia", true}}}, "cards: the GPU at 0000:5e:00.0 * $ reboot"},
		"no module for CUDA":     {closed(gpu.GPU{Unavailable: gpu.NoUVM, Fault: gpu.FaultNoUVM}), "driver: * nvidia-uvm is not loaded $ modprobe nvidia-uvm"},
		"no fabric":              {closed(gpu.GPU{Index: "3", Unavailable: gpu.NoFabric, Fault: gpu.FaultNoFabric}), "cards: GPU 3 * fabric is not ready $ systemctl enable --now nvidia-fabricmanager"},
		"leak":                   {leaked(worker), "cards: GPU 0 is busy: 11409 of its 12288 MiB * python (pid 7, root) in container nb (bob) $ ps -f -p 7"},
		"leak without a process": {leaked(), "cards: GPU 0 is busy: * no other process that has the GPU open $"},
		"CDI without root":       {Facts{GPUs: device, WithoutRoot: true, CDI: "permission denied", Describe: "mend it"}, "toolkit: an agent without root * GPUs $"},
		"card gone":              {Facts{GPUs: device, Registered: []sched.GPU{{UUID: "MIG-x", Of: "GPU-a"}, {UUID: "GPU-b"}}}, "cards: GPU-b * is lost: *"},
		"toolkit":                {Facts{GPUs: device, Toolkit: sched.ParseUnavailability("withheld: no driver"), NoToolkit: true, Engine: survey.Info{System: "Rocky Linux 9"}}, "toolkit: * $ dnf install *"},
		"card without CDI":       {Facts{GPUs: device, Toolkit: sched.ParseUnavailability("withheld: unresolvable CDI devices"), Describe: "mend it"}, "toolkit: its GPUs are * $ mend it"},
		"WSL":                    {Facts{GPUs: device, Unsupported: "WSL", Toolkit: sched.ParseUnavailability("withheld: x")}, "toolkit: GPUs are not supported on WSL* $"},
		"CDI":                    {Facts{GPUs: device, CDI: "no such file", Describe: "mend it"}, "toolkit: CDI * $ mend it"},
		"runc that needs links":  {runc("1.1.5+ds1", "systemd"), "runc: * lacks 195:0 $ nvidia-ctk *"},
		"runc without systemd":   {runc("1.1.5", "cgroupfs"), ""},
		"new runc":               {runc("1.1.15", "systemd"), ""},
		"old runc":               {runc("1.0.0~rc93", "cgroupfs"), "runc: *"},
		"an outsider's access":   {Facts{Denied: []survey.Container{{Name: "x"}}}, "card-access: x * $ docker restart x"},
		"outdated rules":         {Facts{Outdated: []survey.Container{nb}}, "card-access: nb (bob) has device rules * $"},
		"a large disk":           {Facts{Disks: []Disk{{Space: disk.Space{Total: 20e12, Free: 1e12}}}}, ""},
		"a closed host": {
			Facts{Disks: []Disk{{Engine: true, Space: disk.Space{Total: 100, Free: 40}, ToFree: disk.Mark{Bytes: 35}, Owners: []protocol.DiskRow{{Images: 30}, {Owner: "bob", Backups: 20}}}}},
			"disk: * takes no new work until 35B are freed; by owner: no owner 30B, bob 20B; images use 30B: *; backups use 20B: bob 20B $",
		},
		"other programs' files": {
			Facts{Disks: []Disk{{Engine: true, Space: disk.Space{Total: 100}, Content: survey.Content{IsComplete: true}, Owners: []protocol.DiskRow{{Volumes: 7}}}}},
			"disk: *; other files use 93B $",
		},
		"a stopped container": {full([]survey.Container{nb}), "disk: * 95% full*; stopped containers use 10B: nb (bob) 10B $"},
		"logs and volumes": {
			full([]survey.Container{nb, {Name: "job", Owner: "eve", Running: true, Size: 2000, Logs: 9000}, {Name: "out", Logs: 500}}, survey.Volume{Name: "data", Owner: "bob", Size: 3000}),
			"disk: *; logs use 9.5kB: job (eve) 9kB, out 500B; volumes use 3kB: data (bob) 3kB; running containers use 2kB: job (eve) 2kB $",
		},
		"inodes":               {Facts{Disks: []Disk{{Space: disk.Space{TotalFiles: 1000, FreeFiles: 1}, ToFree: disk.Mark{Files: 14}}}}, "inodes: * until 14 files are removed $"},
		"kill":                 {Facts{Kills: []Kill{{Container: nb, At: now}}}, "memory: nb (bob) * $ ddocker update --memory 2048m * && ddocker start nb"},
		"kill with --rm":       {Facts{Kills: []Kill{{nb, now, true, true}}}, "memory: * was removed because of --rm $"},
		"kill and removal":     {Facts{Kills: []Kill{{nb, now, true, false}}}, "memory: * and was removed $"},
		"old kills":            {Facts{Kills: []Kill{{nb, now.Add(-25 * time.Hour), false, false}, {nb, now.Add(-2 * time.Hour), true, true}}}, ""},
		"this clock":           {Facts{Paths: []Path{late, late, {}, {}}}, "clock: * 2m0s behind * $ timedatectl set-ntp true"},
		"another's clock":      {Facts{Paths: []Path{late, good}}, ""},
		"not mounted":          {Facts{Fstab: nfs("/a b", "nas:/x")}, "mounts: * $ mount '/a b'"},
		"escapes in a name":    {Facts{Fstab: nfs("/a\x1b[2J\n", "nas:/x")}, "mounts: /a [2J  (nas:/x) * $"},
		"group":                {Facts{Groups: map[string][]string{"docker": {"root", "bob"}}}, "docker-group: * $ gpasswd -d bob docker"},
		"unread":               {Facts{Unread: map[string]string{"user-ids": "no answer"}}, "user-ids: could not check *"},
		"certificate just due": {Facts{CertificateEnd: now.Add(24 * time.Hour / 5), CertificateLife: 24 * time.Hour}, ""},
		"a failing webhook":    {Facts{Webhooks: []string{"", "it answers 404"}}, "notify: webhook 2 of *: it answers 404 $"},
		"many":                 {Facts{Denied: make([]survey.Container, 25)}, strings.Repeat("*\n", 20) + "card-access: 5 more *"},
	} {
		c.Now = now
		expect(t, name, JudgeHost(&c.Facts), c.want)
	}
}

func TestTheFaultOfADrainedGPUIsOnlyANote(t *testing.T) {
	f := &Facts{Name: "h1", DrainedGPUs: []ledger.DrainedGPU{{UUID: "GPU-a", Index: "0", By: "ann", Reason: "fan"}}}
	f.GPUs = gpu.State{Known: true, GPUs: []gpu.GPU{
		{UUID: "GPU-a", Index: "0", Unavailable: "Xid 48", Fault: gpu.FaultNeedsReboot},
		{UUID: "GPU-b", Index: "1", Unavailable: "Xid 48", Fault: gpu.FaultNeedsReboot},
	}}

	complaints, notes := SplitNotes(JudgeHost(f))
	if len(complaints) != 1 || !strings.HasPrefix(complaints[0].Problem, "GPU 1 ") || len(notes) != 2 || notes[1].Problem != "GPU 0 is drained by ann (fan)" {
		t.Errorf("the complaints are %+v, and the notes %+v", complaints, notes)
	}
}

func TestTheAdviceForAnUnavailableGPUOpensIt(t *testing.T) {
	const reset = `; or drain the host, run "nvidia-smi --gpu-reset -i 1" and activate the host`
	for want, g := range map[string]gpu.GPU{
		"":    {Fault: gpu.FaultNeedsReboot},
		reset: {Fault: gpu.FaultNeedsReset},
		reset + `; the agent cannot detect that reset, so afterwards run "rm '/a b/GPU-a.json'"`: {Fault: gpu.FaultNeedsReset, Record: "/a b/GPU-a.json"},
	} {
		g.Index, g.Unavailable = "1:0", "Xid 48"
		found := JudgeHost(&Facts{GPUs: gpu.State{Known: true, GPUs: []gpu.GPU{g}}})
		if len(found) != 1 || found[0].Command != "reboot" || found[0].Advice != endsContainers+want {
			t.Errorf("%s: %+v", g.Fault, found)
		}
	}
}

func TestARemedyForTheSpecificationSaysWhatToDoIfItDoesNotHelp(t *testing.T) {
	device := gpu.State{Known: true, GPUs: []gpu.GPU{{UUID: "GPU-a"}}}
	for _, f := range []Facts{{CDI: "the hook fails"}, {Toolkit: sched.ParseUnavailability("withheld: the hook fails")}} {
		f.GPUs, f.Describe = device, "mend it"
		if found := JudgeHost(&f); len(found) != 1 || !strings.Contains(found[0].Advice, "nvidia-container-toolkit") {
			t.Errorf("%+v", found)
		}
	}
}

func TestNoRemedyDoesNeedlessHarm(t *testing.T) {
	device := gpu.State{Known: true, GPUs: []gpu.GPU{{UUID: "GPU-a", Bus: "00000000:3B:00.0"}}}
	fstab, noDriver := nfs("/a", "nas:/a"), gpu.State{Reason: gpu.NoLibrary, Fault: gpu.FaultNoLibrary}
	broken := func(why string) Traits { return Traits{Mounts: []Mount{{Mount: fstab[0].Mount, Fault: why}}} }
	for name, c := range map[string]struct {
		Facts
		want string
	}{
		"member":                {Facts{AgentDown: "down"}, "agent: * $ systemctl restart ddocker"},
		"laptop":                {Facts{AgentDown: "down", NonMember: "in no cluster"}, "agent: down; in no cluster $"},
		"silent engine":         {Facts{EngineSilent: true}, "engine: * $ timeout 60 docker * || systemctl restart docker"},
		"slow mount":            {Facts{Fstab: fstab, Traits: broken("no answer in time")}, "mounts: * $"},
		"stale mount":           {Facts{Fstab: fstab, Traits: broken("Stale file handle")}, "mounts: * $ umount -cl /a && mount /a"},
		"stale, not in fstab":   {Facts{Traits: broken("Stale file handle")}, "mounts: * $"},
		"slow driver":           {Facts{GPUs: gpu.State{Reason: "GPU driver is slow: nvmlInit"}, Bus: []BusGPU{{}}}, "driver: * $"},
		"one bad reading":       {Facts{GPUs: gpu.State{Known: true, Reason: "GPU 0: its model cannot be read"}}, "cards: * $"},
		"lost card":             {Facts{GPUs: gpu.State{Known: true, Reason: "card 0: GPU is lost", Fault: gpu.FaultNeedsReset}}, "cards: * $ reboot"},
		"slow trial":            {Facts{GPUs: device, Toolkit: sched.ParseUnavailability("unknown: context deadline exceeded")}, "toolkit: * $"},
		"slow toolkit":          {Facts{GPUs: device, Toolkit: sched.ParseUnavailability("withheld: nvidia-container-cli: driver rpc error: timed out")}, "toolkit: * $"},
		"kill without a limit":  {Facts{Kills: []Kill{{Container: survey.Container{Name: "nb", Running: true}}}}, "memory: a process of nb * $"},
		"screen of a CPU host":  {Facts{GPUs: noDriver, Bus: []BusGPU{{"a", "nouveau", true}}}, ""},
		"A100 with nouveau":     {Facts{GPUs: noDriver, Bus: []BusGPU{{"a", "nouveau", false}}}, "driver: * $"},
		"nouveau took over":     {Facts{GPUs: noDriver, Bus: []BusGPU{{"a", "nouveau", true}}, Registered: []sched.GPU{{}}}, "driver: * $"},
		"old card for a screen": {Facts{GPUs: device, Bus: []BusGPU{{"a", "", true}}}, ""},
		"old computing card":    {Facts{GPUs: device, Bus: []BusGPU{{"a", "", false}}}, "cards: * is not bound to the NVIDIA driver $"},
	} {
		expect(t, name, JudgeHost(&c.Facts), c.want)
	}
}

// healthy returns a cluster of h0 to h3. Path i of a host leads to host i.
func healthy() *Cluster {
	c := &Cluster{Leader: true}
	for i := range 4 {
		name, r := fmt.Sprint("h", i), &Report{Uptime: time.Hour, Age: time.Minute}
		r.Traits = Traits{Users: map[string]int{"bob": 1000}, Mounts: nfs("/home", "nas:/home"), Interface: "eth0", MTU: 1500}
		for j := range 4 {
			r.Paths = append(r.Paths, Path{To: fmt.Sprint("h", j), TCP: true, UDP: true, Timed: true})
		}
		c.Hosts = append(c.Hosts, &Host{ID: name, Name: name, Version: "v1.9.0", Address: netip.MustParseAddrPort("10.0.0.1:7722"), Alive: true, Voter: i < 3, Report: r})
	}
	c.Self = c.Hosts[0]
	return c
}

func TestHostsCompared(t *testing.T) {
	toLast := func(h []*Host, p Path) {
		p.To = "h3"
		h[0].Paths[3], h[1].Paths[3], h[2].Paths[3] = p, p, p
	}
	for name, c := range map[string]struct {
		change func(h []*Host)
		want   string
	}{
		"healthy":          {func([]*Host) {}, ""},
		"UDP":              {func(h []*Host) { toLast(h, Path{TCP: true}); h[3].Paths[0].UDP, h[3].Firewall = false, "ufw" }, "h3 port: * from h0, h1, h2 $ ufw allow 7722/udp"},
		"TCP":              {func(h []*Host) { h[1].Paths[2].TCP, h[2].Firewall = false, "firewalld" }, "h2 port: * from h1 $ firewall-cmd *"},
		"down, not closed": {func(h []*Host) { toLast(h, Path{}); h[3].Report, h[3].Silence = nil, "x" }, "h3 agent: * $ systemctl is-enabled ddocker && systemctl restart ddocker"},
		"cut off":          {func(h []*Host) { h[1].Silence, h[2].Silence, h[3].Silence = "x", "x", "x" }, "h1 agent: * $\nh2 agent: * $\nh3 agent: * $"},
		"restarted since":  {func(h []*Host) { toLast(h, Path{}); h[3].Uptime = time.Second }, ""},
		"jumbo frames":     {func(h []*Host) { toLast(h, Path{TCP: true, UDP: true, Stalls: true}); h[3].MTU = 9000 }, "h3 mtu: small * $ ip link set eth0 mtu 1500"},
		"user":             {func(h []*Host) { h[0].Users["bob"] = 7 }, "h0 user-ids: * $ usermod -u 1000 bob"},
		"number taken":     {func(h []*Host) { h[0].Users = map[string]int{"bob": 7, "alice": 1000} }, "h0 user-ids: * $"},
		"nothing shared":   {func(h []*Host) { h[0].Users["bob"], h[0].Mounts = 7, nil }, ""},
		"empty":            {func(h []*Host) { h[1].Mounts, h[1].Empty = nil, []string{"/home"} }, "h1 mounts: * $ mount -t nfs4 --source nas:/home /home"},
		"restricted": {func(h []*Host) {
			h[1].Mounts, h[1].Empty, h[2].Mounts[0].Options = nil, []string{"/home"}, []string{"ro", "nosuid"}
		}, "* $ mount -t nfs4 -o ro,nosuid --source *"},
		"restricted here": {func(h []*Host) { h[0].Mounts[0].Source, h[0].Mounts[0].Options = "old:/home", []string{"ro"} }, "* $ umount /home && mount -t nfs4 -o ro --source nas:*"},
		"server down":     {func(h []*Host) { h[0].Mounts[0].Source, h[2].Mounts[0].Fault = "old:/home", "no answer" }, "h0 mounts: * $"},
		"other server":    {func(h []*Host) { h[0].Mounts[0].Source = "old:/home" }, "h0 mounts: /home is old:/home here*"},
		"other name":      {func(h []*Host) { h[0].Mounts[0].Address, h[3].Mounts[0].Source = "10.1.1.1:/home", "10.1.1.1:/home" }, ""},
		"one is newer":    {func(h []*Host) { h[2].Version = "v1.10.0" }, "h0 versions: *\nh1 versions: *\nh3 versions: *"},
		"two zones":       {func(h []*Host) { h[0].Zone, h[1].Zone, h[2].Zone, h[3].Zone = "a", "a", "b", "b" }, ""},
		"three zones":     {func(h []*Host) { h[0].Zone, h[1].Zone, h[3].Zone, h[1].Vote = "a", "a", "c", ledger.Always }, "h0 zones: * $ ddocker raft demote --auto -y h1"},
	} {
		cluster := healthy()
		c.change(cluster.Hosts)
		expect(t, name, JudgeCluster(cluster).Complaints, c.want)
	}
}

func TestNamesStayTextInAShell(t *testing.T) {
	words := []string{"it's", "$(echo x)", "a b;", "", "~", "*", `LAB\bob`}
	out, err := exec.Command("sh", "-c", "printf '%s|' "+advice.Shell(words...)).Output()
	if want := strings.Join(words, "|") + "|"; err != nil || string(out) != want {
		t.Errorf("got %q, %v; want %q", out, err, want)
	}
}

func TestTheManualHasEveryCheck(t *testing.T) {
	page, err := os.ReadFile("../docs/admin/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| subject | checks |")
	table, _, _ = strings.Cut(table, "\n\n")

	for _, name := range Names() {
		if !strings.Contains(table, "`"+name+"`") {
			t.Errorf("the table of checks lacks %s", name)
		}
	}
}

// full returns the facts of a host whose engine has a full disk.
func full(containers []survey.Container, volumes ...survey.Volume) Facts {
	return Facts{Disks: []Disk{{Engine: true, Space: disk.Space{Total: 100, Free: 5}, Content: survey.Content{Containers: containers, Volumes: volumes}}}}
}

func TestASmallRootDiskBesideLargeVolumesIsANote(t *testing.T) {
	empty := func(path string, total int64) Disk {
		return Disk{Path: path, Engine: true, Space: disk.Space{Total: total, Free: total}}
	}
	for _, c := range []struct {
		second Disk
		want   bool
	}{
		{empty("/docker/volumes", 4e12), true},
		{empty("/docker/volumes", 60e9), false},
		{empty("/containerd", 4e12), false},
	} {
		complaints, notes := SplitNotes(diskFaults(&Facts{Disks: []Disk{empty("/docker", 50e9), c.second}}))
		if len(complaints) > 0 || (len(notes) == 1) != c.want {
			t.Errorf("%+v: complaints %v, notes %v", c.second, complaints, notes)
		}
	}
}

func TestTheRemedyForLargeLogsIsALimit(t *testing.T) {
	for logs, want := range map[int64]bool{1: false, 5000: true} {
		f := full([]survey.Container{{Name: "job", Size: 5000, Logs: logs}})
		if got := fullDisks(&f)[0]; strings.Contains(got.Advice, "max-size") != want || got.Command != "" {
			t.Errorf("with %d bytes of logs: %+v", logs, got)
		}
	}
}

func TestAnUnprotectedContainerIsANote(t *testing.T) {
	cluster := healthy()
	cluster.Hosts[1].Unprotected = []Unprotected{{Name: "web", Owner: "kim", Why: "its standby host h2 does not answer"}}
	found := JudgeCluster(cluster)
	expect(t, "complaints", found.Complaints, "")
	expect(t, "notes", found.Notes, "h1 failover: web (kim) cannot fail over, because its standby host h2 does not answer $")
}

func TestAnOverusedGPUNeedsNoReset(t *testing.T) {
	got := leakFault(Leak{IsOverused: true})
	if !strings.Contains(got.Problem, "managed memory") || strings.Contains(got.Command+got.Advice, "reset") {
		t.Errorf("doctor says %+v", got)
	}
}
