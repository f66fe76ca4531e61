package protocol

import "fmt"

// FormatDiskSize writes bytes in Docker's decimal units, with at most three digits: "1.25TB".
func FormatDiskSize(bytes int64) string {
	size, units := float64(bytes), []string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}
	for size >= 999.5 {
		size, units = size/1000, units[1:]
	}
	return fmt.Sprintf("%.3g%s", size, units[0])
}

// FormatSpace returns free/total, or "-" if they are unknown.
func (d HostDisk) FormatSpace() string {
	if d.Total == 0 {
		return "-"
	}
	return FormatDiskSize(d.Free) + "/" + FormatDiskSize(d.Total)
}
