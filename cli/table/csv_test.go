package table

import "testing"

func TestNoPartOfANameBecomesAFormula(t *testing.T) {
	for name, want := range map[string]string{"=1+1": "'=1+1", " @a": "' @a", "a;=1+1": "a;'=1+1", "a-b;c": "a-b;c"} {
		if got := AsText(name); got != want {
			t.Errorf("%q is written as %q, want %q", name, got, want)
		}
	}
}
