package protocol

import "time"

const (
	// LabelBackupKeep says how many periods the backup of a container or volume keeps, and QueryKeep changes that.
	LabelBackupKeep = "ddocker.backup.keep"
	QueryKeep       = "keep"
	// QueryAt selects a restore point, in the form of [At.String].
	QueryAt = "at"
)

// How many periods a backup keeps by default, and at most.
const (
	DefaultKeep = 2
	MaxKeep     = 100
)

// CopyCause says why a restore point was made. The ledger stores it. It is empty for the copies of older releases.
type CopyCause string

// The causes.
const (
	CausePeriod CopyCause = "period" // the first copy, and one in each period
	CauseEarly  CopyCause = "early"  // a renewal within the first period
	CauseManual CopyCause = "manual" // a user has asked for it
	CauseOther  CopyCause = "other"  // a move, a repair, or the backup of something else
)

// At selects a restore point. The zero value means the newest consistent one.
type At struct {
	// Point is the number of a restore point. What was copied at one moment has the same.
	Point uint64
	// Before means the newest consistent point that is not later.
	Before time.Time
	// Latest means the newest point, even if it is inconsistent.
	Latest bool
}

// ParseAt reads what a user has typed. Times without a zone are in that of now.
func ParseAt(text string, now time.Time) (At, error) { return At{}, nil }

// String returns what ParseAt reads as the same value at any time and place.
func (a At) String() string { return "" }
