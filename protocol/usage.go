package protocol

// Usage is the answer of GET /ddocker/usage. Without parameters it has the last seven days by user.
type Usage struct {
	Rows []UsageRow
	// Missing are the hosts whose hours are not in the rows, or not all of them.
	Missing []MissingUsage
}

// MissingUsage names a host whose hours are missing. Why continues "host NAME": "does not answer".
type MissingUsage struct{ Host, Why string }

// UsageGroup says what a row is about. Fields by which the query does not group are empty. So is the
// User of GPUs that were free.
type UsageGroup struct {
	User, Model, Host string
	Day               string // 2006-01-02
}

// UsageRow has the sums of a group, in seconds. Two GPUs for one second are two seconds.
type UsageRow struct {
	UsageGroup
	Held float64
	// Measured is the part of Held for which the driver reported a utilization, and Worked the part
	// of Measured in which a kernel ran.
	Measured, Worked float64
	Waited           float64 // by containers in the queue, each counted by itself
	Free             float64
	// Idle is the part of Held in which the container was idle: see [Activity]. Stored days may have none.
	Idle float64 `json:"Asleep"`
}
