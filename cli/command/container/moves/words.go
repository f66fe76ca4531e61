package moves

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/protocol"
)

// FormatSize writes bytes as Docker's lists do.
func FormatSize(bytes int64) string { return units.HumanSizeWithPrecision(float64(bytes), 3) }

// DescribePlan returns the lines that say what travels, and what happens to the container's programs.
func DescribePlan(p *protocol.MovePlan, dry bool) []string {
	if p.Stays {
		return []string{fmt.Sprintf("%s is already on %s, as requested: nothing to move", p.Name, p.From)}
	}
	goes, stays, is := "moves", "stays", "will be"
	if dry {
		goes, stays, is = "would move", "would stay", "would be"
	}
	size := ""
	if p.Size != "" {
		size = " with " + p.Size
	}
	line := fmt.Sprintf("%s %s from %s to %s%s: %s", p.Name, goes, p.From, p.To, size, describeLoad(p))
	if p.From == p.To {
		line = fmt.Sprintf("%s %s on %s%s: it %s recreated with its %s of files", p.Name, stays, p.From, size, is, FormatSize(p.Bytes))
	}
	if len(p.Behind) > 0 {
		return []string{line, fmt.Sprintf("Stopped containers that use it stay on %s, and need it back to start: %s.", p.From, strings.Join(p.Behind, ", "))}
	}
	if !p.Running {
		return []string{line}
	}
	return []string{line, "It " + is + " stopped near the end and restarted. Whatever is only in memory is lost."}
}

// unnamed matches the names that engines give to anonymous volumes.
var unnamed = regexp.MustCompile(`^[0-9a-f]{64}$`)

// ShortenVolume cuts the name of an anonymous volume.
func ShortenVolume(name string) string {
	if unnamed.MatchString(name) {
		return name[:12]
	}
	return name
}

func describeLoad(p *protocol.MovePlan) string {
	words := FormatSize(p.Bytes) + " of files"
	var names []string
	for _, name := range p.Volumes {
		names = append(names, ShortenVolume(name))
	}
	if len(names) > 0 {
		words += " (with " + pluralize("volume", len(names)) + " " + strings.Join(names, ", ") + ")"
	}
	if p.ImageBytes > 0 {
		words += ", and " + FormatSize(p.ImageBytes) + " of its image"
	}
	if p.DataBytes > 0 {
		words += ", and " + FormatSize(p.DataBytes) + " of datasets"
	}
	return words
}

func pluralize(noun string, n int) string {
	if n == 1 {
		return noun
	}
	return noun + "s"
}

// DescribeUnderWay introduces a move that another command has begun.
func DescribeUnderWay(name string, m *protocol.Move) string {
	by := ""
	if m.By != "" {
		by = ", as requested by " + m.By
	}
	if m.Early {
		return fmt.Sprintf(`%s is being copied from %s to %s%s, and keeps running until the drain's deadline. To move it now, press Ctrl-C and run the command again.`,
			name, m.From, m.To, by)
	}
	if m.From == m.To {
		return fmt.Sprintf("%s is being resized on %s%s. Ctrl-C cancels the resize.", name, m.To, by)
	}
	return fmt.Sprintf("%s is moving from %s to %s%s. Ctrl-C cancels the move.", name, m.From, m.To, by)
}

// DescribeSilence names the hosts that a move waits for. There must be one.
func DescribeSilence(m *protocol.Move) string {
	if len(m.Silent) == 1 {
		return "waiting for " + m.Silent[0] + ", which does not answer"
	}
	return "waiting for " + strings.Join(m.Silent, " and ") + ", which do not answer"
}

// DescribePlace says where a container is, whether it runs, and on which GPUs.
func DescribePlace(name string, m *protocol.Move) string {
	switch {
	case m.Waits:
		return name + " is queued on " + m.Host
	case !m.Runs:
		return name + " is on " + m.Host
	case len(m.GPUs) == 0:
		return name + " runs on " + m.Host
	case m.GPUs[0].Share > 0:
		return fmt.Sprintf("%s runs on %s with a share of %s GiB on GPU %s (%s)", name, m.Host, protocol.FormatGiB(m.GPUs[0].Share), m.GPUs[0].Index, m.GPUs[0].Model)
	}
	var gpus []string
	for i, gpu := range m.GPUs {
		if gpus = append(gpus, gpu.Index); i+1 == len(m.GPUs) || m.GPUs[i+1].Model != gpu.Model {
			gpus[i] += " (" + gpu.Model + ")"
		}
	}
	return fmt.Sprintf("%s runs on %s with %s %s", name, m.Host, pluralize("GPU", len(gpus)), strings.Join(gpus, ", "))
}

// DescribeArrival is the last line of a move that is done. Pause is 0 if it is not known.
func DescribeArrival(name string, m *protocol.Move, pause time.Duration) string {
	switch place := DescribePlace(name, m); {
	case m.Runs && pause > 0:
		return fmt.Sprintf("%s, after a pause of %v", place, max(pause.Round(time.Second/10), time.Second/10))
	case !m.Runs && !m.Waits:
		return fmt.Sprintf(`%s, and does not run: "ddocker start %s" starts it`, place, name)
	default:
		return place
	}
}

// DescribeFailure says why a move that has ended is no success. It is empty for one that is.
func DescribeFailure(name string, m *protocol.Move) string {
	switch {
	case m.Stage == protocol.MoveFailed:
		return fmt.Sprintf("%s was not moved: %s. %s%s", name, m.Why, DescribePlace(name, m), describeUnstarted(name, m))
	case m.Unstarted != "":
		return fmt.Sprintf("%s has arrived on %s with its files%s", name, m.Host, describeUnstarted(name, m))
	}
	return ""
}

func describeUnstarted(name string, m *protocol.Move) string {
	switch {
	case m.Unstarted == "":
		return ""
	case m.Waits:
		return ", but has not started yet: " + m.Unstarted
	case m.Stage == protocol.MoveDone && m.From != m.To:
		return fmt.Sprintf(`, but did not start: %s. "ddocker start %s" tries again, "ddocker move --start %[2]s %s" moves it back`, m.Unstarted, name, m.From)
	}
	return fmt.Sprintf(`, but did not start: %s. "ddocker start %s" tries again`, m.Unstarted, name)
}

// DescribeCancelled says what has become of a move that was to be cancelled.
func DescribeCancelled(name string, m *protocol.Move) string {
	if m.Stage == protocol.MoveFailed {
		return "The move is cancelled: " + DescribePlace(name, m) + describeUnstarted(name, m)
	}
	if len(m.Silent) > 0 {
		return "Too late to cancel, the move is complete: " + name + " is " + DescribeSilence(m)
	}
	return "Too late to cancel, the move is complete: " + DescribePlace(name, m) + describeUnstarted(name, m)
}
