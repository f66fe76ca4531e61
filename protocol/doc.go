// Package protocol declares what the agent and its clients must agree on beyond Docker's API: paths, headers, labels,
// kinds of refusal, and the JSON of answers. It imports only the standard library, and is the one package of the agent
// that the command line imports.
//
// Scripts and stored data rely on much of it, so no change may go unnoticed: testdata has the JSON of each
// type and the value of each constant. Fields with the tag `json:"-"` are the agent's own.
package protocol
