package ledger

import (
	"reflect"
	"testing"
)

func TestEachVerbOfACommandHasOneRow(t *testing.T) {
	types := map[reflect.Type]bool{}
	for field := range reflect.TypeFor[Command]().Fields() {
		if field.Name == "Version" || field.Name == "ID" || field.Name == "Impacts" || field.Name == "IfSettings" {
			continue
		}
		if types[field.Type] {
			t.Errorf("%s needs a type of its own, because the type selects the row", field.Name)
		}
		types[field.Type] = true

		var c Command
		reflect.ValueOf(&c).Elem().FieldByIndex(field.Index).Set(reflect.New(field.Type.Elem()))
		actions := c.actions()
		if len(actions) != 1 {
			t.Errorf("%s has %d rows", field.Name, len(actions))
			continue
		}
		// These panic if the row is incomplete, or uses itsNode for a verb without that field.
		actions[0].proposers(New())
		actions[0].apply(New())
	}
	if len(verbs) != len(types) {
		t.Errorf("%d rows for %d verbs", len(verbs), len(types))
	}
}
