// Package clitest runs the command line against an imitated agent. It imports all commands, so only external
// test packages, such as container_test, can use it.
package clitest
