package store

import "testing"

func TestTheSizeInAGzipBlobIsCompletedOrDistrusted(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, c := range []struct {
		name                      string
		end, blob, unpacked, want int64
	}{
		{"a small layer", 10 << 10, 200, 4096, 10 << 10},
		{"many small files take more space unpacked", 100 * mib, 10 * mib, 400 * mib, 100 * mib},
		{"over 4 GiB", 2 * gib, gib, 6*gib + 100*mib, 6 * gib},
		{"just over 4 GiB, with files below that", mib, 2 * gib, 4*gib - mib, 4*gib + mib},
		{"random bytes", gib, gib + mib, gib, gib},
		{"the last of several streams", 64 << 10, 10 * mib, 30 * mib, 0},
		{"no whole blocks", 1000, 100, 4096, 0},
	} {
		if got := completeGzipSize(c.end, c.blob, c.unpacked); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
