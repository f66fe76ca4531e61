// Package gpu reports which NVIDIA GPUs this host has, how busy they are, and which processes use
// them.
//
// Package agent runs a [Reader]. Package node decides from its [State] which GPUs
// containers may get, and api shows it to users. [Simulated] takes the place of a Reader in tests.
// The package knows nothing of containers' owners or reservations. It is the only one that may
// import NVIDIA's packages.
//
// # The child process
//
// NVML, the driver's library, is never called in the agent's own process. If a driver lacks a
// function, calling it ends the whole process, and no recover can prevent that. So the Reader starts
// the same binary as a child process, which runs [Child] and prints what it reads every two seconds.
// If the child dies, hangs or falls silent, the GPUs are unknown for a while, and the agent goes
// on. A function that is missing in an old driver's library is looked up first and then not called,
// so only its reading is missing.
//
// # Processes
//
// NVML reports process IDs of the host, even to a program in another PID namespace. So the agent
// must run in the host's PID namespace. In another one it would not find the GPUs' processes in its
// /proc, or would report an unrelated process that has the same ID there. If the host's /proc is
// mounted with hidepid, the agent must run as root.
package gpu
