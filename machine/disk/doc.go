// Package disk measures the file systems of the Docker Engine, and has the one rule for how full they may get.
package disk
