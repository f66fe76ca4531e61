// Package report gathers one host's part of "ddocker doctor --report", and keeps the agent's latest log lines for it.
// It works with and without a running agent.
package report
