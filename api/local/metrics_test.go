package local

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheNumbersOfAJSONObjectAreMetrics(t *testing.T) {
	for line, want := range map[string]string{
		`{"loss": 1e-3, "acc": 0.90, "step": 12345678901234567890, "gain": -0.0}`:            "[{loss 1e-3} {acc 0.90} {step 12345678901234567890} {gain -0.0}]",
		`{"a": NaN, "b": Infinity, "c": -Infinity}`:                                          "[{a NaN} {b Infinity} {c -Infinity}]",
		`{"NaN \" Infinity": 1, "note": "NaN", "text": "7"}`:                                 `[{NaN " Infinity 1}]`,
		`{"val": {"loss": 1, "top": {"5": NaN}}, "n": 2}`:                                    "[{val.loss 1} {val.top.5 NaN} {n 2}]",
		`{"list": [1, {"a": NaN}], "ok": true, "none": null, "": 3}`:                         "[]",
		`{"a": 1, "b": 2, "a": 3}`:                                                           "[{a 3} {b 2}]",
		`{"a\u001b[31m\nb": 1}`:                                                              "[{a b 1}]",
		`{"` + strings.Repeat("n", 129) + `": 1, "long": 0.` + strings.Repeat("1", 64) + `}`: "[]",
		strings.Repeat(`{"a":`, 2000) + "1" + strings.Repeat("}", 2000):                      "[]",
	} {
		if got, isObject := parseMetrics(line); !isObject || fmt.Sprint(got) != want {
			t.Errorf("%.80s: got %v, %t, want %s", line, got, isObject, want)
		}
	}

	for _, line := range []string{"", "0.5", "[1]", `{'loss': 1}`, `{"loss": 1} done`, `{"loss": 1`, `{"loss": nan}`, `{"loss": -NaN}`} {
		if got, isObject := parseMetrics(line); isObject || got != nil {
			t.Errorf("%s has the metrics %v", line, got)
		}
	}
}

func TestALineHasABoundedNumberOfMetrics(t *testing.T) {
	line := "{"
	for i := range 2 * maxMetrics {
		line += fmt.Sprintf(`"m%d": %[1]d, `, i)
	}
	if got, _ := parseMetrics(line + `"m0": 7}`); len(got) != maxMetrics || got[0].Value != "7" {
		t.Errorf("got %v", got)
	}
}
