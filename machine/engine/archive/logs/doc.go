// Package logs answers GET /containers/{id}/logs from a container's log files, as Docker's engine does for a stopped container.
//
// Where engines differ, it follows the newest. The exception is a damaged file, of which it shows every entry that it can read.
package logs
