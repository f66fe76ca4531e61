// Package house has the tests of the house rules, which hold for the whole repository, and of the repository's
// shell scripts. docs/dev/developing.md explains the rules.
package house
