package snapshots

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ddocker/api/admission"
	"ddocker/api/options"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

// restoreSettings brings back the settings, without the rights that were taken.
func (p *plan) restoreSettings() {
	saved, now := p.saved.Settings(), p.now.Settings()
	had := saved // the rights that this cluster is known to have given
	if !p.past() {
		had = *cmp.Or(p.origin.Rights, &settings.Settings{})
	}
	next := saved
	var taken []string
	words := func(field string, items []string) (list []string) {
		for _, item := range items {
			list = append(list, fmt.Sprintf("%q in %s", item, field))
		}
		return list
	}
	note := func(field string, items []string) { taken = append(taken, words(field, items)...) }
	if allow, left := withoutTaken(saved.Allowed(), had.Allowed(), now.Allowed(), coveringWords); len(left) > 0 {
		next.Allow = allow
		note("allow", left)
	}
	if roots, left := withoutTaken(saved.BindRoots, had.BindRoots, now.BindRoots, coveringRoots); len(left) > 0 {
		next.BindRoots = roots
		note("bind_roots", left)
	}
	granting := slices.DeleteFunc(settings.JoinFlags(had.Options), func(option string) bool { return !grants(option, next) })
	if kept, left := withoutTaken(settings.JoinFlags(saved.Options), granting, settings.JoinFlags(now.Options), coveringOptions); len(left) > 0 {
		next.Options = kept
		note("additional_options", left)
	}
	if saved.Visibility != settings.VisibleOwn && had.Visibility != settings.VisibleOwn && now.Visibility == settings.VisibleOwn {
		next.Visibility = settings.VisibleOwn
		note("visibility", []string{settings.VisibleAll})
	}
	if !saved.RelaysWithin(now) {
		next.Relays = now.Relays
		taken = append(taken, "the additional networks in relays")
	}
	if saved.NetworkPlain && !now.NetworkPlain {
		next.NetworkPlain = false
		note("network_encryption", []string{"off"})
	}
	if p.own && saved.Stopped == "" && now.Stopped == settings.StoppedRests {
		next.Stopped = settings.StoppedHolds // which is what no value means
	}
	next.VolumeBackup = cmp.Or(saved.VolumeBackup, now.VolumeBackup) // turning it off would delete backups
	next.BackupKeep = max(saved.BackupKeep, now.BackupKeep)
	keepsFewer := func(s ledger.Subject) bool {
		return p.now.KeepUnder(s.BackupRecord(), next.BackupKeep) < p.now.KeepOf(s.BackupRecord())
	}
	if slices.ContainsFunc(p.now.AllBackedUp(), keepsFewer) { // the default may be longer than the snapshot's value
		next.BackupKeep = now.BackupKeep
	}
	isUnlisted := func(name string) bool { return !slices.Contains(now.CacheVolumes(), name) }
	if p.past() && slices.ContainsFunc(saved.CacheVolumes(), isUnlisted) { // prunes would remove a volume that was taken off the list
		next.Caches = now.Caches
		taken = append(taken, "the additional volumes in caches")
	}
	next.Notify = p.restoreWebhooks(saved.Notify, had.Notify, now.Notify)
	p.add(ledger.Command{Configure: &next})
	if len(taken) == 0 {
		p.did("Settings", "all")
	} else {
		p.did("Settings", "all but "+count(len(taken), "right"))
	}
	_, allow := withoutTaken(next.Allowed(), next.Allowed(), now.Allowed(), coveringWords)
	_, roots := withoutTaken(next.BindRoots, next.BindRoots, now.BindRoots, coveringRoots)
	if given := slices.Concat(words("allow", allow), words("bind_roots", roots)); len(given) > 0 {
		p.did("Rights given", join(given))
	}
	p.warn(`these rights were revoked, and stay revoked: %s; to grant them again, add them with "ddocker config edit"`, taken)
}

// restoreWebhooks returns the present webhooks, and those of the snapshot that were not removed: their readers would
// see everybody's names again.
func (p *plan) restoreWebhooks(saved, had, now []string) []string {
	next := slices.Clone(now)
	var left []string
	for i, address := range saved {
		switch {
		case slices.Contains(now, address):
		case slices.Contains(had, digest(address)), p.past(), len(next) == settings.MaxWebhooks:
			left = append(left, fmt.Sprint("number ", i+1))
		default:
			next = append(next, address)
		}
	}
	p.warn(`these webhooks of the snapshot are not in "notify" now, and are not restored: %s; add them with "ddocker config set --add notify ADDRESS"`, left)
	return next
}

// digest stands for the address of a webhook where it need only be recognized.
func digest(address string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(address))) }

// inheritedRights returns the rights of all snapshots of the other cluster that were restored, this one included.
func (p *plan) inheritedRights() *settings.Settings {
	saved, before := p.saved.Settings(), cmp.Or(p.origin.Rights, &settings.Settings{})
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	var webhooks []string
	for _, address := range saved.Notify {
		webhooks = append(webhooks, digest(address))
	}
	return &settings.Settings{
		Allow: union(before.Allowed(), saved.Allowed()), BindRoots: union(before.BindRoots, saved.BindRoots),
		Options: union(settings.JoinFlags(before.Options), settings.JoinFlags(saved.Options)), Notify: union(before.Notify, webhooks),
	}
}

// withoutTaken splits the saved rights. A right was taken if the cluster had it and no present one covers it.
// Saved rights that overlap a taken one are left out, and the present ones that they cover stay in their place.
// Covering returns all rights that give what one does, itself included.
func withoutTaken(saved, had, now []string, covering func(right string) []string) (kept, left []string) {
	present, listed := setOf(now), setOf(saved)
	covered := func(right string, by map[string]bool) bool {
		return slices.ContainsFunc(covering(right), func(wide string) bool { return by[wide] })
	}
	taken, coversTaken := map[string]bool{}, map[string]bool{}
	for _, right := range had {
		if !covered(right, present) {
			taken[right] = true
			maps.Copy(coversTaken, setOf(covering(right)))
		}
	}
	below := map[string][]string{} // the present rights that a right covers
	for _, narrow := range now {
		for _, wide := range covering(narrow) {
			below[wide] = append(below[wide], narrow)
		}
	}
	kept = []string{}
	for _, right := range saved {
		if covered(right, present) || !coversTaken[right] && !covered(right, taken) {
			kept = append(kept, right)
			continue
		}
		left = append(left, right)
		for _, narrow := range below[right] {
			if !listed[narrow] {
				kept, listed[narrow] = append(kept, narrow), true
			}
		}
		delete(below, right)
	}
	return kept, left
}

func setOf(list []string) map[string]bool {
	set := make(map[string]bool, len(list))
	for _, item := range list {
		set[item] = true
	}
	return set
}

// coveringWords returns the words of allow that give all that one does, as "devices" does for "device=/dev/fuse".
func coveringWords(word string) []string {
	if name, _, named := strings.Cut(word, "="); named {
		return []string{word, name + "s"}
	}
	return []string{word}
}

// coveringRoots returns a directory and those above it.
func coveringRoots(root string) []string {
	all := []string{root}
	for i := range len(root) {
		if root[i] == '/' {
			all = append(all, root[:i])
		}
	}
	return all
}

// coveringOptions returns an option and, if it is a read-only mount, the writable forms of that mount.
func coveringOptions(option string) []string {
	for _, suffix := range []string{":ro", ",ro", ",readonly"} {
		if mount, readOnly := strings.CutSuffix(option, suffix); readOnly {
			return []string{option, mount, mount + ":rw"}
		}
	}
	return []string{option}
}

// grants reports whether an option mounts something, or does what users may not ask for themselves under
// the settings. Options that restrict containers are no rights: a user's own request overrides them.
func grants(option string, s settings.Settings) bool {
	body := map[string]json.RawMessage{}
	overlay, err := options.Parse([]string{option})
	if err != nil || overlay.Apply(body) != nil {
		return true
	}
	var asked struct {
		HostConfig struct{ Binds, Mounts, VolumesFrom []any }
	}
	text, err := json.Marshal(body)
	if err != nil || json.Unmarshal(text, &asked) != nil {
		return true
	}
	gate, host := admission.Gate{Settings: s}, asked.HostConfig
	return len(host.Binds)+len(host.Mounts)+len(host.VolumesFrom) > 0 || gate.AdmitFields(admission.CreateRules(), "", text) != nil
}
