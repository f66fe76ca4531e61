// Package blackbox tests package images through the whole API. Beside that package's internal tests, these would make Go
// compile everything between it and apitest a second time.
package blackbox
