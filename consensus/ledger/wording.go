package ledger

// wording is a text that can enter the replicated state, as in the refusal of a command with a request ID. Replicas of all
// releases must store the same bytes, so the level chooses the form. Neither form may change without a new level.
type wording struct{ text, before19 string }

// say returns the form of a text for the ledger's level.
func (l *Ledger) say(w wording) string {
	if l.level < level19 {
		return w.before19
	}
	return w.text
}

// The queue. Refusals do not name the containers in it: the caller may not be allowed to see them.
var (
	keptWords      = wording{"reserved for a queued container", "kept for a container that stands in line"}
	neededWords    = wording{"needed by a queued container", "needed by a container that stands in line"}
	queuedWords    = wording{`container %s is queued, and starts by itself when resources are free: see "ddocker queue"`, "container %s stands in line, and starts when it is its turn"}
	notQueuedWords = wording{"the container is not queued", "the container does not stand in line"}
	notReadyWords  = wording{"the container is not queued, or is still being created (record %s)", "placement %s does not stand in line, or its container is not made yet"}
	victimsWords   = wording{"the containers to preempt have changed (record %s)", "the containers in the way of placement %s have changed"}
	gangFullWords  = wording{"job %s needs free resources on %d hosts", "job %s needs room on %d hosts"}
	noMemberWords  = wording{
		`job %s is missing its member of rank %d: repeat "ddocker submit" with --name %[1]s to add it`,
		`job %s lacks its member of rank %d: the same "ddocker submit" with --name %[1]s adds it`,
	}
)

// Containers and GPUs.
var (
	releasedWords = wording{"the container has been removed in the meantime (record %s)", "placement %s has been released"}
	goneWords     = wording{"the container has been removed or moved in the meantime (record %s)", "placement %s has been released or has moved"}
	movedWords    = wording{"the container has moved to another host (record %s)", "placement %s has moved to another host"}
	unplacedWords = wording{"the resources of container %s on host %s are not recorded yet: try again in a moment", "container %s has no place on host %s yet: try again in a moment"}
	replacedWords = wording{"another container has replaced it", "another container has taken its place"}
	remadeWords   = wording{"it was recreated with other GPUs in the meantime", "it was made anew for other GPUs meanwhile"}
	limitsWords   = wording{
		"cannot change the limits of container %s to %s: %s (counting what the container already has as free)",
		"cannot change the limits of container %s to %s: %s (the container's present share counts as free)",
	}
	overLimitWords = wording{
		`%s; this container asks for %s: ask for fewer, or run it without --rm and compose, for example with "ddocker submit"`,
		`%s; this one asks for %s: ask for fewer, or run it without --rm and compose, such as with "ddocker submit"`,
	}
	atLimitWords = wording{
		`%s; such containers already hold %s, and this one asks for %s more: see "ddocker ps --filter label=%s"`,
		`%s; others hold %s, and this one asks for %s more: see "ddocker ps --filter label=%s"`,
	}
	sameUUIDWords = wording{"another GPU of the host has the same UUID", "another card of the host has the same UUID"}
	twoHostsWords = wording{", but a GPU can only be in one machine", ", but a card can only be in one machine"}
)

// Backups.
var (
	newerWords        = wording{"container %s has a newer backup by now: try again", "container %s has got a newer copy meanwhile: try again"}
	noBackupWords     = wording{"no other host has a backup of container %s", "no other host has a copy of container %s"}
	restoreWords      = wording{"%s its backup of %s UTC on host %s", "%s its copy of %s UTC on host %s"}
	inconsistentWords = wording{
		"the only backup of container %s is inconsistent: leave out --consistent to use it anyway",
		"the only copy of container %s is inconsistent: leave out --consistent to use that copy",
	}
	cannotRunWords = wording{"host %s has the backup of container %s, but cannot run it: %s", "host %s has the copy of container %s, but cannot run it: %s"}
)

// Networks.
var (
	noSpansWords    = wording{"it cannot join multi-host networks: ", "no network spreads to it: "}
	unjoinableWords = wording{"network %s cannot be extended to it, because of host %s: %s", "network %s cannot spread to it, because of host %s: %s"}
	sharedNetWords  = wording{"other containers there use network %s, which is limited to one host (%s)", "other containers there use network %s, which does not spread (%s)"}

	plainNetWords = wording{
		`it was created with plain docker: for a multi-host network, create a new one with "ddocker network create"`,
		"it was made with plain docker: for a network that spreads over hosts, create a new one through the cluster",
	}
	labelNetWords  = wording{"its label ddocker.spread=false limits it to one host", "its label ddocker.spread=false keeps it there"}
	driverNetWords = wording{
		"for a multi-host network, create a new one with the driver bridge and its usual options",
		"for a network that spreads over hosts, create a new one with the driver bridge and its usual options",
	}
	addressesNetWords = wording{
		"for a multi-host network, create a new one without --ip-range and --aux-address, and with at most one subnet of 64 or more addresses for each IP version",
		"for a network that spreads over hosts, create a new one without --ip-range and --aux-address, and with at most one subnet of 64 or more addresses for each IP version",
	}
	poolNetWords = wording{
		`no subnet of network_pool was free for it: see "ddocker doctor", then create a new one to get a multi-host network`,
		`no subnet of network_pool was free for it: see "ddocker doctor", then create a new one, which spreads over hosts`,
	}
	oldNetWords = wording{
		"it was created before the cluster had multi-host networks: create a new one",
		"it is older than networks that spread over hosts: create a new one, which does",
	}
)
