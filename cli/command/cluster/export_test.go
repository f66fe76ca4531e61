package cluster

const (
	AuditTail     = auditTail
	ConfigLimit   = configLimit
	OldAuditTail  = oldAuditTail
	SnapshotLimit = snapshotLimit
)
