//go:build !linux || !cgo

package main

import "ddocker/cli/command"

// completeEnv leaves the agent out: it needs Linux, and cgo for NVIDIA's library.
func completeEnv(env *command.Env) { env.ClientOnly = true }
