package request

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/strslice"

	"ddocker/api/wire"
	"ddocker/protocol"
	"ddocker/sched"
)

var (
	// assignment matches a word that sets a variable.
	assignment = regexp.MustCompile(`^\w+=`)
	// shellCall matches a shell with the flag that makes the next word its script.
	shellCall = regexp.MustCompile(`^(ba|da|z)?sh -[a-z]*c$`)
	// scriptChoice matches a script that begins by naming GPUs literally. A script that names none, with -1 or an empty value,
	// means just that for one of its steps.
	scriptChoice = regexp.MustCompile(`^\s*(?:cd \S+ *(?:&&|;) *)?(?:export |env )?(?:\w+=\S* )*` + protocol.VariableCUDADevices + `=['"]?(\w[\w,/-]*)['"]?[\s;]`)
	// cudaIndex matches the part of a list's entry that CUDA reads as a number.
	cudaIndex = regexp.MustCompile(`^\s*[+-]?\d+`)
)

// Program has the fields of a create or an exec that can set [protocol.VariableCUDADevices].
type Program struct {
	Env             []string
	Entrypoint, Cmd strslice.StrSlice
}

// CUDAChoice is a value of [protocol.VariableCUDADevices]. A nil choice hides nothing.
type CUDAChoice struct {
	value  string
	remedy string // depends on where the value is set
}

// FindCUDAChoice returns the value that a new program gets from its command, its own variables or those of its image, or nil.
func (p *Program) FindCUDAChoice(imageEnv []string) *CUDAChoice {
	for _, command := range [][]string{slices.Concat(p.Entrypoint, p.Cmd), p.Cmd} {
		if choice, isSet := findInCommand(command); isSet {
			return choice
		}
	}

	choice := findInEnv(imageEnv, "The image sets it: replace it with -e "+protocol.VariableCUDADevices+"=0, or with 0,1 for two GPUs", nil)
	return findInEnv(p.Env, "Leave the variable out", choice)
}

// FindKeptCUDAChoice is [Program.FindCUDAChoice] for an existing container, whose variables include those of its image.
func (p *Program) FindKeptCUDAChoice() *CUDAChoice {
	choice := p.FindCUDAChoice(nil)
	if choice != nil {
		choice.remedy = "A container keeps its variables and its command: create a new one without the variable"
	}
	return choice
}

// findInEnv returns the choice that holds after these variables. A name without a value unsets it.
func findInEnv(env []string, remedy string, choice *CUDAChoice) *CUDAChoice {
	for _, variable := range env {
		switch name, value, hasValue := strings.Cut(variable, "="); {
		case name != protocol.VariableCUDADevices:
		case hasValue:
			choice = &CUDAChoice{value, remedy}
		default:
			choice = nil
		}
	}
	return choice
}

// findInCommand reports whether a command sets the variable. The choice is nil if only the command's shell can tell the value.
func findInCommand(words []string) (choice *CUDAChoice, isSet bool) {
	const remedy = "Take it out of the command"
	if len(words) > 2 && shellCall.MatchString(path.Base(words[0])+" "+words[1]) {
		if found := scriptChoice.FindStringSubmatch(words[2]); found != nil {
			choice = &CUDAChoice{found[1], remedy}
		}
		return choice, strings.Contains(words[2], protocol.VariableCUDADevices+"=")
	}

	if len(words) > 0 && path.Base(words[0]) == "env" {
		words = words[1:]
	}
	if program := slices.IndexFunc(words, func(word string) bool { return !assignment.MatchString(word) }); program > 0 {
		choice = findInEnv(words[:program], remedy, nil)
	}
	return choice, choice != nil
}

// CheckRequest refuses a choice that hides all GPUs on any of the hosts that could grant the request.
func (c *CUDAChoice) CheckRequest(r *sched.Request, hosts []*sched.Host) error {
	if !r.AllGPUs {
		var uuids []string
		for _, w := range r.GPUs {
			uuids = append(uuids, w.UUID)
		}
		return c.CheckGrant(uuids)
	}

	for _, h := range hosts {
		var uuids []string
		for i := range h.GPUs {
			uuids = append(uuids, h.GPUs[i].UUID)
		}
		if _, isAdmitted := r.Admits(h); isAdmitted && c.hidesAll(uuids) {
			return wire.Invalid("on host %s, %s, or choose another host with --node", h.Name, c.explain(len(uuids)))
		}
	}
	return nil
}

// CheckGrant refuses a choice that hides all these GPUs. A UUID is empty if the cluster has yet to choose that GPU.
func (c *CUDAChoice) CheckGrant(uuids []string) error {
	if c.hidesAll(uuids) {
		return wire.Invalid("%s", c.explain(len(uuids)))
	}
	return nil
}

// hidesAll follows CUDA, which ends the list at the first entry that is no GPU, and finds none if an entry is repeated.
func (c *CUDAChoice) hidesAll(uuids []string) bool {
	if c == nil || len(uuids) == 0 || strings.HasPrefix(c.value, "MIG-GPU-") { // only the driver knows the older names of MIG devices
		return false
	}

	var visible []int
	for entry := range strings.SplitSeq(c.value, ",") {
		index, err := strconv.Atoi(strings.TrimSpace(cudaIndex.FindString(entry)))
		if err != nil {
			index = slices.IndexFunc(uuids, func(uuid string) bool { return gpuUUID.MatchString(entry) && strings.HasPrefix(uuid, entry) })
		}
		if index < 0 || index >= len(uuids) {
			break
		}
		if slices.Contains(visible, index) {
			return true
		}
		visible = append(visible, index)
	}
	return len(visible) == 0
}

// explain says why the choice hides all of so many GPUs, and what to do.
func (c *CUDAChoice) explain(count int) string {
	hidden, numbers := "its only GPU", "this one is 0"
	if count > 1 {
		hidden, numbers = fmt.Sprintf("all its %d GPUs", count), fmt.Sprintf("these are 0 to %d", count-1)
	}

	reason := "a container sees only its own GPUs and counts them from 0, so " + numbers
	if first, _, _ := strings.Cut(c.value, ","); gpuUUID.MatchString(first) {
		reason = "a container sees only its own GPUs, and only --gpus device=UUID gives it a certain one"
	} else if first == "" || first == "-1" {
		reason = "that value means no GPU to CUDA"
	}
	return fmt.Sprintf("%s=%.60q would keep the container from using %s: %s. %s", protocol.VariableCUDADevices, c.value, hidden, reason, c.remedy)
}
