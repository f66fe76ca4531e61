package protocol

import (
	"fmt"
	"math"
	"strings"

	"ddocker/protocol/bytesize"
)

// OptionShare is the option of a device request that asks for only a part of a GPU's memory: see [ParseShare].
const OptionShare = "share"

const (
	mib = 1 << 20
	gib = 1 << 30
)

// ParseShare reads the size of a share in the format of docker's -m. It returns bytes, rounded up to whole MiB.
func ParseShare(text string) (int64, error) {
	typed, _ := bytesize.Parse(text) // any other text is no amount
	number, size := typed.Number, float64(typed.OfMemory())

	var fault string
	switch hasUnit := typed.Power > 0; {
	case strings.ContainsAny(text, "%/"), !hasUnit && 0 < number && number < 1:
		fault = "is a fraction, but a share is an amount of GPU memory"
	case number == 0 && !hasUnit, size > 1<<50:
		fault = "is not an amount of GPU memory"
	case size < gib && !hasUnit:
		fault = "has no unit"
	case size < gib:
		fault = "is less than 1g, and each process needs some hundred MiB for CUDA itself"
	default:
		return int64(math.Ceil(size/mib)) * mib, nil
	}
	return 0, fmt.Errorf("the share %q %s: write a size such as share=8g", text, fault)
}

// FormatShare writes a share so that [ParseShare] reads the same again, such as "8g", "1.5g" or "1100m".
func FormatShare(bytes int64) string {
	if bytes%(gib/4) == 0 {
		return fmt.Sprintf("%gg", float64(bytes)/gib)
	}
	return fmt.Sprintf("%dm", bytes/mib)
}

// GPUShare is a container's part of a GPU. Only Bytes is set if the caller may not see the container.
type GPUShare struct {
	CardHolder
	Bytes int64
	Used  *int64 `json:",omitempty"` // bytes; nil if unknown
}

// String describes the share, such as "nb 5.1 / 8 GiB".
func (s *GPUShare) String() string {
	used := "-"
	if s.Used != nil {
		used = FormatGiB(*s.Used)
	}
	return strings.TrimSpace(fmt.Sprintf("%s %s / %s GiB", s.Name, used, FormatGiB(s.Bytes)))
}

// FormatGiB writes bytes as a number of GiB with one decimal at most. It rounds down, so that what is shown as free fits.
func FormatGiB(bytes int64) string { return fmt.Sprint(float64(bytes*10/gib) / 10) }

// CardShares are the shares of a GPU, sorted by name. The state of a GPU that has some is [GPUHeld].
type CardShares struct {
	Shares []GPUShare `json:",omitempty"`
	// FreeForShares is the size of the largest share that the GPU has capacity for, in bytes.
	FreeForShares int64 `json:",omitempty"`
}
