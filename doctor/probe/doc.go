// Package probe gathers the facts of this machine for package doctor. It judges nothing and changes
// nothing.
//
// Any file, any program and the engine may hang, and a call into a dead network file system cannot be
// interrupted. So each part of a look runs in a goroutine of its own, which is left behind when the
// time is over. A part that still hangs is not started again: it costs one thread, however often the
// machine is looked at.
package probe
