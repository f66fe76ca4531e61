// Package apiclient sends requests to an agent and turns its refusals into errors. It has the requests that
// the commands of several nouns share. Package command chooses the agent and dials.
package apiclient
