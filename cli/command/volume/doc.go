// Package volume extends docker's volume commands with backups, copies and moves.
package volume
