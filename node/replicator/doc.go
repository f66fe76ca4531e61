// Package replicator asks other hosts to fetch the copies of images and datasets that package copyplan finds due.
package replicator
