// Package access is the user's end of the ways into a container: forwarded ports ([Forward]), an ssh
// server on standard input and output ([ServeSSH]), and the settings that make ssh start it
// ([Install]). Package container has the commands and their flags.
//
// The ssh server runs on the user's own machine, as a child of ssh, and opens no port. So it asks for
// no key: it turns each request of the client into a request to the cluster, which knows the user.
package access
