// Package batch is what "ddocker submit" and "ddocker jobs" decide without a cluster: which members a sweep has, what
// a job's name and exit code are, and where the files of a member go.
package batch
