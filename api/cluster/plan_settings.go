package cluster

import (
	"fmt"
	"slices"
	"time"

	"ddocker/api/plans"
	"ddocker/api/request"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

// planSettings returns who loses files or privacy by other settings. An outdated file does that easily.
func (a *Cluster) planSettings(next settings.Settings) (plan protocol.Plan, err error) {
	now := ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings)
	plan.Add(listWeakened(now, next)...)
	a.Cfg.Log.View(func(l *ledger.Ledger) { plan.Merge(planShorterBackups(l, next.BackupKeep)) })

	// The ledger's rules say which volumes follow these two settings. A copy of it is costly, so it is made only if they change.
	endsBackups := now.VolumeBackup > 0 && next.VolumeBackup == 0
	if !endsBackups && slices.Equal(now.CacheVolumes(), next.CacheVolumes()) {
		return plan, nil
	}
	after, err := ledger.See(a.Cfg.Log, (*ledger.Ledger).Fork).Open()
	if err == nil {
		err = play(after, ledger.Command{Configure: &next}, time.Now())
	}
	if err != nil {
		return plan, err
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) { plan.Merge(planVolumeLosses(l, after)) })
	return plan, nil
}

// listWeakened returns the settings that open something to more people.
func listWeakened(now, next settings.Settings) (effects []protocol.Effect) {
	weaken := func(field, detail string) {
		effects = append(effects, protocol.Effect{Change: protocol.ChangeWeakened, Kind: protocol.ItemSetting, Name: field, Detail: detail})
	}

	if now.Visibility == settings.VisibleOwn && next.Visibility != settings.VisibleOwn {
		weaken("visibility", "all users then see who runs what, with the names and commands")
	}
	// Otherwise a chat learns no more than every user sees.
	isNew := func(address string) bool { return !slices.Contains(now.Notify, address) }
	if next.Visibility == settings.VisibleOwn && slices.ContainsFunc(next.Notify, isNew) {
		weaken("notify", `the readers of a new webhook get all users' notices, although "visibility" is "own"`)
	}
	if next.NetworkPlain && !now.NetworkPlain {
		weaken("network_encryption", "the traffic of containers between hosts can then be read and forged")
	}
	if !next.RelaysWithin(now) {
		weaken("relays", "more machines then reach the users' published ports")
	}

	// A directory that all users share is an ordinary wish, unlike root access or everybody's homes.
	isKnown := map[request.Risk]bool{}
	for _, r := range request.ListRisks(now) {
		isKnown[r] = true
	}
	for _, r := range request.ListRisks(next) {
		if r.Exposure >= request.ExposesHomes && !isKnown[r] {
			isKnown[r] = true
			weaken(r.Field, fmt.Sprintf("%q %s", r.Entry, r.Consequence()))
		}
	}
	return effects
}

// planShorterBackups returns the containers and volumes that keep fewer periods with another value of backup_keep.
func planShorterBackups(l *ledger.Ledger, setting int) (plan protocol.Plan) {
	names := l.AdminVolumeNames()
	for _, s := range l.AllBackedUp() {
		was, keep := l.KeepOf(s.BackupRecord()), l.KeepUnder(s.BackupRecord(), setting)
		if keep >= was {
			continue
		}

		switch s := s.(type) {
		case *ledger.Object:
			plan.Add(plans.Object(l, s, string(names.Of(s.Name))).As(protocol.ChangeFewerPoints, ""))
		case *ledger.Placement:
			plan.Add(plans.Container(l, s).As(protocol.ChangeFewerPoints, ""))
		}
		plan.Warn(fmt.Sprintf(`"backup_keep" falls from %d to %d, so the next backups delete older restore points`, was, keep))
	}
	return plan
}

// planVolumeLosses returns the volumes that lose their backups, or become caches, between two states of the ledger.
func planVolumeLosses(before, after *ledger.Ledger) (plan protocol.Plan) {
	getsBackups := func(o *ledger.Object) bool { return o.Backup != nil && o.Backup.Every > 0 }
	names := before.AdminVolumeNames()
	for _, o := range before.Objects(ledger.Volume) {
		then := after.Object(ledger.Volume, o.Name)
		if then == nil { // it is newer than the copy
			continue
		}

		volume := plans.Object(before, o, string(names.Of(o.Name)))
		if getsBackups(o) && !getsBackups(then) {
			plan.Add(volume.As(protocol.ChangeNoBackups, "the restore points stay until they expire"))
			plan.Warn(`"volume_backup" is off or missing, so all backups that this setting has made get no new restore points, and are deleted when their points expire: ` +
				`to keep them, set a period, as with "ddocker config set volume_backup 24h"`)
		}
		if after.IsDisposable(o.Name) && !before.IsDisposable(o.Name) {
			plan.Add(volume.As(protocol.ChangeWeakened, `"caches" makes it a cache, which stays behind on its host and which prunes remove`))
		}
	}
	return plan
}
