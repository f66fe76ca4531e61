// Package views leads containers through their states, and compares what every view says with a recording.
//
// After a deliberate change, run "go test ./test/views -update" and read the difference in testdata.
package views
