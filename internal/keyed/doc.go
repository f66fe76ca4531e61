// Package keyed has locks for long operations on things with names.
package keyed
