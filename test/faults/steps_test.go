//go:build faults

package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/internal/crash"
	"ddocker/test/judge"
	"ddocker/test/lab"
)

// settled is how long incomplete things may exist: an engine may still carry out a create that it
// has accepted.
const settled = 4 * time.Minute

// rounds is a lab whose agents die at one step after another.
type rounds struct {
	*lab.Lab
	t      *testing.T
	made   []string // names of containers whose creation was acknowledged
	images []string // names of images that were acknowledged
	gone   []string // names of containers whose removal was acknowledged
	undone []errand // requests that were never acknowledged
	block  string   // the container that has the scarce port of the holder
	table  []string
}

// These hosts have fixed parts when containers and images are created.
const asked, holder, source = 1, 2, 3

// errand is a request of a client to the host asked.
type errand struct {
	way, name string
	do, again []string // arguments of docker for the first attempt, and for later ones
	look      []string // arguments of docker that check whether the request was carried out; nil if again can be repeated safely
}

// TestEveryStepOnRealEngines makes an agent kill itself at each step, starts it again, and lets
// the client repeat its request. At the end it checks that nothing is left anywhere.
func TestEveryStepOnRealEngines(t *testing.T) {
	r := &rounds{Lab: lab.StartForTest(t, 3), t: t}
	r.Host(holder).GPUs(t, "gpu model=NVIDIA TITAN Xp", "gpu model=NVIDIA TITAN Xp")
	r.Cluster(t)
	r.whole(3)
	whole := r.free()
	for i := range 3 {
		name := fmt.Sprint("work", i+1)
		r.docker(asked, "run", "-d", "--name", name, "--label", fmt.Sprint("ddocker.node=h", i+1), "busybox", "sleep", "100000")
		r.made = append(r.made, name)
	}
	beside := r.containers() // they must keep running even if their host leaves
	for _, step := range crash.Steps() {
		way, _, _ := strings.Cut(string(step), ".")
		switch way {
		case "join", "leave", "vote":
			r.member(way, step)
		case "migrate", "backup", "shelve": // see TestAMoveSurvivesEveryStep and TestABackupSurvivesEveryStep
		case "freeze": // see TestNothingStaysFrozenAfterACrash
		case "archive": // see TestAMemberIsArchivedWhateverDiesAtWhicheverStep in package agent
		case "transfer", "lend": // see TestAVolumeMovesWhateverDiesAtWhicheverStep in package agent
		default:
			r.container(way, step)
		}
	}
	for _, wrong := range judge.Touched(beside, r.containers()) {
		t.Errorf("a container that no step concerns: %s", wrong)
	}
	r.insist()
	r.left(whole)
	verdict := "nothing"
	if t.Failed() {
		verdict = "see above"
	}
	t.Logf("%-20s %-5s %s\n%s\nleft of all that: %s", "STEP", "HOST", "DIED", strings.Join(r.table, "\n"), verdict)
}

// flag returns the path of a file that prevents the host's agent from dying as long as it exists.
func (r *rounds) flag(host int) string { return filepath.Join(r.Dir, fmt.Sprint("h", host), "crash") }

// start starts a host's agent. The agent dies at the step once the flag file is removed, which
// may happen during its start.
func (r *rounds) start(host int, step crash.Step, flags ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.Script(), append([]string{"agent", fmt.Sprint(host)}, flags...)...)
	cmd.Env = append(os.Environ(), r.Env()...)
	if step != "" {
		cmd.Env = append(cmd.Env, "DDOCKER_CRASH="+string(step)+"@"+r.flag(host))
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// lyingEngine returns flags that connect the host's agent to its engine through a proxy. The proxy
// passes on the first successful request to the path, but then answers that it failed.
func (r *rounds) lyingEngine(host int, path string) []string {
	r.t.Helper()
	dir := r.t.TempDir()
	l, err := net.Listen("unix", filepath.Join(dir, "docker.sock"))
	if err != nil {
		r.t.Fatal(err)
	}
	var once atomic.Bool
	proxy := &httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) { p.Out.URL.Scheme, p.Out.URL.Host = "http", "docker" },
		Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", strings.TrimPrefix(r.Host(host).Engine(), "unix://"))
		}},
		ModifyResponse: func(resp *http.Response) error {
			name := resp.Request.URL.Query().Get("name")
			trial := name != "" && !strings.HasPrefix(name, "create-") // the agent's own test of GPUs
			if trial || !strings.HasSuffix(resp.Request.URL.Path, path) || resp.StatusCode >= http.StatusBadRequest || once.Swap(true) {
				return nil
			}
			_, err := io.Copy(io.Discard, resp.Body) // at the end of the response, the engine has carried out the request
			return cmp.Or(err, errors.New("the engine has carried out the request, but reports an error"))
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		},
	}
	server := &http.Server{Handler: proxy, ReadHeaderTimeout: time.Minute}
	go server.Serve(l)
	r.t.Cleanup(func() { server.Close() })
	return []string{"--docker-host", "unix://" + l.Addr().String()}
}

// arm restarts the host's agent so that it will die at the step once its flag file is removed.
func (r *rounds) arm(host int, step crash.Step, flags ...string) {
	os.WriteFile(r.flag(host), nil, 0o600)
	r.Host(host).KillAgent(r.t)
	if err := r.start(host, step, flags...); err != nil {
		r.t.Fatal(err)
	}
	r.whole(3)
}

// armed reports whether the flag file was removed and the host's agent has not died yet.
func (r *rounds) armed(host int) bool {
	_, err := os.Stat(r.flag(host))
	return err != nil
}

// container tests a step of containers or images. The client asks h1, the container is for h2,
// and h3 has the image.
func (r *rounds) container(way string, step crash.Step) {
	dies := asked
	switch step {
	case crash.CreateBegun, crash.CreateMaking, crash.CreateMade, crash.CreateConfirmed, crash.CreateRefused, crash.CreateReleased,
		crash.RemoveBegun, crash.RemoveDone, crash.RemoveReleased,
		crash.CreateSpoiled, crash.CreateWithdrawn,
		crash.CommitBegun, crash.CommitMade, crash.CommitNamed, crash.CommitRefused, crash.CommitUnclaimed,
		crash.ImageWanted, crash.ImageNoting, crash.ImageNoted, crash.ImageComing, crash.ImageLoaded, crash.ImagePublished, crash.ImageNamed, crash.ImageKept,
		crash.ImageFailed, crash.ImageScrapped,
		crash.RestFreed, crash.WakeAsked, crash.WakeGranted,
		crash.RecreateAside, crash.RecreateMade, crash.RecreateConfirmed,
		crash.QueueDispatched, crash.QueueCarried, crash.QueueStarted,
		crash.PreemptLooked, crash.PreemptDecided, crash.PreemptStopped,
		crash.LogApplied:
		dies = holder
	case crash.ImageDescribing, crash.ImageSending:
		dies = source
	case crash.LogAsked, crash.LogCommitted:
		dies = r.leader()
	case crash.PreemptNoticed:
		dies = asked
	}
	var flags []string
	switch step {
	case crash.CreateSpoiled, crash.CreateWithdrawn:
		flags = r.lyingEngine(holder, "/containers/create")
	case crash.ImageFailed, crash.ImageScrapped:
		flags = r.lyingEngine(holder, "/images/load")
	}
	r.arm(dies, step, flags...)
	e := r.errand(way, step)
	if step == crash.PreemptNoticed || step == crash.LogAsked || step == crash.LogCommitted { // only a leader reaches them
		r.handOver(dies)
	}
	off := step == crash.CreateUnreached || step == crash.CreateUnreserved
	if off {
		r.handOver(asked) // otherwise an election would come first, while the holder is missing
		r.Host(holder).KillAgent(r.t)
	}
	os.Remove(r.flag(dies))
	first := r.ask(e.do...)
	r.died(step, dies)
	if err := r.start(dies, ""); err != nil {
		r.t.Error(err)
	}
	if off {
		r.Host(holder).StartAgent(r.t)
	}
	r.whole(3)
	if first.Code == 0 {
		r.record(e)
		return
	}
	err := r.try(e)
	r.t.Logf("%s: first %s, then %v", step, strings.TrimSpace(first.Stderr), err)
	if err != nil {
		r.undone = append(r.undone, e)
	}
}

// errand creates what the request needs and returns the request. Some steps are reached only if
// the engine refuses the request. The later attempts are without the reason for the refusal.
func (r *rounds) errand(way string, step crash.Step) errand {
	e := errand{way: way, name: strings.ReplaceAll(string(step), ".", "-")}
	e.look = []string{"container", "inspect", e.name}
	create := []string{"create", "--name", e.name, "--label", "ddocker.node=h2", "-p", "80"}
	switch way {
	case "create", "log":
		e.again = append(create, "busybox")
		if step == crash.CreateRefused || step == crash.CreateReleased {
			e.do = append(create, "--mount", "type=bind,source=/nowhere,target=/x", "busybox")
		}
	case "rm":
		r.docker(asked, append(create, "busybox")...)
		e.again, e.look = []string{"rm", "-f", e.name}, nil
	case "commit":
		e.again, e.look = []string{"commit", "work2", e.name}, []string{"image", "inspect", e.name}
		if step == crash.CommitRefused || step == crash.CommitUnclaimed {
			e.do = []string{"commit", "--change", "ENV", "work2", e.name}
		}
	case "image":
		r.docker(source, "exec", "work3", "dd", "if=/dev/urandom", "of=/"+e.name, "bs=1M", "count=4")
		r.docker(source, "commit", "work3", e.name)
		r.images = append(r.images, e.name)
		e.again = append(create, e.name)
	case "rest":
		e.do, e.again, e.look = r.ending(e.name), []string{"start", e.name}, nil
	case "wake", "remake":
		r.docker(asked, r.ending(e.name)...)
		r.made = append(r.made, e.name)
		r.resting(e.name)
		if way == "remake" {
			r.ask("rm", "-f", "thief")
			gpu := strings.TrimSpace(r.docker(asked, "logs", e.name))
			r.docker(asked, "run", "-d", "--name", "thief", "--gpus", "device="+gpu, "busybox", "sleep", "100000")
		}
		e.again, e.look = []string{"start", e.name}, nil
	case "turn":
		e.do, e.again, e.look = r.waiting(e.name), []string{"start", e.name}, nil
	case "preempt":
		e.again = r.preempting(e.name)
	}
	if e.do == nil {
		e.do = e.again
	}
	return e
}

// ending returns the arguments that run a container on the holder which ends at once, and prints its GPU.
func (r *rounds) ending(name string) []string {
	lab.Eventually(r.t, time.Minute, func() error { // the agent tests its engine for GPUs after each start
		defer r.ask("rm", "-f", "probe")
		if got := r.ask("create", "--name", "probe", "--label", "ddocker.node=h2", "--gpus", "1", "busybox"); got.Code != 0 {
			return errors.New(got.Stderr)
		}
		return nil
	})
	return []string{"run", "-d", "--name", name, "--label", "ddocker.node=h2", "--restart", "on-failure:1", "--gpus", "1", "busybox", "nvidia-smi", "--query-gpu=uuid"}
}

// resting waits until an ended container has given its place back.
func (r *rounds) resting(name string) {
	lab.Eventually(r.t, time.Minute, func() error {
		if policy := r.Host(holder).Run("docker", "inspect", "--format", "{{.HostConfig.RestartPolicy.Name}}", name); policy.Stdout != "no\n" {
			return fmt.Errorf("%s still has its place: %s%s", name, policy.Stdout, policy.Stderr)
		}
		return nil
	})
}

// waiting makes a container on another host than the holder. It waits for a port that every host has
// given away. The returned arguments free the port of the holder.
func (r *rounds) waiting(name string) []string {
	if r.block == "" {
		for i := range 3 {
			r.block = fmt.Sprint("block", i+1)
			r.docker(asked, "run", "-d", "--name", r.block, "--label", fmt.Sprint("ddocker.node=h", i+1), "-p", "9100:80", "busybox", "sleep", "100000")
			r.made = append(r.made, r.block)
		}
		r.block = "block2"
	}
	r.Host(asked).DDocker(r.t, "node", "drain", "h2")
	r.docker(asked, "create", "--name", name, "--label", "ddocker.wait", "-p", "9100:80", "busybox", "sleep", "100000")
	r.Host(asked).DDocker(r.t, "node", "activate", "h2")
	frees := r.block
	r.made = slices.DeleteFunc(r.made, func(made string) bool { return made == frees })
	r.gone, r.block = append(r.gone, frees), name
	return []string{"rm", "-f", frees}
}

// preempting sets limits, and runs a spare container on the holder. The returned arguments make one that waits for its port.
func (r *rounds) preempting(name string) []string {
	file := filepath.Join(r.t.TempDir(), "info.json")
	if err := os.WriteFile(file, []byte(`{"limits": {"*": {"grace": "1s"}}}`), 0o644); err != nil {
		r.t.Fatal(err)
	}
	r.Host(asked).DDocker(r.t, "config", "apply", "--yes", file)
	rest := []string{"--label", "ddocker.node=h2", "-p", fmt.Sprint(9200+len(r.made), ":80"), "busybox", "sleep", "100000"}
	r.docker(asked, append([]string{"run", "-d", "--name", name + "-spare", "--label", "ddocker.spare"}, rest...)...)
	r.made = append(r.made, name+"-spare")
	return append([]string{"create", "--name", name, "--label", "ddocker.wait"}, rest...)
}

// record records a request that was acknowledged.
func (r *rounds) record(e errand) {
	switch e.way {
	case "rm":
		r.gone = append(r.gone, e.name)
	case "commit":
		r.images = append(r.images, e.name)
	case "wake", "remake":
		r.resting(e.name) // it has ended again
	case "turn", "preempt":
		r.made = append(r.made, e.name)
		lab.Eventually(r.t, time.Minute, func() error {
			if got := r.ask("inspect", "--format", "{{.State.Running}}", e.name); got.Stdout != "true\n" {
				return fmt.Errorf("%s has left the line and does not run: %s%s", e.name, got.Stdout, got.Stderr)
			}
			return nil
		})
		if e.way == "preempt" { // it would start when the other one is removed
			r.docker(asked, "stop", e.name+"-spare")
		}
	default:
		r.made = append(r.made, e.name)
	}
}

// try lets a client repeat a request. If it is refused, the client checks whether the first
// attempt was carried out after all, because only its answer may have been lost.
func (r *rounds) try(e errand) error {
	got := r.ask(e.again...)
	if got.Code != 0 && (e.look == nil || r.ask(e.look...).Code != 0) {
		return errors.New(strings.TrimSpace(got.Stderr))
	}
	r.record(e)
	return nil
}

// insist lets the clients repeat their requests until they succeed, for as long as incomplete
// things may exist.
func (r *rounds) insist() {
	ctx, cancel := context.WithTimeout(r.t.Context(), settled)
	defer cancel()
	for _, e := range r.undone {
		if err := lab.Poll(ctx, func() error { return r.try(e) }); err != nil {
			r.t.Errorf("%s never succeeds: %v", e.name, err)
		}
	}
}

// died waits until a host's agent has died.
func (r *rounds) died(step crash.Step, host int) {
	word := "yes"
	for end := time.Now().Add(20 * time.Second); r.armed(host); {
		if time.Now().After(end) {
			word = "no"
			r.t.Errorf("the agent of h%d does not reach %s", host, step)
			break
		}
		<-time.After(20 * time.Millisecond)
	}
	r.Host(host).KillAgent(r.t) // it does nothing if the agent has died
	r.table = append(r.table, fmt.Sprintf("%-20s h%-4d %s", step, host, word))
}

// member lets h3 leave and join again while an agent dies.
func (r *rounds) member(way string, step crash.Step) {
	dies := 3
	while := "join"
	r.voting()
	if way == "leave" {
		while = "leave"
	}
	r.handOver(1)
	switch step {
	case crash.JoinSigned, crash.JoinAdmitted:
		dies = 1
	case crash.LeaveKeyKept:
		dies = 1
	case crash.VoteAdding, crash.VoteAdded, crash.VotePromoting, crash.VotePromoted, crash.VoteLearnt:
		dies = 1
	case crash.VoteDemoting, crash.VoteDemoted, crash.VoteRemoving, crash.VoteRemoved:
		dies, while = 1, "leave"
	case crash.VoteYielding, crash.VoteYielded:
		while = "leave"
	}
	os.WriteFile(r.flag(3), nil, 0o600)
	if while == "leave" {
		r.arm(dies, step)
		r.handOver(dies)
		if step == crash.LeaveKeyKept {
			lab.Eventually(r.t, time.Minute, func() error { // a new voter fetches the key in a moment
				_, err := os.Stat(filepath.Join(r.Dir, "h3", "state", "ca-key.pem"))
				return err
			})
			os.Remove(filepath.Join(r.Dir, "h1", "state", "ca-key.pem"))
			os.Remove(filepath.Join(r.Dir, "h2", "state", "ca-key.pem"))
		}
		os.Remove(r.flag(dies))
		r.Host(3).Run("ddocker", "leave", "--force")
		r.died(step, dies)
		r.start(dies, "") // a host that has left refuses to start
	}
	lab.Eventually(r.t, time.Minute, func() error {
		if !strings.Contains(r.Host(2).Run("ddocker", "nodes", "-q").Stdout, "h3") {
			return nil
		}
		return errors.New(fmt.Sprint(step, ": ", r.Host(3).Run("ddocker", "leave", "--force")))
	})
	r.Host(3).KillAgent(r.t)
	if while == "join" && dies != 3 {
		os.WriteFile(r.flag(dies), nil, 0o600)
		r.Host(dies).KillAgent(r.t)
		if err := r.start(dies, step); err != nil {
			r.t.Fatal(err)
		}
		r.whole(2)
		r.handOver(dies)
	}
	token := strings.TrimSpace(r.Host(1).DDocker(r.t, "token"))
	join := []string{"--join", r.address(1), "--token", token}
	if while == "join" {
		os.Remove(r.flag(dies))
		if dies == 3 {
			r.start(3, step, join...)
		} else {
			go r.start(3, "", join...)
		}
		r.died(step, dies)
		if dies != 3 {
			r.start(dies, "")
		}
	}
	lab.Eventually(r.t, time.Minute, func() error {
		if r.Host(3).Run("ddocker", "nodes", "-q").Code == 0 {
			return nil
		}
		return r.start(3, "", join...)
	})
	r.whole(3)
}

// ask runs docker against the cluster through h1.
func (r *rounds) ask(args ...string) lab.Result {
	return r.Host(asked).Run(append([]string{"docker", "-H", r.Host(asked).Agent()}, args...)...)
}

func (r *rounds) docker(host int, args ...string) string {
	r.t.Helper()
	got := r.Host(host).Run(append([]string{"docker", "-H", r.Host(host).Agent()}, args...)...)
	if got.Code != 0 {
		r.t.Fatalf("docker %v: %s", args, got.Stderr)
	}
	return got.Stdout
}

func (r *rounds) containers() map[string]judge.Container {
	r.t.Helper()
	all, err := judge.New(r.Lab).Containers(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	return all
}

// whole waits until each of the first n hosts sees n hosts alive.
func (r *rounds) whole(n int) {
	r.t.Helper()
	lab.Eventually(r.t, 2*time.Minute, func() error {
		for i := range n {
			got := r.Host(i+1).Run("ddocker", "nodes", "--format", "{{.State}}")
			if got.Stdout != strings.Repeat("alive\n", n) {
				return fmt.Errorf("h%d sees %q %s", i+1, got.Stdout, got.Stderr)
			}
		}
		return nil
	})
}

// voting waits until all three hosts vote. A host that has just joined gets its vote after some
// seconds.
func (r *rounds) voting() {
	lab.Eventually(r.t, time.Minute, func() error {
		roles := r.Host(1).Run("ddocker", "nodes", "--format", "{{.Role}}").Stdout
		if strings.Count(roles, "leader")+strings.Count(roles, "voter")-strings.Count(roles, "nonvoter") == 3 {
			return nil
		}
		return errors.New(roles)
	})
}

func (r *rounds) leader() int {
	for i := range 3 {
		if strings.Contains(r.Host(i+1).Run("ddocker", "nodes", "--format", "{{.Name}} {{.Role}}").Stdout, fmt.Sprintf("h%d leader", i+1)) {
			return i + 1
		}
	}
	return 1
}

// handOver makes the host the leader, if it has a vote.
func (r *rounds) handOver(host int) {
	lab.Eventually(r.t, time.Minute, func() error {
		if r.leader() == host {
			return nil
		}
		return errors.New(r.Host(host).Run("ddocker", "raft", "transfer-leader", fmt.Sprint("h", host)).Stderr)
	})
}

func (r *rounds) address(host int) string {
	return strings.TrimSpace(r.Host(host).Run("ddocker", "nodes", "--format", fmt.Sprintf("{{if eq .Name \"h%d\"}}{{.Address}}{{end}}", host)).Stdout)
}

// free returns the free and total resources of all hosts.
func (r *rounds) free() string {
	return r.Host(1).DDocker(r.t, "nodes", "--format", "{{.Name}} {{.Cores}} {{.Memory}}")
}

// acknowledged compares what was acknowledged to clients with what exists, and checks that
// nothing is held twice.
func (r *rounds) acknowledged(listed []string) {
	for _, name := range r.made {
		if !slices.Contains(listed, name) {
			r.t.Errorf("%s was acknowledged and is not listed", name)
		}
	}
	for _, name := range r.gone {
		if slices.Contains(listed, name) {
			r.t.Errorf("the removal of %s was acknowledged, and it is listed", name)
		}
	}
	for i, h := range r.Hosts() {
		has := strings.Fields(r.docker(i+1, "images", "--format", "{{.Repository}}"))
		for _, name := range r.images {
			if !slices.Contains(has, name) {
				r.t.Errorf("the image %s was acknowledged, and %s does not list it", name, h.Name())
			}
		}
	}
	lab.Eventually(r.t, settled, func() error {
		wrong, err := judge.New(r.Lab).Violations(r.t.Context())
		wrong = slices.DeleteFunc(wrong, func(what string) bool { // h3 has left, so its old containers do not belong to the cluster
			return strings.Contains(what, "the engine of h3 has work3 of placement ") || strings.Contains(what, "the engine of h3 has block3 of placement ")
		})
		if len(wrong) > 0 {
			err = errors.New(strings.Join(wrong, "\n"))
		}
		return err
	})
	r.t.Logf("acknowledged: %d containers, %d removals, %d images", len(r.made), len(r.gone), len(r.images))
}

// left checks that nothing is left that should not be there.
func (r *rounds) left(whole string) {
	lab.Eventually(r.t, settled, func() error {
		var have []string
		for _, h := range r.Hosts() {
			have = append(have, strings.Fields(h.Docker(r.t, "ps", "-a", "--format", "{{.Names}}"))...)
		}
		slices.Sort(have)
		for _, h := range r.Hosts() {
			listed := strings.Fields(h.DDocker(r.t, "ps", "-a", "--format", "{{.Names}}"))
			slices.Sort(listed)
			if !slices.Equal(listed, have) {
				return fmt.Errorf("%s lists %v, the engines have %v", h.Name(), listed, have)
			}
		}
		return nil
	})
	listed := strings.Fields(r.Host(2).DDocker(r.t, "ps", "-a", "--format", "{{.Names}}"))
	r.acknowledged(listed)
	for _, name := range listed {
		r.Host(2).DDocker(r.t, "rm", "-f", name)
	}
	lab.Eventually(r.t, settled, func() error {
		if now := r.free(); now != whole {
			return fmt.Errorf("free at first:\n%sfree in the end:\n%s", whole, now)
		}
		return nil
	})
	for i, h := range r.Hosts() {
		files := strings.Fields(h.Docker(r.t, "images", "-q", "--filter", "dangling=true", "--filter", "label=ddocker.files")) // removed after a while
		trials := strings.Fields(h.Docker(r.t, "images", "-q", "--filter", "dangling=true", "--filter", "label=ddocker.probe"))
		kept := append(files, trials[:min(len(trials), 1)]...) // an agent with GPUs keeps one

		// This list comes last, because an image that is removed between two lists must not count.
		nameless := strings.Fields(h.Docker(r.t, "images", "-q", "--filter", "dangling=true"))
		if nameless = slices.DeleteFunc(nameless, func(id string) bool { return slices.Contains(kept, id) }); len(nameless) > 0 {
			inspect := []string{"image", "inspect", "--format", "{{.Id}} {{.Created}} {{.Size}} {{.Comment}} {{json .Config}}"}
			r.t.Errorf("%s has images without a name:\n%s", h.Name(), h.Docker(r.t, append(inspect, nameless...)...))
		}
		filepath.WalkDir(filepath.Join(r.Dir, fmt.Sprint("h", i+1), "state"), func(path string, d os.DirEntry, err error) error {
			text, _ := os.ReadFile(path)
			base := filepath.Base(path)
			if err == nil && !d.IsDir() && (strings.HasSuffix(base, ".new") || strings.HasPrefix(base, ".") || strings.Contains(path, "/images/") && strings.Contains(string(text), "loading") && !strings.Contains(string(text), "missed")) {
				r.t.Errorf("the disk of %s still has %s", h.Name(), path)
			}
			return nil
		})
		if voters := strings.Count(h.DDocker(r.t, "raft", "peers", "-q"), "\n"); voters != 3 {
			r.t.Errorf("%s knows %d servers of raft", h.Name(), voters)
		}
	}
}
