// Package queuetext puts into words how close a container is to preemption, and why one is queued. The lists
// of the commands and the screen of top say the same with it.
package queuetext
