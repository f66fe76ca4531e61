package results

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// shortDigits is how many digits a rounded metric keeps at least.
const shortDigits = 5

// ParseNumber reads a cell. It takes a number that is too large for an infinity.
func ParseNumber(cell string) (value float64, isNumber bool) {
	value, err := strconv.ParseFloat(cell, 64)
	return value, err == nil || errors.Is(err, strconv.ErrRange)
}

func isNumber(text string) bool {
	_, is := ParseNumber(text)
	return is
}

// formatNumber spells a number as [protocol.Metric] does.
func formatNumber(value float64, digits int) string {
	return strings.NewReplacer("+Inf", "Infinity", "-Inf", "-Infinity").Replace(strconv.FormatFloat(value, 'g', digits, 64))
}

// Round shortens the fractions in a column of metrics, as far as different numbers stay different.
func Round(cells []string) []string {
	for digits := shortDigits; digits < 17; digits++ {
		short, isTelling := make([]string, len(cells)), true
		origins := map[float64]float64{}
		for i, cell := range cells {
			short[i] = roundCell(cell, digits)
			value, has := ParseNumber(cell)
			if !has {
				continue
			}
			rounded, _ := ParseNumber(short[i])
			if origin, exists := origins[rounded]; exists && origin != value {
				isTelling = false
			}
			origins[rounded] = value
		}
		if isTelling {
			return short
		}
	}
	return cells
}

// roundCell keeps whole numbers exact, such as steps, and makes no fraction look like one.
func roundCell(cell string, digits int) string {
	value, _ := ParseNumber(cell)
	for ; strings.Contains(cell, ".") && !math.IsInf(value, 0); digits++ {
		short := formatNumber(value, digits)
		if len(short) >= len(cell) {
			break
		}
		if rounded, _ := ParseNumber(short); rounded == value || rounded != math.Trunc(rounded) {
			return short
		}
	}
	return cell
}
