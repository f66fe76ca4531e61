// Package promises judges what the queue promises to users. It shares no code with the queue: a test describes a moment
// as a [Cluster], and the judges search all choices.
//
//   - A request within its quota gets room, and no owner loses their quota for it: [Cluster.FindVictims] and [Cluster.MayStop].
//   - Later work does not keep the first request in the queue from a free GPU: [Overtaking].
//   - Containers that are never preempted stay within the hard limit: [Cluster.ExceedsHardLimit].
//
// Who is first follows from the manual's rules, from when the requests have joined the queue, and from the starts that [Turns] has
// seen. No test uses "queue first", so the judges do not know its rules.
package promises
