// Package enginetest has a Docker Engine that runs in memory: the [Twin]. It implements Docker's
// HTTP API a second time, for tests with whole clusters in virtual time and for benchmarks.
//
// Only tests and the programs below test may import it. It imports no other package of this module,
// so a Twin knows no more about ddocker than a real engine does. The example of package engine shows
// how to connect to one.
//
// A Twin has the routes for images, and those that affect what a container holds. It answers with
// moby's own status codes and messages: a contract test runs the same cases against a Twin and a
// real engine. A container runs until it is stopped. Only the programs echo, true, false and cat are
// really run.
//
// Images are real too. An ID is the digest of a configuration, which has the digests of the layers,
// so an image can be saved, checked, and loaded into another engine.
//
// A Twin can be slow, hang, report an error after a success, restart, and run out of disk space: see
// SetLatency, Hang, FailAfterSuccess, Restart and SetDisk. Like a real engine, it completes a change
// that it has accepted even if the client is gone. Violations returns the resources that two running
// containers have held at the same time.
package enginetest
