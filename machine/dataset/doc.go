// Package dataset stores versions of datasets on this host's disk, and copies them between hosts. It knows nothing of the ledger.
//
// A version is made in drafts/ or fetched into partial/, synced, and renamed to versions/ID. Each of these directories has:
//
//	files/        what containers mount
//	manifest      the records and entries, as a list of package filestream; its SHA-256 is the version's digest
//	version.json  the version, and when it arrived
//	stamp         empty; its time is that of the last work, or of the last verification
//	whole         a link to ".", through which containers reach files/; missing from a failed check until the repair
//
// Nothing that is already on the disk enters a version without being hashed, so interrupted work needs no journal.
package dataset
