// Package week plays a lab's week in virtual time, with or without limits, for the bench and for tests.
//
// The ledger and the leader's policy in package queue are the program's own. People, containers and holders
// are a model, which moves in steps of a minute: hosts never fail, and a create or a start takes no time.
// What is measured and judged comes from that model, never from [ledger.Quotas]. Package promises has the judges.
package week
