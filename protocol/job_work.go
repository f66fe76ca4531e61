package protocol

import "fmt"

// Limit is what holds the GPUs of a member back. It is empty if they work enough, or if that is unknown.
type Limit string

// The limits.
const (
	LimitUnused  Limit = "unused"  // a GPU has had no process in the whole run
	LimitFiles   Limit = "files"   // a thread often waits for a disk or a network file system
	LimitCores   Limit = "cores"   // the threads want more cores than they get
	LimitThread  Limit = "thread"  // one thread is busy nearly all the time
	LimitWaiting Limit = "waiting" // the threads sleep, as for a network, a lock or another rank
)

// WorkedRatios has for each GPU of a member the part of the time in which a kernel ran, or nil if that is unknown.
type WorkedRatios []*float64

// Mean returns the mean of the known ratios. Known is false if there is none.
func (r WorkedRatios) Mean() (mean float64, known bool) {
	var sum, count float64
	for _, ratio := range r {
		if ratio != nil {
			sum, count = sum+*ratio, count+1
		}
	}
	return sum / max(count, 1), count > 0
}

// Percent returns the mean as in "37%", or "-" if it is unknown.
func (r WorkedRatios) Percent() string {
	mean, known := r.Mean()
	if !known {
		return "-"
	}
	return fmt.Sprintf("%.0f%%", 100*mean)
}
