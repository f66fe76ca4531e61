// Package results makes the table that compares the members of jobs: what was different about each, beside the numbers of its
// last line. "ddocker jobs" and the web page only lay it out.
package results
