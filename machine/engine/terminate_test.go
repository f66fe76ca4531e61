package engine_test

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ddocker/machine/engine"
)

// training writes to /out/log what it and its worker hear. Its checkpoint takes a moment.
const training = `
trap 'echo heard >>/out/log; stop=1' $1
sh -c 'trap "echo worker >>/out/log" $0; touch /out/ready; while :; do sleep 0.05; done' $1 &
until [ "$stop" ]; do sleep 0.05; done
sleep 0.3
echo saved >>/out/log
`

// onReal is onBoth without the engine in memory, which has no processes. An agent sees those of its engine, so a test of a
// lab's engine runs again among the processes of that host.
func onReal(t *testing.T, test func(t *testing.T, e *engine.Engine)) {
	for _, host := range realHosts(t) {
		pid := findListener(t, strings.TrimPrefix(host, "unix://"))
		own, _ := os.Readlink("/proc/self/ns/pid")
		if theirs, _ := os.Readlink("/proc/" + pid + "/ns/pid"); theirs != own {
			program, _ := os.Executable()
			again := exec.Command("nsenter", "--target", pid, "--pid", "--mount", "--cgroup", program, "-test.run", "^"+t.Name()+"$", "-test.v")
			again.Env = append(os.Environ(), "DDOCKER_TEST_ENGINES="+host)
			if out, err := again.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
				t.Errorf("%v\n%s", err, out)
			}
			continue
		}
		e, err := engine.New(engine.Config{Host: host})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(e.Close)
		test(t, e)
	}
}

// findListener returns the PID of the process that has opened a unix socket.
func findListener(t *testing.T, path string) string {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.Connect(fd, &unix.SockaddrUnix{Name: path}); err != nil {
		t.Fatal(err)
	}
	peer, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		t.Fatal(err)
	}
	return strconv.Itoa(int(peer.Pid))
}

// await returns when a condition holds.
func await(t *testing.T, ctx context.Context, what string, holds func() bool) {
	t.Helper()
	for tick := time.Tick(10 * time.Millisecond); !holds(); {
		select {
		case <-tick:
		case <-ctx.Done():
			t.Fatal("no end of waiting until ", what)
		}
	}
}

func mustPost(t *testing.T, ctx context.Context, e *engine.Engine, path, body string) (made struct{ ID string }) {
	t.Helper()
	answer := post(t, ctx, e, path, body, nil)
	if answer.StatusCode >= http.StatusMultipleChoices {
		t.Fatalf("%s: %s", path, answer.Status)
	}
	json.NewDecoder(answer.Body).Decode(&made) // most answers are empty
	return made
}

func TestATrainingHearsTheStopSignalOnceWhereverItRuns(t *testing.T) {
	onReal(t, func(t *testing.T, e *engine.Engine) {
		const shell = `"Cmd":["sh","-c","sh /out/train TERM; true"]`
		for _, c := range []struct {
			name, config, host, exec string
			paused, soon             bool
		}{
			{name: "first, with --init", config: `"Cmd":["sh","/out/train","TERM"]`, host: `"Init":true,`},
			{name: "below a shell, with --stop-signal", config: `"Cmd":["sh","-c","sh /out/train USR1; true"],"StopSignal":"usr1"`},
			{name: "below a shell, with --init, paused", config: shell, host: `"Init":true,`, paused: true},
			{name: "below a trap that must wait", config: `"Cmd":["sh","-c","trap true TERM; sh /out/train TERM; true"]`},
			// Busybox finds its applet in the last part of the name, and the agent the program in the first word.
			{name: "below a wrapper that would kill it", config: `"Cmd":["sh","-c",
				"exec -a 'wrapper /sh' /bin/sh -c 'trap \"kill -9 -1\" TERM; \"$@\" & wait' run sh /out/train TERM"]`},
			{name: "in exec, with --init", config: `"Cmd":["sleep","9999"]`, host: `"Init":true,`, exec: `["sh","/out/train","TERM"]`},
			// With Terminate, the first process of these two would let the hour pass.
			{name: "interrupted in exec", config: `"Cmd":["sleep","9999"]`, exec: `["sh","/out/train","TERM"]`, soon: true},
			{name: "interrupted below a shell", config: `"Cmd":["sh","-c","sh /out/train TERM; sleep 9999"]`, soon: true},
			{name: "interrupted, first", config: `"Cmd":["sh","/out/train","TERM"]`, soon: true},
		} {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
				defer cancel()
				out := t.TempDir()
				if err := os.WriteFile(filepath.Join(out, "train"), []byte(training), 0o644); err != nil {
					t.Fatal(err)
				}
				id := create(t, ctx, e, "", `{"Image":"busybox",`+c.config+`,"HostConfig":{`+c.host+`"NetworkMode":"none","Binds":["`+out+`:/out"]}}`)
				mustPost(t, ctx, e, "/containers/"+id+"/start", "")
				if c.exec != "" {
					mustPost(t, ctx, e, "/exec/"+mustPost(t, ctx, e, "/containers/"+id+"/exec", `{"Cmd":`+c.exec+`}`).ID+"/start", `{"Detach":true}`)
				}
				await(t, ctx, "it trains", func() bool { _, err := os.Stat(filepath.Join(out, "ready")); return err == nil })
				if c.paused {
					mustPost(t, ctx, e, "/containers/"+id+"/pause", "")
				}
				var err error
				if c.soon {
					err = e.Interrupt(ctx, id, time.Hour)
				} else {
					err = e.Terminate(ctx, id, time.Hour, engine.SignalledNone, func(engine.Signalled) {})
				}
				if err != nil {
					t.Fatal(err)
				}
				if log, err := os.ReadFile(filepath.Join(out, "log")); string(log) != "heard\nsaved\n" {
					t.Errorf("its log is %q: %v", log, err)
				}
			})
		}
	})
}

func TestARunTellsItsCPUTimeUntilItEnds(t *testing.T) {
	onReal(t, func(t *testing.T, e *engine.Engine) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		id := create(t, ctx, e, "", `{"Image":"busybox","Cmd":["sh","-c","while :; do :; done & wait"],"HostConfig":{"NetworkMode":"none"}}`)
		mustPost(t, ctx, e, "/containers/"+id+"/start", "")
		run, err := e.FindRun(ctx, id)
		if err != nil || run == nil {
			t.Fatal(run, err)
		}
		await(t, ctx, "its child has worked", func() bool {
			used, err := e.CPUTime(run)
			if err != nil {
				t.Fatal(err)
			}
			return used > 200*time.Millisecond
		})
		// No program handles the signal, so the hour does not pass.
		if err := e.Terminate(ctx, id, time.Hour, engine.SignalledNone, func(engine.Signalled) {}); err != nil {
			t.Fatal(err)
		}
		if again, err := e.FindRun(ctx, id); again != nil || err != nil {
			t.Errorf("it still runs: %+v, %v", again, err)
		}
		await(t, ctx, "it has no CPU time", func() bool { _, err := e.CPUTime(run); return err != nil })
	})
}

func TestAHealthCheckIsAnnouncedAndHasItsOwnTree(t *testing.T) {
	onReal(t, func(t *testing.T, e *engine.Engine) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		var commands sync.Map // by container
		go e.Watch(ctx, func(event engine.Event) {
			if command, ok := event.StartedCommand(); ok {
				commands.Store(event.ID, command)
			}
		})
		for _, form := range []string{`"CMD-SHELL"`, `"CMD","sh","-c"`} {
			id := create(t, ctx, e, "", `{"Image":"busybox","Cmd":["sleep","999"],"HostConfig":{"NetworkMode":"none"},
				"Healthcheck":{"Interval":100000000,"Test":[`+form+`,"while :; do :; done & wait"]}}`)
			mustPost(t, ctx, e, "/containers/"+id+"/start", "")
			run, err := e.FindRun(ctx, id)
			if err != nil || run == nil {
				t.Fatal(run, err)
			}
			await(t, ctx, "an event names the check", func() bool { command, _ := commands.Load(id); return command == run.HealthCheck })
			await(t, ctx, "only the check has worked", func() bool {
				times := slices.Sorted(maps.Values(e.TreeTimes(run)))
				return len(times) == 2 && times[1] > times[0]+100*time.Millisecond
			})
			mustPost(t, ctx, e, "/containers/"+id+"/kill", "")
		}
	})
}
