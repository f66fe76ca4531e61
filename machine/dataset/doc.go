// Package dataset stores versions of datasets on this host's disk, and copies them between hosts. It knows nothing of the ledger.
package dataset
