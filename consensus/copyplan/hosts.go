package copyplan

import (
	"time"

	"ddocker/consensus/ledger"
)

// Patience is how long the copies of a silent host still count. A reboot takes less.
const Patience = 10 * time.Minute

// Hosts says what each host is good for at one moment. It is valid as long as its ledger is.
type Hosts struct {
	Ledger *ledger.Ledger
	// Alive reports whether a node's agent is believed to answer.
	Alive func(node string) bool
	// SilentSince has the hosts that did not serve at the last look. Any other silence has only begun, so a caller that does not
	// watch the hosts leaves out this field and Now.
	SilentSince map[string]time.Time
	Now         time.Time
}

// Serves reports whether a host hands out its copies: its agent and its engine answer. It may be drained, or start no containers.
func (h Hosts) Serves(node string) bool {
	n := h.Ledger.Node(node)
	return n != nil && n.Observed.Unschedulable != ledger.EngineSilent && h.Alive(node)
}

// Counts reports whether the copies on a host need no replacement. Before another copy is deleted, the host must also serve.
func (h Hosts) Counts(node string) bool {
	n := h.Ledger.Node(node)
	return n != nil && n.Drained == "" && h.SilentFor(node) < Patience
}

// IsOpen reports whether a host would take further copies if it had the space.
func (h Hosts) IsOpen(node string) bool {
	return h.Serves(node) && h.Ledger.Node(node).Unschedulable() == ""
}

// Accepts reports whether a host may be asked to take a further copy. Only the host knows whether that copy fits.
func (h Hosts) Accepts(node string) bool {
	return h.IsOpen(node) && !h.Ledger.HasFullDisk(node)
}

// SilentFor returns how long a host has not served, or 0 if it does.
func (h Hosts) SilentFor(node string) time.Duration {
	since, wasSilent := h.SilentSince[node]
	if !wasSilent || h.Serves(node) {
		return 0
	}
	return h.Now.Sub(since)
}

// FindSilent returns the SilentSince for the next look.
func (h Hosts) FindSilent() map[string]time.Time {
	silent := map[string]time.Time{}
	for _, host := range h.Ledger.Hosts() {
		if !h.Serves(host.ID) {
			silent[host.ID] = h.Now.Add(-h.SilentFor(host.ID))
		}
	}
	return silent
}
