package snapshots

import (
	"slices"
	"strings"
	"testing"

	"ddocker/settings"
)

func TestARemovedWebhookDoesNotComeBack(t *testing.T) {
	old, fresh := found(t, "old", "h1"), found(t, "new", "h1")
	old.configure(func(s *settings.Settings) { s.Notify = []string{"https://a/secret", "https://b/secret"} })
	saved := old.save()
	if fresh.restore(saved); !slices.Equal(fresh.Settings().Notify, saved.Settings().Notify) {
		t.Errorf("a new cluster has %q", fresh.Settings().Notify)
	}
	old.join("old", "h2")
	later := old.save()
	want := []string{"https://c/secret", "https://b/secret"}
	for _, c := range []cluster{old, fresh} {
		c.configure(func(s *settings.Settings) { s.Notify = want })
		warnings := c.restore(saved) + c.restore(later)
		if strings.Count(warnings, "are not restored: number 1;") != 2 || strings.Contains(warnings, "secret") || !slices.Equal(c.Settings().Notify, want) {
			t.Errorf("the webhooks are %q, with the warnings:\n%s", c.Settings().Notify, warnings)
		}
	}
}
