// Package week plays a lab's week in virtual time, with or without limits, for the bench and for tests.
//
// The ledger and the leader's policy in package queue are the program's own. People, containers and holders
// are a model, which moves in steps of a minute: hosts never fail, and a create or a start takes no time.
// What is measured and judged comes from that model, never from [ledger.Quotas]. Package promises has the judges.
//
// Ten users share five hosts, each with 32 cores, 256 GiB and four GPUs of one of three models:
//
//   - Nine work in notebooks during office hours, half of them on shares. 30 % stop theirs at night, 40 % answer a warning
//     with "keep", and half forget a second notebook. Some also run small shares with --rm.
//   - Each submits about one training per weekday: 1 to 24 hours on 1 to 4 GPUs, without --time. One takes 100 hours, two
//     span two hosts, 30 % need certain models, 10 % are spare and 5 % hang at their end. Half lose the work since their
//     last checkpoint when preempted. Half mount a dataset, whose copy takes 10 to 90 minutes.
//   - The tenth, the hog, submits two sweeps of 150 jobs of 2 to 6 hours. Two sweeps of 75 jobs take only cores and memory.
//     To save time, only a sweep's next 8 to 20 members are in the ledger.
//   - On Thursday, five users submit six jobs each for a deadline on Friday.
//
// A wait is within quota if all that its owner held and had queued was so at its beginning. A wait without a start counts
// until its owner gives up or the week ends.
package week
