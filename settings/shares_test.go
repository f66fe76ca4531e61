package settings

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestATypeCanAskForAShare(t *testing.T) {
	for gpus, want := range map[string]string{
		"share=8g": `[""] 8192`, "1,share=8g": `[""] 8192`, "share = 1.5GiB, count=1": `[""] 1536`,
		"TITAN Xp,share=8g": `["TITAN Xp"] 8192`, "1:TITAN Xp, share=8g": `["TITAN Xp"] 8192`, "1,model=A100,share=8g": `["A100"] 8192`,
		"3090,share=8g": `["3090"] 8192`, "TITAN Xp,TITAN Xp": `["TITAN Xp" "TITAN Xp"] 0`,
		"2,share=8g": "only one GPU", "all,share=8g": "only one GPU", "A,B,share=8g": "only one GPU", "share=2g,share=2g": "only one GPU",
		"share=0.5": "is a fraction", "share=8": "has no unit", "share": "is not an amount", "A100 share=8g": "neither", "mem>=20g,share=8g": "neither",
	} {
		f, err := Parse("info.json", fmt.Appendf(nil, `{"type": {"nb": [1, 4, %q]}}`, gpus))
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v, want %s", gpus, err, want)
			}
			continue
		}
		typ := f.Types[0]
		if got := fmt.Sprintf("%q %d", typ.GPUs, typ.Share>>20); got != want {
			t.Errorf("%q is %s, want %s", gpus, got, want)
		}
		if again, err := Parse("info.json", f.Format()); err != nil || !reflect.DeepEqual(again.Types, f.Types) {
			t.Errorf("%q is not read back from %s: %v", gpus, f.Format(), err)
		}
	}
}
