package names

import (
	"errors"
	"fmt"

	"ddocker/machine/engine/inside"

	"golang.org/x/sys/unix"
)

// Check returns why this host cannot serve names, and what would help. It tries in a namespace of its
// own. The gate is required: without it, programs that look up a peer at their start would fail.
func Check() error {
	err := inside.OnThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("the agent may not enter the networks of containers (%w): run it as root", err)
		}
		s, err := openSockets("")
		if err != nil {
			return fmt.Errorf("the kernel cannot redirect the DNS queries of containers (%w): "+
				"boot Linux 5.12 or later with the modules nf_tables, nft_chain_nat, nft_nat and nft_ct, and conntrack zones", err)
		}
		s.close()
		return nil
	})
	if err != nil {
		return err
	}
	events, err := openFanotify()
	if err == nil {
		defer events.Close()
		// The kernel checks the kind of event before it misses the mark.
		if err = changeMark(events, unix.FAN_MARK_REMOVE, "/"); errors.Is(err, unix.ENOENT) {
			return nil
		}
	}
	return fmt.Errorf("the agent cannot hold a container's first look-up (fanotify: %w): "+
		"run it as root, outside any container, on a kernel with CONFIG_FANOTIFY_ACCESS_PERMISSIONS", err)
}
