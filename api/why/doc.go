// Package why explains the cluster's decisions, and changes nothing. It says why a container runs
// where it does or why it waits, and where a new one could run. It also lists the queue and the
// jobs, with the reason why each entry waits or has failed.
//
// The answers name only what the caller may see. Package cluster uses the lists for its live view,
// and package notices for the jobs that have ended.
package why
