package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/container/moves"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

const (
	// drainPoll is how often a drain is asked how far it has come.
	drainPoll = time.Second
	// drainPatience is how long the agent, or a drained host, may be silent while the command waits.
	drainPatience = time.Minute
	// votePatience is how long the command waits for other hosts to take over the votes.
	votePatience = 20 * time.Second
	// shownNames is how many names a sentence about a drain has.
	shownNames = 50
)

type drainOptions struct {
	move, archived, detach, cancel, timed bool
	by                                    string
	format                                table.AnswerFormat
	gpus                                  []string
	reason                                string
	hasReason                             bool
}

// query returns the GPUs and the reason of the drain.
func (o *drainOptions) query() url.Values {
	query := url.Values{}
	if len(o.gpus) > 0 {
		query[protocol.QueryGPU] = o.gpus
	}
	if o.hasReason {
		query.Set(protocol.QueryReason, o.reason)
	}
	return query
}

func newNodeDrain(a *command.App) *cobra.Command {
	var o drainOptions
	c := &cobra.Command{
		Use:   "drain [OPTIONS] NAME [NAME...]",
		Short: "Take hosts or single GPUs out of service, and optionally move containers away",
		Long: "Stop placing new containers on hosts. Running containers keep running, and volumes stay until a container needs them elsewhere. " +
			"A voter hands its vote to another host if one can take it.\n\n" +
			"With --gpu, only those GPUs are taken out of service, until \"ddocker node activate --gpu\". " +
			"A container keeps such a GPU until it stops, and its owner gets a notice. Users see the --reason wherever they see the drain.\n\n" +
			"With --move, stopped and queued containers move to other hosts with their files, and so do idle volumes and restore points. " +
			"Datasets are copied, and so are images that were made or run through the cluster. The owners of running containers get a notice. " +
			"A running container moves when it stops; at the time of --by it is stopped, moved and restarted. " +
			"The command waits until the hosts are empty. It fails, with a list, if something cannot move, or a container does not restart.\n\n" +
			"The archived members of old jobs stay on their host. To retire the host, take them along with --archived.\n\n" +
			"The drain continues if you interrupt the command; \"ddocker node activate\" or --cancel ends it. " +
			"Repeating the command keeps the deadline, and retries failed or cancelled moves.",
		Example:           "  ddocker node drain HOST\n  ddocker node drain HOST --move --by 18:00 --reason \"new driver\"\n  ddocker node drain HOST --gpu 1 --reason \"fan is broken\"",
		Args:              syntax.Arguments(1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.NodeNames),
		RunE: func(c *cobra.Command, hosts []string) error {
			if err := checkGPUFlag(c, o.gpus); err != nil {
				return err
			}

			o.timed, o.hasReason = c.Flags().Changed("by"), c.Flags().Changed("reason")
			isAboutMoves := o.move || o.cancel || o.timed || o.detach || o.archived || o.format != ""
			switch {
			case len(o.gpus) > 0 && isAboutMoves:
				return command.ExitError{Code: 125, Err: errors.New(`--gpu moves nothing, so it goes only with --reason: drain the GPU, and then run "ddocker move NAME" for a container that holds it`)}
			case o.cancel && o.hasReason:
				return command.ExitError{Code: 125, Err: errors.New("give either --reason or --cancel")}
			case o.move && o.cancel:
				return command.ExitError{Code: 125, Err: errors.New("give either --move or --cancel")}
			case !o.move && (o.timed || o.detach):
				return command.ExitError{Code: 125, Err: errors.New("--by and --detach need --move")}
			case !o.move && o.archived:
				return command.ExitError{Code: 125, Err: errors.New("--archived needs --move")}
			case !o.move && o.format != "":
				return command.ExitError{Code: 125, Err: errors.New("--format needs --move")}
			case o.cancel:
				return a.EachDone(c.Context(), hosts, http.MethodDelete, protocol.PathEvacuation)
			case o.move:
				return evacuate(c.Context(), a, hosts, o)
			}
			if err := changeService(c.Context(), a, hosts, protocol.PathNodeDrain, o.query()); err != nil || len(o.gpus) > 0 {
				return err
			}
			return awaitNeededVotes(c.Context(), a, hosts)
		},
	}
	c.Flags().StringSliceVar(&o.gpus, "gpu", nil, "Drain only this GPU, by `index` or UUID (repeatable)")
	c.Flags().StringVar(&o.reason, "reason", "", "Tell users why, in one line of `text`")
	c.Flags().BoolVar(&o.move, "move", false, "Move the containers and idle volumes to other hosts")
	c.Flags().BoolVar(&o.archived, "archived", false, "Also move the archived members of old jobs")
	c.Flags().StringVar(&o.by, "by", "", "When to stop and move running containers: 18:00, 2h, a date, now or never")
	c.Flags().BoolVarP(&o.detach, "detach", "d", false, "Do not wait for the moves")
	c.Flags().BoolVar(&o.cancel, "cancel", false, "Stop moving containers; the hosts stay drained")
	o.format.Flag(c)
	return c
}

// awaitNeededVotes waits for the votes of drained hosts that can pass, if switching those hosts off would cost the quorum.
func awaitNeededVotes(ctx context.Context, a *command.App, hosts []string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, votePatience)
	defer cancel()

	for len(hosts) > 0 {
		var e protocol.Evacuation
		_ = cluster.Get(ctx, evacuationPath(hosts[0]), nil, &e) // the drain is done, and only this wait is lost
		if e.Vote == nil || !e.Vote.IsNeeded || !e.Vote.MayPass {
			hosts = hosts[1:]
			continue
		}

		select {
		case <-time.After(votePatience / 100):
		case <-ctx.Done():
			warnOfVote(a, &e)
			return nil
		}
	}
	return nil
}

func evacuationPath(host string) string {
	return protocol.FillPath(protocol.PathEvacuation, url.PathEscape(host))
}

func evacuate(ctx context.Context, a *command.App, hosts []string, o drainOptions) error {
	print, err := o.format.Printer(a.Stdout)
	if err != nil {
		return err
	}
	if o.format != "" { // the sentences are progress then
		aside := *a
		aside.Stdout, a = a.Stderr, &aside
	}
	now, query, hasPassed := time.Now(), o.query(), false
	if o.timed {
		due, err := syntax.ParseDeadline(o.by, now)
		if err != nil {
			return command.ExitError{Code: 125, Err: err}
		}
		query.Set("by", protocol.Never)
		query.Set("typed", o.by)
		if !due.IsZero() {
			query.Set("by", due.Format(time.RFC3339))
			hasPassed = due.Before(now)
		}
	}
	if o.archived {
		query.Set("archived", "1")
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	if hasPassed {
		if err := checkRepeated(ctx, cluster, hosts, o.by); err != nil {
			return err
		}
	}
	for _, host := range hosts[1:] { // so that nothing moves from one of them to the next
		if _, err := cluster.Read(ctx, http.MethodPost, protocol.FillPath(protocol.PathNodeDrain, url.PathEscape(host)), o.query(), nil); err != nil {
			return err
		}
	}
	all := make([]protocol.Evacuation, len(hosts))
	for i, host := range hosts {
		if err := cluster.Decode(ctx, http.MethodPost, evacuationPath(host), query, &all[i]); err != nil {
			return err
		}
		if all[i].Order != nil {
			fmt.Fprintln(a.Stdout, announceOrder(host, all[i].Order, time.Now()))
		}
	}
	if !o.detach {
		err = followDrains(ctx, a, cluster, all)
	}
	if o.format != "" {
		for i := range all {
			err = cmp.Or(print(newDrainRow(&all[i])), err)
		}
	}
	return err
}

// drainRow is the state of one host's drain, as --format sees it.
type drainRow struct {
	Host                  string
	IsDone, IsReachable   bool
	DueTime               time.Time `json:",omitzero"`
	Containers            []protocol.Evacuee
	Archived              int                        `json:",omitempty"` // members that are still on the host, and not among Containers
	IdleVolumes, Datasets []protocol.Evacuee         `json:",omitempty"`
	Volumes, Backups      []protocol.Belonging       `json:",omitempty"`
	Images                []protocol.Evacuee         `json:",omitempty"`
	OtherImages           []protocol.Belonging       `json:",omitempty"`
	RestorePoints         []protocol.EvacuatedBackup `json:",omitempty"`
}

func newDrainRow(e *protocol.Evacuation) drainRow {
	row := drainRow{Host: e.Host, IsReachable: !e.Silent, Containers: listContainers(e), IdleVolumes: e.IdleVolumes, Datasets: e.Datasets, Volumes: e.Volumes, Backups: e.Backups}
	row.Images, row.OtherImages, row.RestorePoints = e.Images, e.OtherImages, e.RestorePoints
	archived := findArchived(e)
	row.Archived = archived.Archived
	if e.Order != nil {
		row.DueTime = e.Order.Due
		isLeft := slices.ContainsFunc(slices.Concat(listEvacuees(e), e.Datasets, e.Images), func(c protocol.Evacuee) bool { return c.State != protocol.EvacueeMoved })
		awaitsArchived := archived.Archived > 0 && !archived.Old
		row.IsDone = !isLeft && !awaitsArchived && len(e.RestorePoints) == 0
	}
	return row
}

func isArchived(c protocol.Evacuee) bool { return c.Archived > 0 }

// findArchived returns the entry that counts a host's archived members, or the zero value.
func findArchived(e *protocol.Evacuation) (entry protocol.Evacuee) {
	if at := slices.IndexFunc(e.Containers, isArchived); at >= 0 {
		entry = e.Containers[at]
	}
	return entry
}

// listContainers returns the entries for single containers.
func listContainers(e *protocol.Evacuation) []protocol.Evacuee {
	return slices.DeleteFunc(append([]protocol.Evacuee{}, e.Containers...), isArchived)
}

// listEvacuees returns the containers of a drain, and its volumes under names such as "volume home".
func listEvacuees(e *protocol.Evacuation) []protocol.Evacuee {
	all := listContainers(e)
	for _, v := range e.IdleVolumes {
		v.Name = "volume " + moves.ShortenVolume(v.Name)
		all = append(all, v)
	}
	return all
}

// checkRepeated returns an error unless the hosts have this deadline already. A slip in a date must stop nothing.
func checkRepeated(ctx context.Context, c *apiclient.Connection, hosts []string, typed string) error {
	for _, host := range hosts {
		var e protocol.Evacuation
		if err := c.Get(ctx, evacuationPath(host), nil, &e); err != nil {
			return err
		}
		if e.Order == nil || e.Order.Typed != typed {
			return command.ExitError{Code: 125, Err: fmt.Errorf("--by %q is in the past: give a later time, or now", typed)}
		}
	}
	return nil
}

func announceOrder(host string, o *protocol.DrainOrder, now time.Time) string {
	if !o.Due.After(now) {
		return host + " is drained, and " + queuetext.Plain.DescribeOrder(o, now) + "."
	}
	return fmt.Sprintf("%s is drained, and its containers will move. Running containers will be stopped and moved on %s, in %s.",
		host, o.Due.In(now.Location()).Format("Mon 2 Jan at 15:04 MST"), strings.ToLower(units.HumanDuration(o.Due.Sub(now))))
}

// followDrains prints what happens to each container, until all have moved or cannot.
func followDrains(ctx context.Context, a *command.App, cluster *apiclient.Connection, all []protocol.Evacuation) error {
	said, heard := map[string]string{}, time.Now()
	votesDue := time.Now().Add(votePatience)
	for {
		var trouble error
		waits := false
		for i := range all {
			switch e := &all[i]; {
			case e.Order == nil:
				return fmt.Errorf("the drain of host %s was cancelled", e.Host)
			case e.IsUnderWay():
				if waits = true; e.Silent {
					trouble = fmt.Errorf("host %s does not answer: its containers will move when the host is back", e.Host)
				}
			case e.Vote != nil && e.Vote.MayPass && time.Now().Before(votesDue):
				waits = true
			}
		}
		for i := range all {
			printEvacuees(a, &all[i], said, waits)
			printCopies(a, &all[i], said)
			printRestorePoints(a, &all[i], said)
		}
		if !waits {
			return concludeDrains(a, all)
		}
		select {
		case <-time.After(drainPoll):
		case <-ctx.Done():
			fmt.Fprintf(a.Stderr, "The drain continues. Run the command again to follow it, or end it with \"ddocker node drain --cancel %s\".\n", all[0].Host)
			return ctx.Err()
		}
		for i := range all {
			var next protocol.Evacuation
			err := cluster.Get(ctx, evacuationPath(all[i].Host), nil, &next)
			if refusal, ok := errors.AsType[*apiclient.APIError](err); ok && refusal.Status < http.StatusInternalServerError {
				return err
			} else if err != nil {
				trouble = err
			} else {
				all[i] = next
			}
		}
		if trouble == nil {
			heard = time.Now()
		} else if time.Since(heard) > drainPatience {
			return trouble
		}
	}
}

// printEvacuees prints a line for each container and volume with news. Said has the last words about each.
func printEvacuees(a *command.App, e *protocol.Evacuation, said map[string]string, waits bool) {
	if c, key := findArchived(e), "archive of "+e.Host; c.State == protocol.EvacueeNext && said[key] != c.Name {
		said[key] = c.Name
		fmt.Fprintln(a.Stdout, console.OneLine(e.Host+" has "+c.Name+" left to move"))
	}

	for _, c := range listEvacuees(e) {
		var news string
		switch c.State {
		case protocol.EvacueeRuns:
			news = "is running, and " + queuetext.DescribeEviction(&protocol.Eviction{Due: e.Order.Due}, time.Now())
		case protocol.EvacueeMoves:
			news = "is moving to " + c.To
		case protocol.EvacueeMoved:
			if news = "has moved to " + c.To; c.Why != "" {
				news += ", but did not start again: " + c.Why
			}
		case protocol.EvacueeRetried:
			news = "will be retried: " + c.Why
		case protocol.EvacueeStays:
			if waits { // otherwise the list follows at once
				news = "stays on " + e.Host + ": " + c.Why
			}
		}
		key := e.Host + "/" + c.Name
		if c.State == protocol.EvacueeMoves && said[key] == "has moved to "+c.To { // its start is being watched
			continue
		}
		if news != "" && news != said[key] {
			said[key] = news
			fmt.Fprintln(a.Stdout, console.OneLine(queuetext.NameContainer(c.Name, c.User)+" "+news))
		}
	}
}

// printCopies is printEvacuees for datasets and images, which are copied and not moved.
func printCopies(a *command.App, e *protocol.Evacuation, said map[string]string) {
	words := map[protocol.EvacueeState]string{
		protocol.EvacueeNext:  "waits for a copy on another host",
		protocol.EvacueeMoves: "is being copied to ",
		protocol.EvacueeMoved: "is also on ",
	}
	print := func(name string, c protocol.Evacuee) {
		if news := words[c.State] + c.To; news != "" && news != said[name] {
			said[name] = news
			fmt.Fprintln(a.Stdout, console.OneLine(queuetext.NameContainer(name, c.User)+" "+news))
		}
	}

	for _, d := range e.Datasets {
		print("dataset "+d.Name, d)
	}
	for _, i := range e.Images {
		// A host may have hundreds of images that were elsewhere all along.
		if name := "image " + i.Name; i.IsUnderWay() || said[name] != "" {
			print(name, i)
		}
	}
}

// printRestorePoints counts down the points of each backup, and says when the last has left the host.
func printRestorePoints(a *command.App, e *protocol.Evacuation, said map[string]string) {
	all := "restore points on " + e.Host
	if len(e.RestorePoints) == 0 && said[all] != "" {
		delete(said, all)
		fmt.Fprintln(a.Stdout, console.OneLine(e.Host+" has no restore points left."))
	}

	for _, b := range e.RestorePoints {
		name := queuetext.NameContainer("backup of "+b.Name, b.User)
		news := "has " + console.Count(b.Points, "restore point") + " to move from " + e.Host
		if key := e.Host + "/" + name; b.IsUnderWay() && news != said[key] {
			said[key], said[all] = news, news
			fmt.Fprintln(a.Stdout, console.OneLine(name+" "+news))
		}
	}
}

// warnOfVote says if the drained hosts cannot be switched off without harm, or if a vote has not moved as expected.
func warnOfVote(a *command.App, e *protocol.Evacuation) {
	switch {
	case e.Vote == nil:
	case e.Vote.IsNeeded:
		a.Warn(console.OneLine("host " + e.Host + ` is still a voter, and the cluster has no quorum while all drained hosts are off: see "ddocker raft peers"`))
	case e.Vote.MayPass:
		a.Warn(console.OneLine("host " + e.Host + ` is still a voter, but the other voters are a majority: see "ddocker raft peers"`))
	}
}

// concludeDrains says what is left on the hosts. It fails if that is a container or a volume that could move, or if a container has not started again.
func concludeDrains(a *command.App, all []protocol.Evacuation) error {
	type row struct{ Name, User, Host, Reason string }
	var rows []row
	var unstarted []string
	staying := map[string]int{} // by noun
	for _, e := range all {
		before := len(rows)
		var old []protocol.Belonging
		for _, c := range e.Containers {
			if c.Old && isArchived(c) {
				fmt.Fprintln(a.Stdout, console.OneLine(fmt.Sprintf(`%s keeps %s, whose logs and files are out of reach while the host is off. `+
					`To take them along, run "ddocker node drain %[1]s --move --archived".`, e.Host, c.Name)))
			} else if c.Old {
				old = append(old, protocol.Belonging{Name: c.Name, User: c.User})
			} else if c.State == protocol.EvacueeStays {
				rows = append(rows, row{c.Name, table.Dash(c.User), e.Host, c.Why})
				staying["container"] += max(1, c.Archived)
			} else if c.Why != "" {
				unstarted = append(unstarted, c.Name)
			}
		}
		if len(rows) == before && len(old) == 0 {
			what := "containers"
			if findArchived(&e).Old {
				what = "other containers"
			}
			fmt.Fprintln(a.Stdout, e.Host+" has no "+what+" left.")
		}
		unused := e.Volumes
		for _, v := range e.IdleVolumes {
			if v.State == protocol.EvacueeStays {
				rows = append(rows, row{"volume " + moves.ShortenVolume(v.Name), table.Dash(v.User), e.Host, v.Why})
				staying["volume"]++
				unused = slices.DeleteFunc(slices.Clone(unused), func(b protocol.Belonging) bool { return b.Name == v.Name })
			}
		}

		addStaying := func(noun string, list []protocol.Evacuee) {
			for _, c := range list {
				if c.State == protocol.EvacueeStays {
					rows = append(rows, row{noun + " " + c.Name, table.Dash(c.User), e.Host, c.Why})
					staying[noun]++
				}
			}
		}
		addStaying("dataset", e.Datasets)
		addStaying("image", e.Images)

		// Backups whose restore points have no row are named below.
		unmoved := slices.Clone(e.Backups)
		for _, b := range e.RestorePoints {
			rows = append(rows, row{"backup of " + b.Name, table.Dash(b.User), e.Host, b.Why})
			staying["restore point"] += b.Points
			unmoved = slices.DeleteFunc(unmoved, func(other protocol.Belonging) bool { return other.Name == b.Name })
		}

		printBelongings(a, old, "Containers that were given up or replaced stay on "+e.Host, "They are stopped, and keep their files.")
		fate := "They keep their files."
		if slices.ContainsFunc(unused, func(b protocol.Belonging) bool { return b.User == "" }) {
			fate += ` A named volume from outside the cluster moves after "ddocker chown USER volume HOST/NAME".`
		}
		printBelongings(a, unused, "Volumes that stay on "+e.Host, fate)
		printBelongings(a, unmoved, "Backups are still on "+e.Host, `They keep their files: see "ddocker backup" and "ddocker volume backup".`)
		printBelongings(a, e.OtherImages, "Images on "+e.Host+" that no active host has", `To copy an image, run "ddocker image replicate --hosts HOST IMAGE".`)
		warnOfVote(a, &e)
	}
	var failure error
	if len(unstarted) > 0 {
		failure = fmt.Errorf(`these containers moved but did not restart: %s. To retry, run "ddocker start %s"`, console.JoinFew(shownNames, unstarted), unstarted[0])
	}
	if len(rows) == 0 {
		return failure
	}
	if failure != nil {
		a.Complain(failure)
	}
	t := table.Layout{Columns: "{{.Name}}\t{{.User}}\t{{.Host}}\t{{.Reason}}", Titles: table.Titles{"Name": "CANNOT GO", "User": "USER", "Host": "HOST", "Reason": "REASON"}}
	t.Screen = []table.Column{{Title: "CANNOT MOVE", Cell: "{{.Name}}"}, {Title: "USER", Cell: "{{.User}}"}, {Title: "HOST", Cell: "{{.Host}}"}, {Title: "REASON", Cell: "{{.Reason}}", Prose: true}}
	if err := table.Write(a.Stdout, t, table.Listing{}, rows); err != nil {
		return err
	}

	var counts []string
	for _, noun := range []string{"container", "volume", "dataset", "image", "restore point"} {
		if staying[noun] > 0 {
			counts = append(counts, console.Count(staying[noun], noun))
		}
	}
	what := strings.Join(counts, " and ")
	if staying["container"] == 0 {
		return fmt.Errorf("%s cannot move. The files are safe on the host. To retry now, run the command again", what)
	}
	return fmt.Errorf("%s cannot move. The files are safe on the host: before you update the machine, stop what is left, and start it afterwards. "+
		"A stop deletes a container that runs with --rm, so ask its owner first. "+
		"The drain continues, and moves a container as soon as that is possible. To retry now, run the command again", what)
}

// printBelongings prints a line about a list that is not empty.
func printBelongings(a *command.App, list []protocol.Belonging, before, after string) {
	var names []string
	for _, one := range list {
		names = append(names, queuetext.NameContainer(moves.ShortenVolume(one.Name), one.User))
	}
	if len(names) > 0 {
		fmt.Fprintln(a.Stdout, console.OneLine(before+": "+console.JoinFew(shownNames, names)+". "+after))
	}
}
