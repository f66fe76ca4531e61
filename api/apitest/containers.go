package apitest

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// Busybox is the body of a create that asks for nothing but an image.
const Busybox = `{"Image":"busybox"}`

// BodyOn returns the body of a create for the host of that name.
func BodyOn(name string) string {
	return `{"Image":"busybox","Labels":{"ddocker.node":"` + name + `"}}`
}

// ParseHostConfig parses the members of a HostConfig, as in a create.
func ParseHostConfig(t *testing.T, host string) *request.Spec {
	t.Helper()
	var spec request.Spec
	if err := json.Unmarshal([]byte(`{"HostConfig":{`+host+`}}`), &spec); err != nil {
		t.Fatal(err)
	}
	return &spec
}

// Create creates a container through the host's API and returns its ID.
func (h *Host) Create(name, body string) string {
	h.w.Helper()
	made := h.Want(http.StatusCreated, "", wire.Post, "/v1.41/containers/create?name="+name, body)
	return Read[struct{ ID string }](h.w, made).ID
}

// Start creates a container on the host named on, and starts it.
func (h *Host) Start(name, on string) {
	h.w.Helper()
	h.Create(name, `{"Image":"busybox","Labels":{"ddocker.node":"`+on+`","of":"`+on+`"}}`)
	h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/start", "")
}

// CreateStopped creates a container that does not run, and returns its ID.
func (w *World) CreateStopped() string { return w.Hosts[0].Create("idle", Busybox) }

// CreatePinned creates a container that has so many cores of a host to itself.
func (w *World) CreatePinned(name, host string, cores int) {
	w.Helper()
	w.Hosts[0].Create(name, fmt.Sprintf(`{"Image":"busybox","Labels":{"ddocker.node":"%s"},"HostConfig":{"NanoCpus":%d000000000}}`, host, cores))
}

// FreeCapacity fills n1 and removes the container busy3, so that only n3 has capacity for a project of two
// cores.
func (w *World) FreeCapacity() {
	w.Helper()
	w.CreatePinned("busy1", "n1", 3)
	w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/busy3", "")
}

// CreateOutside creates a container with plain docker, waits until the cluster knows it, and returns its
// ID.
func (h *Host) CreateOutside(name string) string {
	h.w.Helper()
	status, reply, err := h.Docker.Create(h.w.Context(), name, "", []byte(`{"Image":"busybox"}`))
	if status != http.StatusCreated || err != nil {
		h.w.Fatalf("docker create %s: %d %s %v", name, status, reply, err)
	}
	h.w.Settle()
	return Read[struct{ ID string }](h.w, Answer{Body: string(reply)}).ID
}

// DockerCreate creates a container with plain docker and returns the engine's answer, without waiting
// for the cluster.
func (h *Host) DockerCreate(name string) []byte {
	h.w.Helper()
	status, reply, err := h.Docker.Create(h.w.Context(), name, "", []byte(`{"Image":"busybox"}`))
	if status != http.StatusCreated || err != nil {
		h.w.Fatalf("docker create %s: %d %s %v", name, status, reply, err)
	}
	return reply
}

// ContainerNames returns the names of the containers on the host's engine, sorted.
func (h *Host) ContainerNames() []string {
	h.w.Helper()
	list, err := h.Docker.Containers(h.w.Context())
	if err != nil {
		h.w.Fatal(err)
	}
	names := []string{}
	for _, c := range list {
		names = append(names, c.Name)
	}
	slices.Sort(names)
	return names
}

// Listed is a row in the list of containers, as far as tests look at it.
type Listed struct {
	ID, Image, State, Status string
	Names                    []string
	Created                  int64
	Labels                   map[string]string
	Ddocker                  protocol.ContainerExtra
}

// Ps returns the list of containers.
func (h *Host) Ps(query string) []Listed {
	h.w.Helper()
	return Read[[]Listed](h.w, h.Want(http.StatusOK, "", wire.Get, "/v1.41/containers/json?"+query, ""))
}

// FormatContainers returns each row as "name on node", with the state if its host is unreachable.
func FormatContainers(rows []Listed) []string {
	words := []string{}
	for _, r := range rows {
		word := strings.TrimPrefix(r.Names[0], "/") + " on " + r.Ddocker.Node
		if r.Ddocker.Unreachable {
			word += ", " + r.State
		}
		words = append(words, word)
	}
	return words
}

// Inspection is the inspection of a container, as far as tests look at it.
type Inspection struct {
	ID, Name string
	Config   struct {
		Labels       map[string]string
		Env          []string
		ExposedPorts map[string]struct{}
	}
	HostConfig struct {
		NanoCpus, Memory    int64
		CPUQuota, CPUPeriod int64
		ShmSize             int64
		CpusetCpus          string
		Binds               []string
		PortBindings        map[string][]struct{ HostPort string }
	}
}

// Inspect inspects a container.
func (h *Host) Inspect(name string) Inspection {
	h.w.Helper()
	return Read[Inspection](h.w, h.Want(http.StatusOK, "", wire.Get, "/containers/"+name+"/json", ""))
}

// Placement returns the container's placement in the newest ledger, or nil.
func (w *World) Placement(name string) (p *ledger.Placement) {
	w.Log.Replica().View(func(l *ledger.Ledger) {
		if t, refusal := l.Resolve(name); refusal == nil {
			p = t.Placement
		}
	})
	return p
}

// Limits returns a container's limits as its engine has them, and as the ledger has them.
func (h *Host) Limits(name string) string {
	e, p := h.Inspect(name).HostConfig, h.w.Placement(name)
	return fmt.Sprintf("engine: cpuset %q, %d nano, %d bytes; ledger: cores %q, %d milli, %d bytes",
		e.CpusetCpus, e.NanoCpus, e.Memory, p.Grant.Cores, p.Grant.MilliCPU, p.Grant.Memory)
}

// WantLimits fails the test unless Limits returns want.
func (h *Host) WantLimits(name, want string) {
	h.w.Helper()
	if got := h.Limits(name); got != want {
		h.w.Errorf("got  %s\nwant %s", got, want)
	}
}

// DockerCopy copies a file into a directory of a container with plain docker, as docker cp does.
func (h *Host) DockerCopy(container, dir, name string) {
	h.w.Helper()
	r, err := http.NewRequestWithContext(h.w.Context(), wire.Put, "http://docker/containers/"+container+"/archive?path="+dir, bytes.NewReader(TarOf(h.w.T, name, "x")))
	if err != nil {
		h.w.Fatal(err)
	}
	answer, err := h.Docker.RoundTripper().RoundTrip(r)
	if err != nil || answer.StatusCode != http.StatusOK {
		h.w.Fatalf("copy: %v %v", answer, err)
	}
	answer.Body.Close()
}

// CopyFile copies a file into a directory of a container through the cluster's API.
func (w *World) CopyFile(container, dir string) {
	w.Helper()
	w.Hosts[1].Want(http.StatusOK, "", wire.Put, "/containers/"+container+"/archive?path="+dir, string(TarOf(w.T, "mine", "x")))
}

// TarOf returns a tar archive. files has the name and the content of each file in turn.
func TarOf(t *testing.T, files ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	out := tar.NewWriter(&b)
	for i := 0; i < len(files); i += 2 {
		if err := out.WriteHeader(&tar.Header{Name: files[i], Mode: 0o644, Size: int64(len(files[i+1]))}); err != nil {
			t.Fatal(err)
		}
		io.WriteString(out, files[i+1])
	}
	out.Close()
	return b.Bytes()
}
