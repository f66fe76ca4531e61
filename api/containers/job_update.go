package containers

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// updateJob changes a submitted job, or one of its members.
func (a *Containers) updateJob(w http.ResponseWriter, c *fleet.Call) error {
	p := c.Container.Placement
	if p == nil || p.Job == nil {
		return wire.Refusef(http.StatusConflict, `container %s is not a member of a job: see "ddocker jobs"`, c.Container.Name)
	}
	update, err := a.readUpdate(w, c, p)
	if err != nil {
		return err
	}
	var ofData []string
	if c.URL.Query().Has(protocol.QueryData) {
		if ofData, err = a.orderNewData(c, p, update); err != nil {
			return err
		}
	}

	before := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Members(p.Job.Name) })
	before = slices.DeleteFunc(before, func(m *ledger.Placement) bool { return !update.Covers(p, m) || m.Succeeded() })
	if _, err := a.Decide(c.Context(), ledger.Command{UpdateJob: update}); err != nil {
		return a.CallVolumes(c).InRefusal(a.addModels(cmp.Or(update.GPUs, &p.Request), err))
	}

	done := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) protocol.JobUpdated { return a.describeUpdate(l, update, before) })
	done.Warnings = append(done.Warnings, ofData...)
	wire.Reply(w, http.StatusOK, done)
	return nil
}

// readUpdate returns the command for a call that names the member p, or its job.
func (a *Containers) readUpdate(w http.ResponseWriter, c *fleet.Call, p *ledger.Placement) (*ledger.UpdateJob, error) {
	var size protocol.Size
	if err := json.NewDecoder(http.MaxBytesReader(w, c.Body, wire.MaxBody)).Decode(&size); err != nil {
		return nil, wire.Invalid("read the request: %s", err)
	}
	name := path.Base(path.Dir(c.URL.Path))
	update := &ledger.UpdateJob{Placement: p.ID, All: name == p.Job.Name, NewSize: ledger.NewSize{NanoCPUs: size.NanoCPUs, Memory: size.Memory}}
	c.Audit.On(name)
	args := c.URL.Query()
	if text := args.Get("time-limit"); args.Has("time-limit") {
		limit, err := protocol.ParseTimeLimit(text)
		if err != nil && text != "0" && text != "none" {
			return nil, wire.Invalid("invalid --time-limit: %s, or none", err)
		}

		// A + that was not escaped arrives as a space.
		if strings.HasPrefix(text, "+") || strings.HasPrefix(text, " ") {
			update.MoreTime = limit
		} else {
			update.TimeLimit = &limit
		}
	}
	if args.Has("parallel") {
		n, err := strconv.ParseUint(args.Get("parallel"), 10, 64)
		if err != nil || p.Gang() != nil || !update.All {
			return nil, wire.Invalid("--parallel needs a number, and the name of a whole job without --nodes")
		}
		update.Parallel = new(int(min(n, protocol.MaxMembers)))
	}
	_, gpus, err := a.ReadSize("", size)
	if err != nil {
		return nil, err
	}
	if len(size.GPUs) > 0 {
		update.GPUs = &gpus
	}
	if gpus.WantsGPUs() {
		var in struct {
			Config     request.Program
			HostConfig struct{ Privileged bool }
		}
		if !a.Hosts.Answers(p.Node) || a.Inspect(c.Context(), p.Node, p.Container, &in) != nil {
			in.Config.Env = a.images.ImageConfig(c.Context(), p.Image).Env
		}
		if gpus.Requires, err = a.FindRequirements(c.Context(), p, in.Config.Env); err != nil {
			return nil, err
		}
		if err := a.CheckCUDAChoice(in.Config.FindKeptCUDAChoice(), &gpus); err != nil && !in.HostConfig.Privileged {
			return nil, err
		}
	}
	if r, _ := update.Resize(p.Request); size.IsSet() {
		args.Set("size", r.String())
	}
	c.Audit.With(args)
	return update, nil
}

// describeUpdate says what has become of the members, which are given as they were before the update.
func (a *Containers) describeUpdate(l *ledger.Ledger, update *ledger.UpdateJob, before []*ledger.Placement) (done protocol.JobUpdated) {
	done.Data = describeNewData(l, update)
	if update.GPUs != nil {
		done.Warnings = update.GPUs.WarnOfShare(update.GPUs.SharingOn(l.Hosts()), false)
		done.Warnings = append(done.Warnings, describeNewQuota(l, update, before)...)
	}
	for _, old := range before {
		p := cmp.Or(l.Placement(old.ID), old)
		switch _, differs := update.Resize(p.Request); {
		case !differs:
			done.Resized = append(done.Resized, p.Name)
		case l.MayResize(p):
			done.Tied = append(done.Tied, p.Name)
		default:
			done.Started = append(done.Started, p.Name)
		}
		switch deadline := old.Deadline(); {
		case update.TimeLimit == nil && update.MoreTime == 0, p.Rests():
		case !a.Cfg.Alive(p.Node):
			done.Warnings = append(done.Warnings, fmt.Sprintf("%s keeps its old time limit until host %s answers again", p.Name, l.NodeName(p.Node)))
		case !deadline.IsZero() && deadline.Before(time.Now()):
			done.Warnings = append(done.Warnings, fmt.Sprintf(`%s has reached its old time limit, and may be stopping: then run "ddocker jobs retry %[1]s"`, p.Name))
		}
	}
	return done
}

// describeNewQuota returns the warning that a submit would give. The first queued member of the new size speaks for all.
func describeNewQuota(l *ledger.Ledger, update *ledger.UpdateJob, members []*ledger.Placement) []string {
	for _, old := range members {
		p := l.Placement(old.ID)
		if l.Settings().Limits == nil || !p.HasQueueEntry() {
			continue
		}
		if _, differs := update.Resize(p.Request); differs {
			continue
		}

		if warning := describeQuota(l, p); warning != "" {
			return []string{warning}
		}
		break
	}
	return nil
}
