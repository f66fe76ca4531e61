// Package copyplan decides which stored copies count, and where the next copy of an image or a dataset goes.
//
// A copy stops counting when its host is drained, or has been silent for [Patience]. Any host that answers hands out its copies.
// The package only reads the ledger, and has no clock or I/O.
package copyplan
