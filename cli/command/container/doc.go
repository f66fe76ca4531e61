// Package container has the commands for containers, such as create, ps, exec, move and why, and extends
// docker's run and cp.
package container
