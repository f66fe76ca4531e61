// Package status says what a container is doing, why, and what its owner can type. Lists, inspections, explanations, jobs, the
// queue, the page, notices, metrics and doctor format its answers, and derive none of their own.
//
// It does no I/O and decides nothing: the caller brings the ledger and what the hosts have said.
package status
