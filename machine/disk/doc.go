// Package disk measures the file systems of the Docker Engine, has the one rule for how full they may get, and hands out
// their space: see [Room].
package disk
