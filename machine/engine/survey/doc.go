// Package survey asks a Docker Engine what the checks of "ddocker doctor" need to know. It only
// reads. Callers limit the time with their contexts.
package survey
