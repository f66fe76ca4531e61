// Package doctor judges what is wrong with hosts and with the cluster, and says what ends it.
//
// It only decides: package probe gathers the [Facts] of a machine, and package checkup those of the
// network and the ledger. Each host judges its own facts with [JudgeHost], and hands out a [Report].
// What shows only when hosts are compared is judged from their reports, by [JudgeCluster].
//
// checks.go has the table of all checks. A new check is a row there, a function, and a name in
// docs/admin/monitoring.md#what-doctor-checks. It must need no setting, and must be silent where nothing can be
// repaired. What does no harm yet, or is a price that an administrator may accept, is a note.
package doctor
