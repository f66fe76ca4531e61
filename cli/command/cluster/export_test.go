package cluster

const (
	AuditTail     = auditTail
	ConfigLimit   = configLimit
	SnapshotLimit = snapshotLimit
)
