// Package dataset has the commands that create, list, copy and remove datasets.
package dataset
