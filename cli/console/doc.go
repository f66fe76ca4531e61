// Package console reads from the user and writes to the user: it asks questions, and escapes text that could
// control a terminal.
package console
