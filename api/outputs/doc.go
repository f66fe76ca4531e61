// Package outputs turns the results of ended jobs into versions of datasets.
//
// Every host works out from the ledger and from gossip which host is to collect a version, so nothing records that choice, and
// the next host takes over when one dies. If two hosts disagree, both collect, and the ledger takes the first result.
package outputs
