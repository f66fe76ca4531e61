package cli

import (
	"fmt"
	"time"
)

// briefDuration writes the two largest units of a duration: "45s", "12m", "3h5m", "2d4h".
func briefDuration(d time.Duration) string {
	both := func(large time.Duration, largeUnit string, small time.Duration, smallUnit string) string {
		if rest := d % large / small; rest > 0 {
			return fmt.Sprintf("%d%s%d%s", d/large, largeUnit, rest, smallUnit)
		}
		return fmt.Sprintf("%d%s", d/large, largeUnit)
	}
	switch {
	case d >= 24*time.Hour:
		return both(24*time.Hour, "d", time.Hour, "h")
	case d >= time.Hour:
		return both(time.Hour, "h", time.Minute, "m")
	case d >= time.Minute:
		return both(time.Minute, "m", time.Second, "s")
	}
	return fmt.Sprintf("%ds", max(0, d/time.Second))
}

// cores returns thousandths of a core as cores.
func cores(milli int64) float64 { return float64(milli) / 1000 }
