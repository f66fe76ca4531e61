package request

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// The bounds of a failover's delay. In less than minFailover, a few lost packets look like a dead machine.
const (
	minFailover = 5 * time.Second
	maxFailover = 7 * 24 * time.Hour
)

// Failover returns how long the container's machine must be silent until another host starts the container, or 0.
func (spec *Spec) Failover() (time.Duration, error) {
	text, set := spec.Labels[protocol.LabelFailover]
	if !set || spec.Labels[protocol.LabelOneOff] == "True" { // "compose run" passes on the labels of the service
		return 0, nil
	}
	var delay time.Duration
	switch word := strings.ToLower(strings.TrimSpace(text)); {
	case slices.Contains([]string{"false", "no", "off", "0"}, word):
		return 0, nil
	case spec.NamesNoDelay():
		delay = spec.defaultFailover()
	default:
		if _, err := strconv.Atoi(word); err == nil {
			word += "s"
		}
		var ok bool
		if delay, ok = protocol.ParseDuration(word); !ok || delay < minFailover || delay > maxFailover {
			return 0, fmt.Errorf("--failover and the label ddocker.failover take true, false or a delay from 5s to 7d, such as 30s or 5m, not %q", text)
		}
	}
	switch {
	case spec.HostConfig.AutoRemove:
		return 0, errors.New("a container with --rm cannot fail over, because it is deleted when it ends: leave out --rm or --failover")
	case spec.Labels[protocol.LabelJobNodes] != "":
		return 0, errors.New("a multi-node job cannot fail over: leave out --failover, and use --retries N to restart the job after a failure")
	}
	return delay, nil
}

// NamesNoDelay reports whether the label of a failover, if there is one, leaves the delay to the cluster.
func (spec *Spec) NamesNoDelay() bool {
	word := strings.ToLower(strings.TrimSpace(spec.Labels[protocol.LabelFailover]))
	return slices.Contains([]string{"", "true", "yes", "on", "1"}, word)
}

func (spec *Spec) defaultFailover() time.Duration {
	every, _ := spec.Backup() // the create fails for an invalid one
	_, isJob := spec.Labels[protocol.LabelJob]
	return ledger.UsualDelay(every > 0, isJob)
}
