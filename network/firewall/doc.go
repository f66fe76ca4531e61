// Package firewall says what a host's iptables rules do with a client of a published port.
//
// [Read] takes a [Host] from the kernel. It can be sent to other hosts as JSON, and judges clients
// without any I/O. A match that needs more than addresses, ports and interfaces, such as an ipset or
// a rate, may or may not apply: if the outcome depends on it, the [Verdict] is [Unsure].
package firewall
