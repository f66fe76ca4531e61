package containers

import (
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// The copy of a container that no host shows may be all that is left of its files. Only a request that says so removes it.

// forgetLost takes a lost container off the lists. Its copy stays; "force" is no consent, because compose always
// sends it.
func (a *Containers) forgetLost(w http.ResponseWriter, c *fleet.Call, lost ledger.Record) error {
	p, query := lost.Placement, c.URL.Query()
	err := a.giveUpRecreate(c.Context(), p)
	switch isOnLeaver := lost.Loss == ledger.HostLeft && !wire.ParseBool(query.Get("force")); {
	case err != nil:
	case !p.IsMade(), lost.Loss == ledger.MissingFromEngine, isOnLeaver: // nothing stops it if it comes back
		_, err = a.Decide(c.Context(), ledger.Command{Forget: &ledger.Forget{Placement: p.ID}})
	default:
		_, err = a.GiveUp(c.Context(), p, wire.ParseBool(query.Get("v")))
	}
	if err != nil {
		return err
	}
	a.answerRemoved(w, p)
	return nil
}

// addVolumeBackup adds to the refusal of a create the ways to the files of a volume whose host does not answer.
func (a *Containers) addVolumeBackup(err error, volumes []string) error {
	refusal := ledger.RefusalIn(err)
	if refusal == nil {
		return err
	}
	for _, name := range volumes {
		o := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Object { return l.Object(ledger.Volume, name) })
		if o == nil || a.Hosts.Answers(o.Home) {
			continue
		}
		advice := a.objects.AdviseVolume(name)
		if advice == "" {
			continue
		}
		if refusal.Code == ledger.Full && o.Users > 0 && len(request.SpecOf(o.Spec).DriverOpts) == 0 { // that rules out every other host
			short := *refusal
			short.Message, short.Sentence = "volume "+name+" is on host "+a.Hosts.Name(o.Home)+", which does not answer", nil
			refusal = &short
		}
		return refusal.WithAdvice(advice)
	}
	return err
}

// checkLostVolumes refuses the start of a container, which may have no placement, if only a backup has one of its volumes.
// The engine would just say that there is no such volume.
func (a *Containers) checkLostVolumes(p *ledger.Placement) (err error) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if !l.NeedsVolumeRestore(p) {
			return
		}
		for _, name := range p.Volumes {
			if refusal := l.VolumeMissing(name, p.Owner); refusal != nil {
				err = refusal
			}
		}
	})
	return err
}
