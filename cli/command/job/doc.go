// Package job has "ddocker submit", "ddocker jobs" and "ddocker queue", and extends docker's logs to jobs.
package job
