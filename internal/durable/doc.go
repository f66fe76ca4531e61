// Package durable writes files so that they survive a crash of the machine. All of ddocker's data
// files are written with it. It knows nothing of what is in them.
package durable
