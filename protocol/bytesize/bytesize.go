// Package bytesize reads numbers of bytes as people type them, for every flag and setting.
package bytesize

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// Size is a number of bytes as somebody has typed it.
type Size struct {
	Number float64
	// Power is 1 for k, 2 for M, and so on.
	Power             int
	hasUnit, isBinary bool
}

var sizeText = regexp.MustCompile(`^((?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:e\+?[0-9]+)?) *((?:([kmgtp])(i?))?b?)$`)

// Parse reads a size such as 512m, 8g, 8Gi or 1.5 GB. It is false for anything else.
func Parse(text string) (Size, bool) {
	parts := sizeText.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text)))
	if parts == nil {
		return Size{}, false
	}

	number, err := strconv.ParseFloat(parts[1], 64)
	size := Size{Number: number, Power: strings.Index(" kmgtp", parts[3]), hasUnit: parts[2] != "", isBinary: parts[4] != ""}
	if err != nil || size.scale(1024) > 1<<62 {
		return Size{}, false
	}
	return size, true
}

func (s Size) scale(step float64) float64 { return s.Number * math.Pow(step, float64(s.Power)) }

// OfMemory returns the bytes of memory. As in docker's -m, every unit is binary.
func (s Size) OfMemory() int64 { return int64(s.scale(1024)) }

// OfDisk returns the bytes on a disk. As in docker's lists, a unit is decimal unless it has an i.
func (s Size) OfDisk() int64 {
	if s.isBinary {
		return s.OfMemory()
	}
	return int64(math.Round(s.scale(1000)))
}

// HasUnit reports whether the number was followed by a unit, be it only B.
func (s Size) HasUnit() bool { return s.hasUnit }

// ParseMemory reads an amount of memory. A bare number means bytes, as in docker, unless it is so small that a unit must be missing.
func ParseMemory(text string) (int64, error) {
	size, isSize := Parse(text)
	if !isSize {
		return 0, errors.New("write a size such as 512m or 8g")
	}

	const leastBytes = 64 << 10
	if !size.hasUnit && size.Number > 0 && size.Number < leastBytes {
		number := strings.TrimSpace(text)
		return 0, errors.New("add a unit, as in " + number + "m or " + number + "g")
	}
	return size.OfMemory(), nil
}
