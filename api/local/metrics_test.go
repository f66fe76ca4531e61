package local

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ddocker/protocol"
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

	for _, line := range []string{"", "0.5", "[1]", `{"loss": 1} done`, `{"loss": 1`, `{"loss": 1} {"loss": 2}`,
		`{'loss': 1} done`, `{'loss': 1`, `{'a': 1}, {'a': 2}`, `{'a': (1}`, `{'a: 1}`, `{1, 2}`, `{loss: 1}`, `{'a': 1,, 'b': 2}`, `{'a': }`} {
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

func TestAPrintedDictCountsLikeJSON(t *testing.T) {
	for line, want := range map[string]string{
		`{'loss': 0.31, 'lr': 1e-05, 'ok': True, 'best': None, 'name': "it's, {so}: 1"}`:                     "[{loss 0.31} {lr 1e-05}]",
		`{'a': nan, 'b': inf, 'c': -inf, 'd': 'nan', 'e': np.float32(nan)}`:                                  "[{a NaN} {b Infinity} {c -Infinity} {d NaN} {e NaN}]",
		`{'train_runtime': '1.755e+04', 'train_loss': '7.537', 'epoch': '1', 'id': '007', 'torch': '2.1.0'}`: "[{train_runtime 1.755e+04} {train_loss 7.537} {epoch 1}]",
		`{'f1': np.float64(0.1), 'n': np.int64(3), 'ok': np.True_, np.str_('cat'): Decimal('0.5')}`:          "[{f1 0.1} {n 3} {cat 0.5}]",
		`{'a': tensor(0.1, device='cuda:0', grad_fn=<MeanBackward0>), 'b': tensor(10.), 'c': tensor([2.])}`:  "[{a 0.1} {b 10.0} {c 2.0}]",
		`{'a': Array(0.24, dtype=float32), 'b': array(1.e-05), 'c': array([0. , 0.5]), 'd': tensor([1, 2])}`: "[{a 0.24} {b 1.0e-05}]",
		`{'loss': <tf.Tensor: shape=(), dtype=float32, numpy=0.3>, 'kind': <Kind.A: 1>, 'n': 2}`:             "[{loss 0.3} {n 2}]",
		`{'val': {'loss': 1, 5: {'acc': 2}}, 'all': [1, {'a': 3}], (1, 2): 4, 'set': {1, 2}}`:                "[{val.loss 1} {val.5.acc 2}]",
		`{'a': Fraction(1, 3), 'b': (1+2j), 'c': datetime.timedelta(5), 'd': 1 000, 'e': '5%'}`:              "[]",
		`defaultdict(<class 'float'>, {'a': 1, 'b': OrderedDict({'it\'s': 2})})`:                             "[{a 1} {b.it's 2}]",
		strings.Repeat(`{'a':`, 5000) + "1" + strings.Repeat("}", 5000):                                      "[]",
	} {
		if got, isObject := parseMetrics(line); !isObject || fmt.Sprint(got) != want {
			t.Errorf("%.80s: got %v, %t, want %s", line, got, isObject, want)
		}
	}
}

// printRandomDict returns the same random object as Python and as JSON would print it.
func printRandomDict(r *rand.Rand, depth int) (python, object string) {
	var items, members []string
	for range r.IntN(5) {
		key := []string{"loss", "a, b", "c: d", "{e", "f)", "<g", "größe"}[r.IntN(7)]
		number := strconv.FormatFloat(r.NormFloat64()*1e3, "efg"[r.IntN(3)], r.IntN(6), 64)
		forms := []string{"%s", "'%s'", "np.float64(%s)", "tensor(%s, device='cuda:0', grad_fn=<AddBackward0>)", "Array(%s, dtype=float32)"}
		value, plain := fmt.Sprintf(forms[r.IntN(len(forms))], number), number

		switch kind := r.IntN(5); {
		case kind == 0 && depth > 0:
			value, plain = printRandomDict(r, depth-1)
		case kind == 1:
			value, plain = []string{"None", "[1, 2]", `"it's: 1, }"`, `'\\'`, "tensor([1., 2.])"}[r.IntN(5)], "null"
		}
		items, members = append(items, "'"+key+"': "+value), append(members, `"`+key+`": `+plain)
	}
	return "{" + strings.Join(items, ", ") + "}", "{" + strings.Join(members, ", ") + "}"
}

func TestRandomDictsHaveTheMetricsOfTheirJSON(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		python, object := printRandomDict(r, 3)
		want, _ := parseMetrics(object)
		if got, isObject := parseMetrics(python); !isObject || !slices.Equal(got, want) {
			t.Fatalf("%s has %v, want %v", python, got, want)
		}

		if got, isObject := parseMetrics(python[:r.IntN(len(python))]); isObject {
			t.Fatalf("a part of %s has %v", python, got)
		}

		const marks = `{}[]()<>'",:.\-e0 `
		damaged := []byte(python)
		damaged[r.IntN(len(damaged))] = marks[r.IntN(len(marks))]
		got, _ := parseMetrics(string(damaged))
		if slices.ContainsFunc(got, func(m protocol.Metric) bool { return !json.Valid([]byte(m.Value)) }) {
			t.Fatalf("%s has %v", damaged, got)
		}
	}
}
