// Package usage knows for how long each container of this host has done no work: [Meter.Activities] is the one answer
// to that. It also counts who held the GPUs, how much they worked, and who waited in the queue, and keeps these sums for a year.
// While a member of a job runs, it keeps the peaks of its memory, how much its GPUs work, and what holds them back.
//
// Package agent runs a [Meter]. Package api asks the meters of all hosts the same [Query] and adds
// up their rows. A meter also keeps copies of the days of other meters, so that the hours of a host
// outlive it. Nothing of this is in the replicated log.
//
// Lengths of time come from the monotonic clock. The wall clock only chooses the quarter of an hour
// to which they are added, so a clock that jumps neither makes nor loses time. Time in which the
// agent does not run is not counted.
package usage
