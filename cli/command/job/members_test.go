package job

import (
	"maps"
	"testing"
)

func TestSweptValuesAreParsed(t *testing.T) {
	if got := parseSweptValues(`a=1 b="x \"y\" z=2" c= d=e=f`); !maps.Equal(got, map[string]string{"a": "1", "b": `x "y" z=2`, "c": "", "d": "e=f"}) {
		t.Errorf("swept values: %s", got)
	}
}
