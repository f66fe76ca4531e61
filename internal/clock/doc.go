// Package clock waits for time to pass. It is for loops that must end with their context.
package clock
