package settings

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"

	"ddocker/protocol"
)

// Format returns the settings in the format of info.json, indented for people, without hosts. Parse
// reads them back to a value with the same effect.
func (s Settings) Format() []byte {
	var b bytes.Buffer
	b.WriteString("{\n")
	block(&b, `"type": {`, "}", formatTypes(s.Types))
	fmt.Fprintf(&b, "  \"buffer\": {\n    \"cpu\": %d,\n    \"mem\": %s", s.Buffer.Cores, formatGiB(s.Buffer.Memory))
	if s.Buffer.Disk != nil {
		fmt.Fprintf(&b, ",\n    \"disk\": %s", formatGiB(*s.Buffer.Disk))
	}
	b.WriteString("\n  },\n\n")
	if s.Defaults != (Defaults{}) {
		block(&b, `"defaults": {`, "}", formatDefaults(s.Defaults))
	}
	fmt.Fprintf(&b, "  \"start_port_num\": %d,\n\n", s.StartPort)
	fmt.Fprintf(&b, "  \"image_replicas\": %d,\n  \"image_disk_percent\": %d,\n\n", s.ImageReplicas, s.ImageDisk)
	fmt.Fprintf(&b, "  \"visibility\": %s,\n", quote(cmp.Or(s.Visibility, VisibleAll)))
	fmt.Fprintf(&b, "  \"bind_roots\": [%s],\n", strings.Join(quoteAll(s.BindRoots), ", "))
	fmt.Fprintf(&b, "  \"allow\": [%s],\n\n", strings.Join(quoteAll(s.Allowed()), ", "))
	if s.Caches != nil {
		fmt.Fprintf(&b, "  \"caches\": [%s],\n\n", strings.Join(quoteAll(s.Caches), ", "))
	}
	if s.VolumeFollow != nil {
		fmt.Fprintf(&b, "  \"volume_follow\": %s,\n\n", quote(formatSize(*s.VolumeFollow)))
	}
	if s.BackupKeep != 0 {
		fmt.Fprintf(&b, "  \"backup_keep\": %d,\n\n", s.BackupKeep)
	}
	if s.VolumeBackup != 0 {
		fmt.Fprintf(&b, "  \"volume_backup\": %s,\n\n", quote(formatDuration(s.VolumeBackup)))
	}
	// Stored settings without a value hold. A file without the field would rest, so the rule is always written.
	fmt.Fprintf(&b, "  \"stopped\": %s,\n\n", quote(cmp.Or(s.Stopped, StoppedHolds)))
	if s.Relays != nil {
		fmt.Fprintf(&b, "  \"relays\": %s,\n\n", formatRelays(s.Relays))
	}
	if s.NetworkPool.IsValid() {
		fmt.Fprintf(&b, "  \"network_pool\": \"%s\",\n\n", s.NetworkPool)
	}
	if s.NetworkPort != 0 {
		fmt.Fprintf(&b, "  \"network_port\": %d,\n\n", s.NetworkPort)
	}
	if s.NetworkPlain {
		b.WriteString("  \"network_encryption\": \"off\",\n\n")
	}
	if s.Limits != nil {
		block(&b, `"limits": {`, "}", formatLimits(s.Limits))
	}
	if len(s.Notify) > 0 {
		block(&b, `"notify": [`, "]", quoteAll(s.Notify))
	}
	block(&b, `"additional_options": [`, "]", quoteAll(s.Options))
	return append(bytes.TrimSuffix(b.Bytes(), []byte(",\n\n")), "\n}\n"...)
}

// block writes rows between an opening and a closing bracket, then a comma.
func block(b *bytes.Buffer, open, shut string, rows []string) {
	if len(rows) == 0 {
		fmt.Fprintf(b, "  %s%s,\n\n", open, shut)
		return
	}
	fmt.Fprintf(b, "  %s\n    %s\n  %s,\n\n", open, strings.Join(rows, ",\n    "), shut)
}

func formatTypes(types []Type) []string {
	rows := make([]string, len(types))
	for i, t := range types {
		gpus := strings.Join(t.GPUs, ",")
		if t.Share > 0 {
			gpus = cmp.Or(gpus, "1") + ",share=" + protocol.FormatShare(t.Share)
		}
		rows[i] = fmt.Sprintf("%s: [%d, %s, %s]", quote(t.Name), t.Cores, formatGiB(t.Memory), quote(gpus))
	}
	return rows
}

// formatGiB converts bytes to GiB. The division by a power of two is exact, so the shortest decimal
// number reads back to the same number of bytes.
func formatGiB(n int64) string {
	size := float64(n) / gib
	if short := math.Round(size*1000) / 1000; int64(math.Round(short*gib)) == n { // as it was typed
		size = short
	}
	return strconv.FormatFloat(size, 'f', -1, 64)
}

func quoteAll(texts []string) []string {
	quoted := make([]string, len(texts))
	for i, t := range texts {
		quoted[i] = quote(t)
	}
	return quoted
}

// quote returns a JSON string in which <, > and & stay readable.
func quote(text string) string {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(text); err != nil {
		panic(err) // a string always encodes
	}
	return strings.TrimSpace(b.String())
}
