// Package table prints lists and single answers as --format, --quiet and the terminal's width ask, and has
// the flags and cells that lists share.
package table
