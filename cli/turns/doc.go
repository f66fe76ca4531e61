// Package turns puts into words how close a container is to making way, and who makes way for one in line. The lists
// of the commands and the screen of top say the same with it.
package turns
