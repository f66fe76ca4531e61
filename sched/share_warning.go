package sched

// SharingOn returns whether the request's share would be enforced or watched on these hosts, or "" if that depends on
// the GPU that it gets.
func (r *Request) SharingOn(hosts []*Host) (way Sharing) {
	for _, h := range hosts {
		_, isAdmitted := r.Admits(h)
		for i := range h.GPUs {
			g := &h.GPUs[i]
			if !isAdmitted || !r.Takes(g) {
				continue
			}
			if way != "" && way != g.Sharing {
				return ""
			}
			way = g.Sharing
		}
	}
	return way
}

// WarnOfShare returns what a user must know about the request's share, if it has one. Way is as from
// [Request.SharingOn], and autoRemove says that a stop removes the container.
func (r *Request) WarnOfShare(way Sharing, autoRemove bool) (warnings []string) {
	if r.Share() == 0 {
		return nil
	}
	const refused, stopped = "the driver refuses more memory", "the container is stopped if it uses more while others are on that GPU"
	rest := "enforced on some GPUs (" + refused + ") and watched on others (" + stopped + ")"
	switch way {
	case SharingEnforced:
		rest = "enforced: " + refused
	case SharingWatched:
		rest = "watched: " + stopped
	}
	warnings = []string{"the GPU share of " + Bytes(r.Share()) + " is " + rest}
	if autoRemove {
		warnings = append(warnings, "with --rm, a stop for outgrowing the GPU share removes the container and its files")
	}
	return warnings
}
