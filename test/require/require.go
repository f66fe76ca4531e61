// Package require ends a test whose preparation has failed.
package require

import (
	"errors"
	"testing"
)

// NoError ends the test if one of the errors is not nil.
func NoError(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
