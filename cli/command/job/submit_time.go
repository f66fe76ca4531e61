package job

import (
	"fmt"

	"ddocker/protocol"
)

// checkTimes refuses a --time or --time-limit that the cluster would refuse. Limited says that --time-limit is given.
func (o *submitOptions) checkTimes(limited bool) error {
	if _, err := protocol.ParseTime(o.Time); err != nil && o.Time != "" {
		return fmt.Errorf("invalid --time: %w", err)
	}
	if _, err := protocol.ParseTimeLimit(o.timeLimit); err != nil && limited {
		return fmt.Errorf("invalid --time-limit: %w", err)
	}
	return nil
}
