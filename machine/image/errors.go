package image

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	units "github.com/docker/go-units"

	"ddocker/machine/disk"
	"ddocker/protocol"
)

var (
	// errStalled means that a holder sent nothing for stallTimeout.
	errStalled = fmt.Errorf("no data for %s", stallTimeout)
	// errAbandoned ends a transfer whose callers have all left.
	errAbandoned = errors.New("all requests for the image were cancelled")
	// errStopped ends all transfers when this host's agent stops.
	errStopped = errors.New("the agent is stopping")
	// errArchiveClosed tells the packer that the engine has stopped reading.
	errArchiveClosed = errors.New("the engine has stopped reading the archive")
)

// NoSpaceError means that the missing layers of an image do not fit on the disk of this host's engine.
type NoSpaceError struct {
	disk.Lack // has only Need if the engine has run out of space during the load
}

// Error says what the disk lacks.
func (e *NoSpaceError) Error() string {
	const advice = `: see "ddocker system df -v" for what can be removed`
	size := func(bytes int64) string { return units.HumanSize(float64(bytes)) }
	switch e.Shortage {
	case protocol.ShortOfInodes:
		return "Docker's disk has too few inodes for the files of the image" + advice
	case protocol.ShortOfSpace:
		return fmt.Sprintf("Docker's disk has %s free, of which %s can be used, but copying the image needs %s", size(e.Free), size(e.Usable), size(e.Need)) + advice
	}
	return "Docker's disk is full, and copying the image needs " + size(e.Need) + advice
}

// IsNoSpace reports whether an error wraps a *NoSpaceError.
func IsNoSpace(err error) bool {
	_, is := errors.AsType[*NoSpaceError](err)
	return is
}

// UnavailableError means that no node could send an image.
type UnavailableError struct {
	// ID is the image's ID.
	ID string
	// Failures lists the nodes that were asked and why each failed, in the order of their last
	// attempts. It is empty if no node is known to have the image.
	Failures []HolderFailure
}

// HolderFailure is one node's reason for not sending an image.
type HolderFailure struct {
	Node string
	Err  error
}

// Error names each node and its error.
func (e *UnavailableError) Error() string {
	if len(e.Failures) == 0 {
		return fmt.Sprintf("no reachable host has image %s: see \"ddocker nodes\"", short(e.ID))
	}
	reasons := make([]string, len(e.Failures))
	for i, f := range e.Failures {
		reasons[i] = fmt.Sprintf("node %s: %v", f.Node, f.Err)
	}
	return fmt.Sprintf("no host could provide image %s: %s", short(e.ID), strings.Join(reasons, "; "))
}

// Unwrap returns the nodes' errors.
func (e *UnavailableError) Unwrap() []error {
	errs := make([]error, len(e.Failures))
	for i, f := range e.Failures {
		errs[i] = f.Err
	}
	return errs
}

// falseError means that a node's answer cannot be true. The node is not asked again.
type falseError struct{ what string }

func (e *falseError) Error() string { return e.what }

func falsehood(format string, args ...any) error { return &falseError{fmt.Sprintf(format, args...)} }

// damagedError means that a layer arrived completely, but with another digest. The load that
// contains it is useless; a new one may be started.
type damagedError struct{ layer, got string }

func (e *damagedError) Error() string {
	return fmt.Sprintf("layer %s arrived damaged: its digest is %s", short(e.layer), short(e.got))
}

// disputedError means that the remaining holders report other layer sizes than the node that
// described the image. Another node may describe it.
type disputedError struct{ err error }

func (e *disputedError) Error() string { return e.err.Error() }
func (e *disputedError) Unwrap() error { return e.err }

// short abbreviates a digest for messages.
func short(digest string) string {
	_, hex, found := strings.Cut(digest, ":")
	if found && len(hex) > 12 {
		return hex[:12]
	}
	return digest
}

// fullDisk reports whether an engine's error means that its disk is full. Engines return it as
// text.
func fullDisk(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || strings.Contains(err.Error(), syscall.ENOSPC.Error()) ||
		strings.Contains(err.Error(), syscall.EDQUOT.Error())
}
