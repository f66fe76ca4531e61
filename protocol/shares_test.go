package protocol

import (
	"strings"
	"testing"
)

func TestSharesAreReadAsPeopleTypeThem(t *testing.T) {
	for text, want := range map[string]string{
		"8g": "8g", "8G": "8g", "8GiB": "8g", "8gb": "8g", "8Gi": "8g", " 8 GB ": "8g", "1.5g": "1.5g", "8192m": "8g", "8589934592": "8g",
		"1.1g": "1127m", "1500m": "1500m",
		"0.5": "is a fraction", "50%": "is a fraction", "1/2": "is a fraction", "8": "has no unit", "8192": "has no unit",
		"512m": "is less than 1g", "0g": "is less than 1g", "0": "is not an amount", "-8g": "is not an amount", "half": "is not an amount",
		"true": "is not an amount", "99999999999t": "is not an amount",
	} {
		size, err := ParseShare(text)
		if err != nil && !strings.Contains(err.Error(), `" `+want) || err == nil && FormatShare(size) != want {
			t.Errorf("%q is %d, %v; want %s", text, size, err, want)
		}
	}
}
