package protocol

import "time"

// Account is who the caller is, and what the caller's containers hold.
type Account struct {
	User, Role string
	// Held counts stopped containers, too, unless they have released their resources.
	Held Resources
	// Limits is nil if the cluster has none.
	Limits *UserLimits `json:",omitempty"`
	Exact  *ExactGPUs  `json:",omitempty"`
	// ExpiringLogins has a sentence for each login that ends soon.
	ExpiringLogins []string `json:",omitempty"`
}

// ExactGPUs has the numbers of GPUs with their fractions, which [Account] has rounded up. A limit is nil if there is none.
type ExactGPUs struct {
	Held                     float64
	Quota, HardLimit         *float64
	QuotaUsed, HardLimitUsed float64
}

// Resources are the amounts that containers hold or ask for. MilliCPU and Memory are 0 without a limit.
type Resources struct {
	MilliCPU int64 `json:",omitempty"`
	Memory   int64 `json:",omitempty"` // bytes
	GPUs     int   `json:",omitempty"`
	// GPUShare is set for a container that has only so many bytes of its one GPU.
	GPUShare int64 `json:",omitempty"`
}

// UserLimits are the limits of one user.
type UserLimits struct {
	// GPUs is the quota, and HardGPUs the limit for containers that are never preempted. They are nil for no limit.
	GPUs, HardGPUs *int
	// GPUsUsed and HardGPUsUsed are what counts for each.
	GPUsUsed, HardGPUsUsed int
	// A container can be preempted when it has run for Time, or has been idle for Idle. They are 0 for never.
	Time, Idle time.Duration
}
