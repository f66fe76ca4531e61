package create

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/cdi"
	"ddocker/sched"
)

// The limit of a share is in the container's alias, where no commit finds it. The body keeps other values away from
// NVIDIA's hook, and tells programs the size.

const (
	variableShareSize     = "DDOCKER_GPU_SHARE_MIB"
	variableShareFraction = "DDOCKER_GPU_SHARE_FRACTION"
	// contextMemory is left for the CUDA context and libraries, which frameworks do not count in their limits. It is in bytes.
	contextMemory = 768 << 20
)

// poolFraction returns the part of the GPU's memory that a framework may allocate within a share, rounded down.
func poolFraction(s sched.Share) string {
	pool := s.Bytes - min(contextMemory, s.Bytes/2)
	return fmt.Sprintf("0.%03d", pool*1000/max(s.Total, s.Bytes, 1))
}

// frameworkVariables keep TensorFlow and JAX from taking most of a GPU at their start, and JAX within its share. TensorFlow
// has no variable for a limit. Env has the variables of the user and the image, which win.
func frameworkVariables(s sched.Share, env []string) []string {
	variables := []string{"TF_FORCE_GPU_ALLOW_GROWTH=true", "XLA_PYTHON_CLIENT_PREALLOCATE=false"}
	if !setsVariable(env, "XLA_CLIENT_MEM_FRACTION") { // the newer name: JAX fails if both are set
		variables = append(variables, "XLA_PYTHON_CLIENT_MEM_FRACTION="+poolFraction(s))
	}
	return slices.DeleteFunc(variables, func(variable string) bool { return setsVariable(env, nameOf(variable)) })
}

// hasOutdatedFraction reports whether a container's variables were written for a GPU of another size.
func hasOutdatedFraction(has engine.Details, s sched.Share) bool {
	return !s.IsZero() && setsVariable(has.ForShare, variableShareFraction) && !slices.Contains(has.ForShare, variableShareFraction+"="+poolFraction(s))
}

// isLimitable reports whether a container of this placement has its share enforced if it gets an alias.
func (n *Creator) isLimitable(p *ledger.Placement) bool {
	limit, _ := n.GPUs.LimitOf(p.Grant.GPUs, p.Request.Share())
	return limit > 0
}

// writeShare replaces the variables and labels that the cluster has written for an earlier share by those that the container
// needs now. The body names its image as this engine knows it.
func (n *Creator) writeShare(body []byte, p *ledger.Placement, enforced bool) ([]byte, error) {
	share := p.Request.Share()
	hasLabel := func(name string) bool { return bytes.Contains(body, []byte(name)) }
	if share == 0 && !hasLabel(engine.LabelShareVariables) && !hasLabel(engine.LabelShareSize) {
		return body, nil
	}
	var said struct{ Image string }
	if err := json.Unmarshal(body, &said); err != nil {
		return nil, err
	}
	image, err := n.Cfg.Engine.ImageConfig(n.Life, said.Image)
	if err != nil && !engine.IsNotFound(err) { // otherwise the create says so
		return nil, err
	}
	return editBody(body, func(env []string, labels map[string]string) []string {
		labels[engine.LabelShareSize] = fmt.Sprintf("%s:%d", p.ID, share) // also 0, because the image may have an earlier size
		earlier := strings.Fields(labels[engine.LabelShareVariables])
		env = slices.DeleteFunc(env, func(variable string) bool { return slices.Contains(earlier, variable) })
		if delete(labels, engine.LabelShareVariables); share == 0 {
			return env
		}
		var written []string
		for _, name := range []string{cdi.VariableLimit, cdi.VariableRequest} {
			if env = dropVariables(env, name); setsVariable(image.Env, name) {
				written = append(written, name) // without a value, an engine unsets the image's variable
			}
		}
		written = append(written, fmt.Sprintf("%s=%d", variableShareSize, share>>20), variableShareFraction+"="+poolFraction(p.Grant.Share))
		// An engine cannot change a container's variables. So one that was made with an enforced share lacks these until it is
		// recreated, even if its share is only watched by then.
		if !enforced {
			written = append(written, frameworkVariables(p.Grant.Share, slices.Concat(env, image.Env))...)
		}
		for _, variable := range written {
			env = dropVariables(env, nameOf(variable))
		}
		labels[engine.LabelShareVariables] = strings.Join(written, " ")
		return append(env, written...)
	})
}

func setsVariable(env []string, name string) bool {
	return slices.ContainsFunc(env, func(variable string) bool { return strings.HasPrefix(variable, name+"=") })
}

// warnOfShare adds to the engine's reply to a create how the container is kept within its share, if it has one.
func (n *Creator) warnOfShare(reply []byte, c *ReadyCreate, asked []byte) []byte {
	var said struct{ HostConfig struct{ Runtime string } }
	p, way := c.p, sched.SharingWatched
	standsForOthers := p.Job != nil && p.Job.Index > 0 // users see the warnings of only one member of a sweep
	switch {
	case p.Request.Share() == 0, json.Unmarshal(asked, &said) != nil, engine.ByNVIDIA(said.HostConfig.Runtime):
	case p.Waits() || standsForOthers:
		way = ledger.See(n.Cfg.Log, func(l *ledger.Ledger) sched.Sharing { return p.Request.SharingOn(l.Hosts()) })
	case c.enforced:
		way = sched.SharingEnforced
	}
	for _, warning := range p.Request.WarnOfShare(way, p.AutoRemove) {
		reply = addWarning(reply, warning)
	}
	return reply
}
