// Package selftest runs "ddocker doctor --gpus" on one host.
//
// The host's agent runs the test, because it has a program for the host's architecture, and can clean up after a client
// that is gone. It makes containers through the cluster's API, so they meet the same rules and code as users' containers.
package selftest
