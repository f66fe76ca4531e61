package create

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/cdi"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/protocol"
	"ddocker/sched"
)

// CompleteBody returns the body of a create with the grant, and with the image unless that is empty.
func (n *Creator) CompleteBody(body []byte, p *ledger.Placement, shared sched.CPUSet, gpus GPUAccess, image string) ([]byte, error) {
	// These two come first, because only the body of a recreation has the placement's label yet.
	body, err := emptyForeignSecrets(body, p)
	if err == nil && p.Job != nil {
		body, err = n.writeMember(body, p, cmp.Or(image, p.Image))
	}
	if err == nil && p.WasResized() {
		body, err = writeNewSize(body, p)
		gpus.Hide = true // the body may name the GPUs of the earlier size
	}
	if err == nil {
		body, err = WriteGrant(body, p, shared, gpus)
	}
	if err == nil {
		body, err = writeDefaults(body, n.findDefaults(p))
	}
	if err == nil && gpus.Way != engine.ByAlias { // an alias brings the files of its GPUs
		body, err = WriteGPUFiles(body, p.Grant.GPUs, n.GPUs.Files())
	}
	if err == nil {
		body, err = engine.WriteAddresses(body, p.ChosenAddresses())
	}
	if err == nil && len(p.Data) > 0 {
		body, err = n.writeData(body, p)
	}
	if err == nil && p.Gang() != nil {
		body, err = n.layoutOf(p).Write(body)
	}
	if err == nil {
		body, err = writeImage(body, image)
	}
	if err != nil {
		return nil, err
	}
	return n.writeShare(body, p, gpus.Enforced)
}

// emptyForeignSecrets takes the secrets of a former owner out of the body that recreates a container. Every new container of a
// placement passes here, before its label names the present owner.
func emptyForeignSecrets(body []byte, p *ledger.Placement) ([]byte, error) {
	if !bytes.Contains(body, []byte(protocol.LabelSecrets)) {
		return body, nil
	}

	return editBody(body, func(env []string, labels map[string]string) []string {
		secrets := engine.Secrets{Env: env, Labels: labels}
		isRecreation := p.WasGiven() || labels[engine.LabelPlacement] == p.ID
		if !isRecreation || !secrets.AreForeignTo(p.Owner) {
			return env
		}

		labels[engine.LabelEmptied] = time.Now().UTC().Format(time.RFC3339Nano)
		return secrets.Replace("")
	})
}

// WriteGrant writes what the ledger granted into the body of a create. Shared are the cores for a
// container that has none of its own; if shared is empty, the container may use all cores.
func WriteGrant(body []byte, p *ledger.Placement, shared sched.CPUSet, gpus GPUAccess) ([]byte, error) {
	var top host.Object
	if err := json.Unmarshal(body, &top); err != nil || top == nil {
		return nil, fmt.Errorf("read the request to create %s: it is not a JSON object", p.Name)
	}
	h := host.Object{}
	if err := top.Get("HostConfig", &h); err != nil {
		return nil, err
	}
	if h == nil {
		h = host.Object{}
	}
	writeCPU(h, &p.Grant, shared)
	if p.Grant.Memory > 0 {
		h.Set("Memory", p.Grant.Memory)
	}
	if err := writeGPUs(top, h, p, gpus); err != nil {
		return nil, err
	}
	published := p.Grant
	if p.OnHostNetwork() {
		published.Ports = nil
	}
	if err := writePorts(top, h, &published); err != nil {
		return nil, err
	}
	labels := map[string]string{}
	if err := top.Get("Labels", &labels); err != nil {
		return nil, err
	}
	if labels == nil {
		labels = map[string]string{}
	}
	labels[engine.LabelPlacement] = p.ID
	delete(labels, protocol.LabelOwner)
	if p.Owner != "" {
		labels[protocol.LabelOwner] = p.Owner
	}
	top.Set("Labels", labels)
	top.Set("HostConfig", h)
	return json.Marshal(top)
}

// writeImage replaces the image in the body of a create, unless image is empty.
func writeImage(body []byte, image string) ([]byte, error) {
	if image == "" {
		return body, nil
	}
	var top host.Object
	if err := json.Unmarshal(body, &top); err != nil {
		return nil, fmt.Errorf("read the request: %w", err)
	}
	top.Set("Image", image)
	return json.Marshal(top)
}

func writeCPU(host host.Object, g *sched.Grant, shared sched.CPUSet) {
	if !g.IsUnpinned() {
		removeCPUQuota(host)
		asked := ""
		if err := host.Get("CpusetCpus", &asked); err != nil {
			asked = ""
		}
		host.Set("CpusetCpus", CoreList(g.Cores, asked))
		return
	}
	var quota int64
	// A quota is what the grant was made of; with NanoCpus beside it engines refuse it.
	if err := host.Get("CpuQuota", &quota); g.MilliCPU > 0 && (err != nil || quota <= 0) {
		host.Remove("CpuPeriod")
		host.Set("NanoCpus", g.MilliCPU*1e6)
	}
	if shared.Count() > 0 {
		host.Set("CpusetCpus", shared)
	}
}

// CoreList returns the cores as the user wrote them, if asked lists the same cores.
func CoreList(cores sched.CPUSet, asked string) string {
	if same, err := sched.ParseCPUSet(asked); err == nil && cores.Count() > 0 && same.Equal(cores) {
		return asked
	}
	return cores.String()
}

// deviceRequest has the fields of an [engine.DeviceRequest] that are written.
type deviceRequest struct {
	Driver       string
	DeviceIDs    []string
	Capabilities [][]string
}

// GPUAccess is how this host gives GPUs to containers.
type GPUAccess struct {
	Way engine.GPUMethod
	// Hide says that GPUs must be hidden from a container that was granted none.
	Hide bool
	// Numbers are the kernel's device numbers of the granted GPUs.
	Numbers []string
	// Enforced says that the driver limits the container to its share.
	Enforced bool
}

// writeGPUs writes the granted GPUs by their UUIDs, and removes every other way to get GPUs.
// Where there may be GPUs, it always sets NVIDIA_VISIBLE_DEVICES: images can set that variable too
// (those of CUDA set it to "all"), and a runtime of NVIDIA's obeys it in any case.
func writeGPUs(top, host host.Object, p *ledger.Placement, gpus GPUAccess) error {
	g := &p.Grant
	var asked []engine.DeviceRequest
	if err := host.Get("DeviceRequests", &asked); err != nil {
		return err
	}
	host.Remove("DeviceRequests")
	visible := images.NoGPUs
	if len(g.GPUs) > 0 {
		visible = strings.Join(g.GPUs, ",")
		if err := writeNumbers(host, gpus); err != nil {
			return err
		}
		switch gpus.Way {
		case engine.ByRuntime, engine.ByRuntimeCDI:
			host.Set("Runtime", engine.RuntimeNVIDIA)
		case engine.ByCDI:
			host.Set("DeviceRequests", []deviceRequest{{Driver: engine.DriverCDI, DeviceIDs: engine.CDINames(g.GPUs)}})
		case engine.ByHook:
			host.Set("DeviceRequests", []deviceRequest{{engine.DriverHook, g.GPUs, [][]string{capabilities(asked)}}})
			if err := writeCapabilities(top, capabilities(asked)); err != nil {
				return err
			}
		case engine.ByAlias:
			host.Set("DeviceRequests", []deviceRequest{{engine.DriverCDI, []string{cdi.Prefix + p.ID}, [][]string{capabilities(asked)}}})
		default:
			host.Set("DeviceRequests", []deviceRequest{{DeviceIDs: g.GPUs, Capabilities: [][]string{capabilities(asked)}}})
		}
	}
	runtime := ""
	if err := host.Get("Runtime", &runtime); err != nil {
		return err
	}
	if !gpus.Hide && len(g.GPUs) == 0 && !engine.ByNVIDIA(runtime) {
		return nil
	}
	var env []string
	if err := top.Get("Env", &env); err != nil {
		return err
	}
	top.Set("Env", append(slices.DeleteFunc(env, images.IsVisibleDevices), engine.VisibleDevices+"="+visible))
	return nil
}

// writeNumbers tells the engine about the devices that NVIDIA's hook opens to the container without
// the engine's knowledge. Otherwise the container would lose them when it is updated, or when
// systemd reloads.
func writeNumbers(host host.Object, gpus GPUAccess) error {
	if gpus.Way == engine.ByCDI || len(gpus.Numbers) == 0 {
		return nil // with CDI, the engine knows the devices
	}
	var rules []string
	if err := host.Get("DeviceCgroupRules", &rules); err != nil {
		return err
	}
	for i := len(engine.WithoutGrantRules(rules)); i < len(rules); i++ { // the user's own must not look like the cluster's
		rules[i] = rules[i][:len(rules[i])-len("mrw")] + "rwm"
	}
	for _, number := range gpus.Numbers {
		rules = append(rules, engine.GrantRule(number))
	}
	host.Set("DeviceCgroupRules", rules)
	return nil
}

// writeCapabilities tells NVIDIA's hook the capabilities of a request. An engine does that only if the request
// does not name the hook.
func writeCapabilities(top host.Object, words []string) error {
	const variable = "NVIDIA_DRIVER_CAPABILITIES="
	words = slices.DeleteFunc(words, func(word string) bool { return word == "gpu" || word == engine.RuntimeNVIDIA })
	var env []string
	if err := top.Get("Env", &env); err != nil || len(words) == 0 {
		return err
	}
	env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, variable) })
	top.Set("Env", append(env, variable+strings.Join(words, ",")))
	return nil
}

// capabilities returns the driver capabilities that the requests ask for, such as "utility". "gpu"
// is always among them.
func capabilities(asked []engine.DeviceRequest) []string {
	all := []string{"gpu"}
	for _, r := range asked {
		words, _ := engine.DriverCapabilities(r)
		for _, word := range words {
			if !slices.Contains(all, word) {
				all = append(all, word)
			}
		}
	}
	return all
}

type portBinding struct {
	HostIP   string `json:"HostIp"`
	HostPort string
}

func writePorts(top, host host.Object, g *sched.Grant) error {
	mode := ""
	if err := host.Get("NetworkMode", &mode); err != nil {
		return err
	}
	if len(g.Ports) == 0 && !engine.Publishes(mode) {
		return nil // the engine itself answers a request for ports in such a network mode
	}
	host.Remove("PublishAllPorts") // every published port is granted by number
	if len(g.Ports) == 0 {
		if host.Has("PortBindings") {
			host.Set("PortBindings", map[string]any{})
		}
		return nil
	}
	exposed := map[string]json.RawMessage{}
	if err := top.Get("ExposedPorts", &exposed); err != nil {
		return err
	}
	if exposed == nil {
		exposed = map[string]json.RawMessage{}
	}
	bindings := map[string][]portBinding{}
	for _, b := range g.Ports {
		key := fmt.Sprintf("%d/%s", b.Container, b.Proto)
		bindings[key] = append(bindings[key], portBinding{b.IP, strconv.Itoa(int(b.Host))})
		exposed[key] = json.RawMessage("{}")
	}
	host.Set("PortBindings", bindings)
	top.Set("ExposedPorts", exposed)
	return nil
}
