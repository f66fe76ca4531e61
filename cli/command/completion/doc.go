// Package completion has "ddocker completion", and completes the names of containers, images and hosts for
// other commands.
package completion
