package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/machine/engine/cdi"
	"ddocker/test/lab"
)

const (
	racers  = 30
	allGPUs = 6
	oneGPU  = `{"Image":"busybox","Cmd":["sleep","1000"],"HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}}`
)

// busy matches errors that are normal for a while on an overloaded machine.
var busy = regexp.MustCompile("no leader|cannot reach the leader|its Docker Engine does not answer")

// TestManyClientsRaceForFewGPUs lets 30 clients ask three hosts for one GPU each. There are six
// GPUs: six clients must get one each, and the others must learn that there is none. After the
// removal of these containers, the clients race again, and an agent is killed meanwhile.
func TestManyClientsRaceForFewGPUs(t *testing.T) {
	l := bare(t)
	var fitting sync.WaitGroup
	for _, h := range l.Hosts() {
		fitting.Go(func() { h.GPUs(t, "gpu model=NVIDIA TITAN Xp", "gpu model=NVIDIA TITAN Xp") })
	}
	fitting.Wait()
	l.Cluster(t)

	lab.Eventually(t, 30*time.Second, func() error { return gpusFree(l.Host(1)) })
	got, refused := race(l, func() {})
	if len(got) != allGPUs {
		t.Errorf("%d of %d clients got a GPU, want %d: the errors of the others are %v", len(got), racers, allGPUs, refused)
	}
	for _, err := range refused {
		if !strings.Contains(err.Error(), "no host has") {
			t.Errorf("a client without a GPU got the error %v", err)
		}
	}
	onceEach(t, l, got)
	l.Host(3).DDocker(t, append([]string{"rm", "-f"}, got...)...)

	lab.Eventually(t, 30*time.Second, func() error { return gpusFree(l.Host(1)) })
	victim := l.Host(2)
	got, _ = race(l, func() { victim.KillAgent(t) })
	onceEach(t, l, got)
	victim.StartAgent(t)
	more, _ := race(l, func() {})
	onceEach(t, l, append(got, more...))
	t.Logf("%d clients got a GPU while an agent was killed, %d after it", len(got), len(more))
}

// gpusFree returns nil if the host sees all GPUs as free.
func gpusFree(h *lab.Host) error {
	out := h.Run("ddocker", "nodes").Stdout
	if n := strings.Count(out, "2/2 TITAN Xp"); n != allGPUs/2 {
		return fmt.Errorf("%d hosts have both of their cards free:\n%s", n, out)
	}
	return nil
}

// race lets all clients send their requests at once, spread over the hosts, and calls amid
// meanwhile. It returns the IDs of the started containers, and the errors of the other clients.
func race(l *lab.Lab, amid func()) (got []string, refused []error) {
	var mu sync.Mutex
	var racing sync.WaitGroup
	for i := range racers {
		racing.Go(func() {
			id, err := runWithGPU(l.Hosts()[i%len(l.Hosts())])
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				refused = append(refused, err)
			} else {
				got = append(got, id)
			}
		})
	}
	amid()
	racing.Wait()
	return got, refused
}

func runWithGPU(h *lab.Host) (id string, err error) {
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", strings.TrimPrefix(h.Agent(), "unix://"))
		},
	}}
	defer client.CloseIdleConnections()
	var made struct{ ID string }
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); {
		err = post(client, "/containers/create", oneGPU, &made)
		if err == nil || !busy.MatchString(err.Error()) {
			break
		}
	}
	if err != nil {
		return "", err
	}
	return made.ID, post(client, "/containers/"+made.ID+"/start", "", nil)
}

func post(client *http.Client, path, body string, into any) error {
	reply, err := client.Post("http://host"+path, "application/json", strings.NewReader(body))
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode >= http.StatusBadRequest {
		var said struct{ Message string }
		return cmp.Or(json.NewDecoder(reply.Body).Decode(&said), errors.New(said.Message))
	}
	if into == nil {
		return nil
	}
	return json.NewDecoder(reply.Body).Decode(into)
}

// onceEach fails the test unless the acknowledged containers are running and each GPU belongs to
// one running container at most, both for the engines and inside the containers.
func onceEach(t *testing.T, l *lab.Lab, acknowledged []string) {
	t.Helper()
	holder := map[string]string{} // of each GPU
	var running []string
	for _, h := range l.Hosts() {
		for _, id := range strings.Fields(h.Docker(t, "ps", "-q", "--no-trunc")) {
			running = append(running, id)
			asked := h.Docker(t, "inspect", "--format", "{{range .HostConfig.DeviceRequests}}{{.DeviceIDs}}{{end}}", id)
			asked = strings.Trim(asked, "[]\n")
			gpu := strings.TrimSpace(h.Docker(t, "exec", id, "nvidia-smi", "--query-gpu=uuid"))
			if strings.Contains(gpu, "\n") || asked != gpu && !strings.HasPrefix(asked, cdi.Prefix) {
				t.Errorf("%s asks its engine for %s, and sees these GPUs:\n%s", id, asked, gpu)
			}
			if !strings.HasPrefix(gpu, "GPU-"+h.Name()+"-") || holder[gpu] != "" {
				t.Errorf("GPU %q is in %s on %s, and in %q", gpu, id, h.Name(), holder[gpu])
			}
			holder[gpu] = id
		}
	}
	for _, id := range acknowledged {
		if !slices.Contains(running, id) {
			t.Errorf("%s was started, but is not running", id)
		}
	}
}
