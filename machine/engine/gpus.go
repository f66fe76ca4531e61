package engine

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/versions"
	"github.com/docker/docker/client"

	"ddocker/internal/clock"
	"ddocker/machine/engine/cdi"
)

// LabelTrial is the label of trial containers and their images. A trial is a container without a
// program. GPUs uses one to find out how the engine gives GPUs, TryStart whether it starts containers,
// Written uses one to read volumes, and ReadImageClues to read an image.
// The label's value is random. What a crash leaves behind is removed by SweepTrials.
const LabelTrial = "ddocker.probe"

// GPUMethod is a method by which an engine gives GPUs to containers.
type GPUMethod int

// The ways, sorted by preference.
const (
	NoWay        GPUMethod = iota
	ByHook                 // by device requests that name NVIDIA's hook, which engines from 29.2 on accept
	ByRequest              // by plain device requests. Older engines pass them to the hook, newer ones to CDI first
	ByRuntime              // by the runtime "nvidia", which obeys the variable NVIDIA_VISIBLE_DEVICES
	ByCDI                  // by device requests with CDI names
	ByRuntimeCDI           // like ByRuntime, where the runtime is in the mode cdi
	ByAlias                // by an alias: see package cdi. GPUs never returns it, because it does not suit every container
)

// ReadsCDI reports whether the way gives what NVIDIA's CDI specification says. Other ways that GPUs returns ask the driver.
func (m GPUMethod) ReadsCDI() bool { return m == ByCDI || m == ByRuntimeCDI || m == ByAlias }

// CallsHook reports whether a way that GPUs has returned is NVIDIA's hook.
func (m GPUMethod) CallsHook() bool { return m == ByHook || m == ByRequest }

// DriverHook is the device driver of ByHook.
const DriverHook = "nvidia.runtime-hook"

// RuntimeNVIDIA is the runtime of ByRuntime. VisibleDevices is the variable that this runtime and
// NVIDIA's hook obey.
const (
	RuntimeNVIDIA  = "nvidia"
	VisibleDevices = "NVIDIA_VISIBLE_DEVICES"
)

const (
	probeTimeout = time.Minute
	// noProgram is the program of a trial container. No image has it.
	noProgram = "/ddocker-no-program"
	// probeName is the prefix of a trial container's name. The value of LabelTrial follows.
	probeName = "ddocker-probe-"
	// probeSize is more than the size of an image without files as engines count it, in bytes.
	probeSize = 64 << 10
	// markLength is the length of rand.Text.
	markLength = 26
	// noDriver is in the engine's message if nothing can fulfil a device request.
	noDriver = "could not select device driver"
	// onlyAMD and noVendor are in the message of engines from 29 on if NVIDIA's toolkit is not
	// installed: their driver for AMD GPUs then takes the request.
	onlyAMD  = "AMD CDI spec not found"
	noVendor = "no known GPU vendor found"
	// noCDIName is in the message if no CDI specification has a GPU of that name. Using the GPU's
	// index instead is not safe: it is the index from the day on which the specification was
	// written.
	noCDIName = "unresolvable CDI devices"
	// wrongMode is in the message of NVIDIA's hook if the toolkit is in the mode cdi or csv.
	wrongMode = "Runtime Hook directly"
	// noHook is in the message if the hook was removed after the engine's start.
	noHook = "executable file not found"
	// oldModule is in the message of NVIDIA's hook after an upgrade of the driver without a reboot.
	oldModule = "driver/library version mismatch"
	// noGPU is the name of no GPU.
	noGPU = "ddocker-no-gpu"
	// requestsByCDI is the first API version, that of Docker Engine 29.2, whose engines look for the GPUs of a plain
	// device request in CDI specifications.
	requestsByCDI = "1.53"
)

// GPURefusal says that the engine gives a container its GPU in none of the ways.
type GPURefusal struct {
	Said    string // the engine's message
	Missing bool   // the toolkit is not installed
	Lasting bool   // that stays so until the engine is restarted, or a CDI specification is written
	Remedy  string // the command that rewrites the CDI specification, if that was refused
}

// Error returns the engine's message, with the remedy if there is one.
func (r *GPURefusal) Error() string {
	if r.Remedy == "" {
		return r.Said
	}
	return (&cdi.Fault{Problem: r.Said, Remedy: r.Remedy}).Error()
}

// GPUs finds out how the engine gives containers the GPU with this UUID. It starts a trial
// container that requests the GPU, because an engine without NVIDIA's toolkit creates such a
// container and only fails to start it. The container's program does not exist. If the engine
// complains about that, it has given the GPU. The image is made here, so nothing is pulled.
//
// The error is a [*GPURefusal] if there is no way. Any other means that the trial was not possible. GPUs takes
// at most a minute and some seconds. Only one trial for GPUs may run at a time.
func (e *Engine) GPUs(ctx context.Context, uuid string) (way GPUMethod, err error) {
	err = e.withTrialImage(ctx, func(ctx context.Context, from string) (err error) {
		way, err = e.firstWay(ctx, from, uuid)
		return err
	})
	if err != nil {
		return NoWay, err
	}
	return way, nil
}

// TryGPUs is like GPUs for one way. It returns the engine's message if a container does not get all these GPUs.
func (e *Engine) TryGPUs(ctx context.Context, way GPUMethod, uuids []string) (said string, err error) {
	err = e.withTrialImage(ctx, func(ctx context.Context, from string) (err error) {
		said, err = e.try(ctx, from, way, uuids...)
		return err
	})
	if err != nil || strings.Contains(said, noProgram) {
		return "", err
	}
	return said, nil
}

// passesRequestsToCDI reports whether the engine is 29.2 or later: see requestsByCDI.
func (e *Engine) passesRequestsToCDI(ctx context.Context) (bool, error) {
	_, newest, err := e.Versions(ctx)
	return err == nil && !versions.LessThan(newest, requestsByCDI), err
}

// withTrialImage calls trials with an image for trial containers. The image stays for the next trial, because one precedes
// most starts with GPUs.
func (e *Engine) withTrialImage(ctx context.Context, trials func(ctx context.Context, from string) error) error {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, trialKey{}, true), probeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}

	if e.TrialImage() == "" {
		e.adoptTrialImage(ctx)
	}
	if from := e.TrialImage(); from != "" {
		if err := trials(ctx, from); !errors.Is(err, errNoTrialContainer) {
			return err
		}
		e.RemoveTrialImage(ctx) // a prune may have removed the image, or a crash damaged it
	}

	from, err := e.emptyImage(ctx, c)
	if err != nil {
		return fmt.Errorf("make an empty image: %w", err)
	}
	e.mu.Lock()
	e.trialImage = from
	e.mu.Unlock()
	return trials(ctx, from)
}

// adoptTrialImage takes over the image of an agent that was killed, if the engine's images are known soon.
func (e *Engine) adoptTrialImage(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	images, _ := e.currentImages(ctx) // after an error, a sweep removes that image

	e.mu.Lock()
	defer e.mu.Unlock()
	for id, i := range images {
		if i.IsTrial && !slices.Contains(e.trialIDs, id) {
			e.trialImage = id
		}
	}
}

var errNoTrialContainer = errors.New("create a trial container")

// TrialImage returns the ID of the image that trials for GPUs keep, or "".
func (e *Engine) TrialImage() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.trialImage
}

// RemoveTrialImage removes that image, or leaves it to a sweep after two seconds. No trial for GPUs may be running.
func (e *Engine) RemoveTrialImage(ctx context.Context) {
	e.mu.Lock()
	id := e.trialImage
	e.trialImage = ""
	e.mu.Unlock()
	if id == "" {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithValue(ctx, trialKey{}, true), pingTimeout)
	defer cancel()
	e.rememberTrial(id)
	c, err := e.docker(ctx)
	if err == nil {
		_, err = c.ImageRemove(ctx, id, image.RemoveOptions{})
	}
	e.noteLeftover(err)
}

// removeTrial removes a trial container. A busy engine removes slowly, so it gets the rest of ctx's time, and a little more.
func (e *Engine) removeTrial(ctx context.Context, id string) {
	after, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { clock.Sleep(after, dialTimeout); cancel() })()
	e.noteLeftover(e.Remove(after, id, true, true))
}

// Leftovers returns a channel that has an entry when a trial may have left something for [Engine.SweepTrials].
func (e *Engine) Leftovers() <-chan struct{} { return e.leftovers }

// noteLeftover takes the outcome of a request that creates or removes a trial's container or image.
func (e *Engine) noteLeftover(err error) {
	if err == nil || IsNotFound(err) {
		return
	}
	select {
	case e.leftovers <- struct{}{}:
	default:
	}
}

// firstWay tries the ways one after another. Its results are those of GPUs.
func (e *Engine) firstWay(ctx context.Context, from, uuid string) (GPUMethod, error) {
	hook := ByRequest
	if modern, err := e.passesRequestsToCDI(ctx); err != nil {
		return NoWay, err
	} else if modern {
		hook = ByHook
	}
	found := NoWay
	var absent, inMode string
	var refusal *GPURefusal // the first one of something that is installed
	for _, way := range []GPUMethod{hook, ByRuntime, ByCDI} {
		said, err := e.try(ctx, from, way, uuid)
		other := "" // the answer about another name
		switch {
		case err != nil:
		case way == ByRuntime && strings.Contains(said, noProgram):
			other, err = e.try(ctx, from, way, noGPU) // only this shows the runtime's mode
		case way == ByCDI && strings.Contains(said, noCDIName):
			other, err = e.try(ctx, from, way, AllGPUs)
		}
		switch undescribed := strings.Contains(other, noCDIName); {
		case err != nil:
			return NoWay, err
		case way == ByRuntime && undescribed:
			found = ByRuntimeCDI
		case way == ByRuntime && strings.Contains(other, noProgram): // it ignores the variable, so it gives no GPU
		case strings.Contains(said, noProgram):
			return way, nil
		case strings.Contains(said, oldModule): // CDI may start a container, but that could not compute
			return NoWay, &GPURefusal{Said: said}
		case undescribed, unknownRuntime(said): // no specification names any GPU
		case strings.Contains(said, noDriver):
			absent = cmp.Or(absent, said)
		case strings.Contains(said, onlyAMD), strings.Contains(said, noVendor):
			absent = "it has no driver for NVIDIA GPUs: " + said
		case strings.Contains(said, wrongMode):
			inMode = said
		case refusal == nil:
			refusal = &GPURefusal{Said: said, Missing: strings.Contains(said, noHook)}
			if way == ByCDI || strings.Contains(said, noCDIName) {
				refusal.Remedy = e.SpecificationRemedy()
			}
		}
	}
	switch {
	case found != NoWay:
		return found, nil
	case refusal != nil:
		return NoWay, refusal
	case inMode != "":
		return NoWay, &GPURefusal{Said: inMode, Remedy: e.SpecificationRemedy()}
	}
	return NoWay, &GPURefusal{Said: absent, Missing: true, Lasting: true}
}

// unknownRuntime reports whether the engine's message says that it does not have the runtime.
func unknownRuntime(said string) bool {
	said = strings.ToLower(said)
	return strings.Contains(said, "unknown") && strings.Contains(said, "runtime") && strings.HasSuffix(said, RuntimeNVIDIA)
}

// emptyImage creates an image that has neither files nor a name.
func (e *Engine) emptyImage(ctx context.Context, c *client.Client) (id string, err error) {
	var files bytes.Buffer
	if err := tar.NewWriter(&files).Close(); err != nil {
		return "", err
	}
	return e.importTrialImage(ctx, c, &files, rand.Text())
}

type trial struct {
	Image           string
	Cmd, Env        []string
	Labels          map[string]string
	ExposedPorts    map[string]struct{} `json:",omitempty"`
	NetworkDisabled bool                // otherwise engines report that it was connected to a network
	HostConfig      trialHost
}

type trialHost struct {
	Binds          []string                       `json:",omitempty"`
	Tmpfs          map[string]string              `json:",omitempty"`
	Runtime        string                         `json:",omitempty"`
	DeviceRequests []DeviceRequest                `json:",omitempty"`
	PortBindings   map[string][]map[string]string `json:",omitempty"`
}

// try starts a trial container that requests the GPUs in this way, and returns the engine's
// message.
func (e *Engine) try(ctx context.Context, from string, way GPUMethod, uuids ...string) (said string, err error) {
	mark := rand.Text()
	t := trial{
		Image: from, Cmd: []string{noProgram}, NetworkDisabled: true,
		Labels: map[string]string{LabelTrial: mark}, Env: []string{VisibleDevices + "=" + strings.Join(uuids, ",")},
	}
	switch way {
	case ByRuntime, ByRuntimeCDI:
		t.HostConfig.Runtime = RuntimeNVIDIA
	case ByCDI:
		t.HostConfig.DeviceRequests = []DeviceRequest{{Driver: DriverCDI, DeviceIDs: CDINames(uuids)}}
	case ByAlias:
		t.HostConfig.DeviceRequests = []DeviceRequest{{Driver: DriverCDI, DeviceIDs: []string{cdi.Prefix + TrialAlias}}}
	case ByHook:
		t.HostConfig.DeviceRequests = []DeviceRequest{{Driver: DriverHook, DeviceIDs: uuids, Capabilities: [][]string{{"gpu"}}}}
	default:
		t.HostConfig.DeviceRequests = []DeviceRequest{{DeviceIDs: uuids, Capabilities: [][]string{{"gpu"}}}}
	}
	body, err := json.Marshal(t)
	if err != nil {
		return "", err
	}
	status, reply, err := e.change(ctx, probeTimeout, "", "/containers/create?name="+probeName+mark, body)
	e.noteLeftover(err)
	defer e.removeTrial(ctx, probeName+mark)
	if said := sentence(status, reply); err != nil || status != http.StatusCreated && unknownRuntime(said) {
		return said, err
	} else if status != http.StatusCreated { // GPUs are given only at the start
		return "", fmt.Errorf("%w: %s", errNoTrialContainer, said)
	}
	var made struct{ ID string }
	if err := json.Unmarshal(reply, &made); err != nil {
		return "", fmt.Errorf("read the engine's reply: %w", err)
	}
	e.rememberTrial(made.ID)
	status, reply, err = e.change(ctx, probeTimeout, "", "/containers/"+made.ID+"/start", nil)
	if said = sentence(status, reply); (status == http.StatusNotFound || status == http.StatusConflict) && !strings.Contains(said, noProgram) {
		return "", fmt.Errorf("start a trial container: %s", said) // a prune has removed it
	}
	return said, err
}

// CDINames returns the names of GPUs in NVIDIA's CDI specification.
func CDINames(uuids []string) (names []string) {
	for _, uuid := range uuids {
		names = append(names, KindCDI+uuid)
	}
	return names
}

// wayOf returns the way in which a container that the cluster has made asks for its GPUs. It cannot tell
// ByRuntimeCDI from ByRuntime.
func wayOf(h *container.HostConfig) GPUMethod {
	switch {
	case len(h.DeviceRequests) == 0:
		return ByRuntime
	case aliasOf(h) != "":
		return ByAlias
	case h.DeviceRequests[0].Driver == DriverCDI:
		return ByCDI
	case h.DeviceRequests[0].Driver == DriverHook:
		return ByHook
	}
	return ByRequest
}

// sentence returns the message in an engine's error reply.
func sentence(status int, reply []byte) string {
	var said struct{ Message string }
	if json.Unmarshal(reply, &said) != nil || said.Message == "" {
		return fmt.Sprintf("the engine answered %d %s", status, http.StatusText(status))
	}
	return said.Message
}

// SweepTrials removes the containers and images of trials that are not in use. No trial for GPUs may be running.
func (e *Engine) SweepTrials(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}

	ours := filters.NewArgs(filters.Arg("label", LabelTrial))
	containers, err := c.ContainerList(ctx, container.ListOptions{All: true, Filters: ours})
	if err != nil {
		return fmt.Errorf("list leftover trial containers: %w", err)
	}
	var failed []error
	fails := func(err error) {
		if err != nil && !IsNotFound(err) {
			failed = append(failed, err)
		}
	}
	active := func(labels map[string]string) bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.activeTrials[labels[LabelTrial]]
	}
	for _, left := range containers {
		if !active(left.Labels) && IsTrial(left.Labels, left.Names, left.State) {
			fails(c.ContainerRemove(ctx, left.ID, container.RemoveOptions{Force: true, RemoveVolumes: true}))
		}
	}

	images, err := e.currentImages(ctx)
	fails(err)
	for _, left := range images {
		if !left.IsTrial || left.ID == e.TrialImage() {
			continue
		}
		config, err := e.ImageConfig(ctx, left.ID)
		fails(err)
		if err == nil && !active(config.Labels) {
			// Without force, an image that a user's container was created from stays.
			if _, err := c.ImageRemove(ctx, left.ID, image.RemoveOptions{}); !errdefs.IsConflict(err) {
				fails(err)
			}
		}
	}
	if err := errors.Join(failed...); err != nil {
		return fmt.Errorf("remove leftovers of a trial: %w", err)
	}
	return nil
}

// IsTrial reports whether a container is a trial container. The label alone does not prove it,
// because containers inherit labels from images, and images from containers. A container with a
// placement, is never a trial container, nor is one that has run, but for that of [Engine.TryStart].
func IsTrial(labels map[string]string, names []string, state string) bool {
	mark := labels[LabelTrial]
	if !marked(mark) || labels[LabelPlacement] != "" || len(names) != 1 || strings.TrimPrefix(names[0], "/") != probeName+mark {
		return false
	}
	return labels[LabelStarts] == mark || state == container.StateCreated || state == container.StateDead || state == container.StateRemoving
}

// IsTrialImage reports whether an image is that of a trial: it has no name, no digest and no files.
func IsTrialImage(labels map[string]string, refs []string, size int64) bool {
	named := func(ref string) bool { return !strings.HasPrefix(ref, "<none>") }
	return marked(labels[LabelTrial]) && !slices.ContainsFunc(refs, named) && size <= probeSize
}

// marked reports whether a value of LabelTrial has the form that trials use.
func marked(value string) bool {
	return len(value) == markLength && strings.Trim(value, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}
