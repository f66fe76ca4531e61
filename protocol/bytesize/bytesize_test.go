package bytesize_test

import (
	"testing"

	"ddocker/protocol/bytesize"
)

func TestMemoryIsReadAsDockerReadsItAndAsPeopleTypeIt(t *testing.T) {
	const refused = -1
	for text, want := range map[string]int64{
		"8g": 8 << 30, "8G": 8 << 30, "8Gi": 8 << 30, "8 GiB": 8 << 30, "8GB": 8 << 30, "1.5g": 3 << 29, ".5k": 512, "1p": 1 << 50,
		"1073741824": 1 << 30, "1e9": 1e9, "64b": 64, "0": 0,
		"8": refused, "512": refused, "0.5": refused, "1,5g": refused, "-1g": refused, "g": refused, "8i": refused, "": refused, "1e30g": refused,
	} {
		if got, err := bytesize.ParseMemory(text); (err != nil) != (want == refused) || err == nil && got != want {
			t.Errorf("%q: got %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestDiskSizesAreDecimalUnlessTheySayOtherwise(t *testing.T) {
	for text, want := range map[string]int64{"20GB": 20e9, "20g": 20e9, "20GiB": 20 << 30, "1.1 kB": 1100} {
		if size, isSize := bytesize.Parse(text); !isSize || size.OfDisk() != want {
			t.Errorf("%q: got %d, want %d", text, size.OfDisk(), want)
		}
	}
}
