package top

import (
	"strings"
	"testing"
	"unicode"

	"github.com/mattn/go-runewidth"
	"pgregory.net/rapid"

	"ddocker/protocol"
)

func TestAFrameFitsWhateverIsTypedOrNamed(t *testing.T) {
	keys := append([]rune("1234sSrm/?界\t\r\033\177"), none, up, down, left, right, pageUp, pageDown, home, end, backTab)
	names := rapid.StringOfN(rapid.RuneFrom([]rune("a1 界é\033\n\u009b")), 0, 60, -1)
	rapid.Check(t, func(t *rapid.T) {
		v := &view{unicode: rapid.Bool().Draw(t, "unicode")}
		var members []protocol.Member
		for _, name := range rapid.SliceOfN(names, 0, 8).Draw(t, "names") {
			v.picture.Queue = append(v.picture.Queue, protocol.Waiting{Name: name, Why: name})
			v.picture.Hosts = append(v.picture.Hosts, protocol.NowHost{Name: name, GPUs: []protocol.NowGPU{{GPUReading: protocol.GPUReading{Model: name, Hour: []byte(name)}}}, Containers: []protocol.NowContainer{{Image: name}}})
			v.picture.Jobs = append(v.picture.Jobs, protocol.Job{Name: name, Runs: 1, Note: name})
			members = append(members, protocol.Member{Name: name, Values: name})
		}
		v.picture = v.picture.after(Picture{})
		for _, key := range rapid.SliceOfN(rapid.SampledFrom(keys), 1, 20).Draw(t, "keys") {
			if v.press(key); v.open != nil {
				v.open.members = members
			}
			height, width := rapid.IntRange(1, 30).Draw(t, "height"), rapid.IntRange(1, 150).Draw(t, "width")
			frame := v.frame(height, width)
			if len(frame) != height {
				t.Fatalf("%d lines", len(frame))
			}
			for _, line := range frame {
				if runewidth.StringWidth(line) > width || strings.ContainsFunc(line, unicode.IsControl) {
					t.Fatalf("line %q", line)
				}
			}
		}
	})
}
