// Command progress reads the output of go test -json. It prints each package when it ends, the output
// of tests that fail, and twice a minute what is running. Plain go test says nothing until the first
// package of its list has ended.
//
//	go test -json ./... | go run ./test/progress NUMBER-OF-PACKAGES
package main
