package protocol

import (
	"cmp"
	"fmt"
)

// Ordinal returns "1st", "2nd" and so on.
func Ordinal(n int) string {
	end := "th"
	if n%100 < 11 || n%100 > 13 {
		end = cmp.Or(map[int]string{1: "st", 2: "nd", 3: "rd"}[n%10], "th")
	}
	return fmt.Sprint(n, end)
}
