// Package blackbox tests package command through the whole command line. Beside that package's internal tests, these would make Go
// compile everything between it and clitest a second time.
package blackbox
