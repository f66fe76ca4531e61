// Package login has the commands that give this machine access to a cluster: login, logout and context.
package login
