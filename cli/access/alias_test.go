package access

import (
	"testing"

	"github.com/docker/docker/api/types/container"
)

func TestAnAliasNeverGuessesBetweenContainers(t *testing.T) {
	running := []container.Summary{{Names: []string{"/Box"}}, {Names: []string{"/nb"}}, {Names: []string{"/NB"}}}
	for name, want := range map[string]string{"box": "Box", "gone": "gone", "nb": ""} {
		if got, err := chooseAnyCase(name, running); got != want || (err != nil) != (want == "") {
			t.Errorf("%s is %q (%v)", name, got, err)
		}
	}
}
