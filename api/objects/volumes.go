package objects

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/docker/docker/api/types/filters"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// createVolume takes the volume's name in the ledger and creates the volume on a host. Like Docker,
// it answers with the existing volume if there is one.
func (a *Objects) createVolume(w http.ResponseWriter, c *fleet.Call) error {
	body, err := wire.Receive(w, c.Request, wire.VolumeShape())
	var name string
	if err == nil {
		err = a.Admits(c, admission.VolumeRules(), body)
	}
	if err == nil {
		name, err = wire.StringField(body, "Name")
	}
	if err != nil {
		return err
	}
	a.warnOfOwner(w, c, body)
	if name == "" {
		name = NewID()
		if body, err = markAnonymous(withField(body, "Name", name)); err != nil {
			return err
		}
	}
	a.ReadSoon(c.Context())
	called := ledger.VolumeName(name)
	name = a.VolumeToCreate(c.Context(), a.Who(c), called)
	body["Name"] = wire.Raw(name)
	if err := a.CheckObjectUse(c, ledger.Volume, name); err != nil {
		return err
	}
	if err := a.checkComposeVolume(c, called, name, body); err != nil {
		return err
	}
	f, err := a.findToCreate(c.Context(), name)
	if err != nil && f.Object != nil {
		return err
	}
	if err == nil {
		// The volume's engine decides whether it matches the request.
		if err := a.checkAnswers(c.Context(), ledger.Volume, name, f.Node); err != nil {
			return err
		}
		answer, err := a.Request(c.Context(), wire.Post, f.Node, c.EnginePath(""), c.URL.Query(), wire.Raw(body))
		hasVanished := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasVanished(l.Object(ledger.Volume, name)) })
		if err == nil && answer.Status == http.StatusCreated && hasVanished {
			_, err = a.Decide(c.Context(), ledger.Command{Made: &ledger.Made{Kind: ledger.Volume, Name: name, Node: f.Node, ID: name}})
		}
		return a.answerVolume(w, c, answer, err)
	}
	if warning := a.WarnOfNamesake(c, called, name); warning != "" {
		wire.Warn(w.Header(), warning)
	}
	a.inheritLabels(c, called, body)
	answer, err := a.createObject(c, ledger.Volume, name, wire.Raw(body))
	return a.answerVolume(w, c, answer, err)
}

// checkComposeVolume is [Objects.RefuseNewVolume] for the body of a create. Compose creates whatever volume it misses, so that does
// not say that an empty one is meant.
func (a *Objects) checkComposeVolume(c *fleet.Call, called ledger.VolumeName, name string, body map[string]json.RawMessage) error {
	inCompose := wire.Label(body["Labels"], "com.docker.compose.volume")
	if s := request.SpecOf(wire.Raw(body)); inCompose == "" || ledger.BackingOf(s.Driver, s.DriverOpts) != ledger.BackingDisk {
		return nil // with mount options or a plugin, the file says where the files are
	}
	if wire.Label(body["Labels"], protocol.LabelBackup) != "" { // nobody asks for the backup of a dataset
		inCompose = ""
	}
	return a.RefuseNewVolume(c, called, name, inCompose)
}

// inheritLabels gives a plain volume that replaces a vanished one the labels of that. Compose labels no volume that exists, so the
// backups that its file asks for would end.
func (a *Objects) inheritLabels(c *fleet.Call, called ledger.VolumeName, body map[string]json.RawMessage) {
	owner := a.Who(c).Name
	was := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Object { return l.VanishedWithBackup(owner, called) })

	var asked struct{ Labels, DriverOpts map[string]string }
	isPlain := json.Unmarshal(wire.Raw(body), &asked) == nil && len(asked.Labels)+len(asked.DriverOpts) == 0
	if isPlain && was != nil && wire.Field(was.Spec, "Labels") != nil {
		body["Labels"] = wire.Field(was.Spec, "Labels")
	}
}

// checkBackupLabels refuses the body of a volume's create if its labels ask for a backup that is invalid or impossible.
func checkBackupLabels(name string, body []byte) error {
	var spec struct{ Labels map[string]string }
	json.Unmarshal(body, &spec) // the engine refuses other labels
	every, _, err := request.VolumeBackup(spec.Labels)
	if err != nil {
		return wire.Invalid("%s", err)
	}
	if why := (&ledger.Object{Spec: body}).WhyNoBackup(); every > 0 && why != "" {
		return wire.Invalid("volume %s can have no backup: %s", name, why)
	}
	return nil
}

// markAnonymous adds the label that engines give to volumes without a name. An engine's prune
// removes only those by default.
func markAnonymous(body map[string]json.RawMessage) (map[string]json.RawMessage, error) {
	var labels map[string]string
	if err := request.DecodeField(body, "Labels", &labels); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	if labels == nil {
		labels = map[string]string{}
	}
	labels[labelAnonymous] = ""
	return withField(body, "Labels", labels), nil
}

// answerVolume answers with an engine's description of a volume, and adds its owner.
func (a *Objects) answerVolume(w http.ResponseWriter, c *fleet.Call, answer *wire.Recorder, err error) error {
	if err != nil {
		return a.CallVolumes(c).InRefusal(err)
	}
	var r wire.Row
	if answer.Status/100 == 2 && json.Unmarshal(answer.Body.Bytes(), &r) == nil {
		if c.Volume.Is(ledger.Unmanaged) {
			a.markUnmanaged(r, c.Volume.Node)
		}
		a.labelOwner(ledger.Volume, r, nil)
		a.HideSettings(c, a.RowObject(ledger.Volume, r), r)
		a.DescribeVolumes(c, []wire.Row{r})
		answer.Body.Reset()
		answer.Body.Write(wire.Raw(r))
	}
	answer.CopyTo(w)
	return nil
}

// withField sets a field of a body, which may be nil.
func withField(body map[string]json.RawMessage, key string, value any) map[string]json.RawMessage {
	if body == nil {
		body = map[string]json.RawMessage{}
	}
	body[key] = wire.Raw(value)
	return body
}

// NewID returns 64 random hexadecimal digits, as engines use for IDs and missing names.
func NewID() string {
	b := make([]byte, 32)
	rand.Read(b) // never fails: see its documentation
	return hex.EncodeToString(b)
}

// listVolumes merges the volumes of all hosts. The cluster's volumes are listed as their home shows
// them.
func (a *Objects) listVolumes(w http.ResponseWriter, c *fleet.Call) error {
	c, owners := takeOwnerFilter(c)
	c, hasName := takeNameFilter(c)
	c, isOnHost := takeHostFilter(c)
	rows, warnings, err := a.askVolumes(c)
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(a.correctDangling(c, rows), func(r wire.Row) bool {
		volume, _ := wire.StringField(r, "Name")
		isSeen := a.MaySeeObject(c, ledger.Volume, r) && !a.isForeignToCompose(c, volume)
		return !isSeen || a.hideFromCompose(c, r) || !a.labelOwner(ledger.Volume, r, owners) || !a.showsRow(c, a.RowObject(ledger.Volume, r), r)
	})
	a.DescribeVolumes(c, rows)
	lost, told, err := a.lostVolumeRows(c, owners)
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(append(rows, lost...), func(r wire.Row) bool { return !hasName(r) || !isOnHost(r) })
	a.qualifyShadowed(c, rows)
	wire.Reply(w, http.StatusOK, map[string]any{"Volumes": rows, "Warnings": append(warnings, told...)})
	return nil
}

// takeHostFilter returns the call of a list without the filter "node", and that filter for described rows.
func takeHostFilter(c *fleet.Call) (*fleet.Call, func(wire.Row) bool) {
	query := c.URL.Query()
	hosts := wire.TakeHostFilter(query)
	return c.WithQuery(query), func(r wire.Row) bool {
		if len(hosts) == 0 {
			return true
		}
		var about protocol.ObjectFacts
		return json.Unmarshal(r["Ddocker"], &about) == nil && fleet.HostFilter{hosts}.Admits(append(about.Hosts, about.Node)...)
	}
}

// takeNameFilter returns the call of a list without the filter "name", and that filter. Engines do not know the caller's names.
func takeNameFilter(c *fleet.Call) (*fleet.Call, func(wire.Row) bool) {
	query := c.URL.Query()
	f, _ := wire.ParseFilters(query.Get("filters")) // engines refuse what cannot be read
	names := filters.NewArgs()
	for _, pattern := range f["name"] {
		names.Add("name", pattern)
	}
	if names.Len() > 0 {
		delete(f, "name")
		query.Set("filters", f.String())
	}
	return c.WithQuery(query), func(r wire.Row) bool {
		name, _ := wire.StringField(r, "Name")
		return names.Match("name", name)
	}
}

// askVolumes returns the rows and warnings of all hosts.
func (a *Objects) askVolumes(c *fleet.Call) (rows []wire.Row, warnings []string, err error) {
	rows, warnings = []wire.Row{}, []string{}
	for _, one := range a.Hosts.Each(c.Context(), c.EnginePath(""), c.URL.Query()) {
		list, told, err := a.volumeRows(one, c)
		if err != nil {
			return nil, nil, err
		}
		rows, warnings = append(rows, list...), append(warnings, told...)
	}
	return a.addRestoring(c, rows), warnings, nil
}

// volumeRows returns the rows and warnings that one host contributes to the list.
func (a *Objects) volumeRows(one fleet.Answer, c *fleet.Call) (rows []wire.Row, warnings []string, err error) {
	if one.Err != nil {
		if wire.IsEngineError(one.Err) {
			return nil, nil, one.Err
		}
		rows, err = a.absentObjects(ledger.Volume, one.ID, c)
		return rows, []string{"host " + one.Name + " is unreachable"}, err
	}
	var list struct {
		Volumes  []wire.Row
		Warnings []string
	}
	if err := json.Unmarshal(one.Body, &list); err != nil {
		return nil, nil, err
	}
	return a.VisibleVolumes(one.ID, list.Volumes), list.Warnings, nil
}

// VisibleVolumes returns a host's volumes without those that must not be shown, because the cluster
// has the volume on another host or has removed it.
func (a *Objects) VisibleVolumes(node string, list []wire.Row) []wire.Row {
	return slices.DeleteFunc(list, func(r wire.Row) bool { return !a.admitRow(ledger.Volume, r, node) })
}

func (a *Objects) inspectVolume(w http.ResponseWriter, c *fleet.Call) error {
	f, err := a.locateVolume(c)
	if err == nil {
		err = a.checkAnswers(c.Context(), ledger.Volume, c.Ref, f.Node)
	}
	var answer *wire.Recorder
	if err != nil && f.Object != nil && a.IsMachineSilent(f.Node) {
		answer, err = a.describeAbsentVolume(f), nil
	} else if err == nil {
		answer, err = a.Request(c.Context(), wire.Get, f.Node, c.EnginePath(f.ID), c.URL.Query(), nil)
	}
	return a.answerVolume(w, c, answer, err)
}

func (a *Objects) planVolumeRemoval(c *fleet.Call) (plan protocol.Plan, err error) {
	thing, err := a.IdentifyVolume(c.Context(), c.Ref, c.Volume)
	if err != nil {
		return plan, err
	}
	f := a.locate(c.Ref, c.Volume)
	if err := a.CheckVolumeMeant(c); err != nil {
		return plan, err
	}

	host := a.Hosts.Name(f.Node)
	volume := protocol.Effect{Kind: protocol.ItemVolume, ID: thing.Identity, Name: a.CallVolumes(c).Of(c.Ref), Owner: cmp.Or(thing.Owners...), Hosts: plans.On(host)}
	plan.Add(plans.Removal(volume, c.Volume.BackupRecord())...)

	switch o := c.Volume.Object; {
	case c.Volume.Is(ledger.Lost):
	case o == nil:
		return plan, a.checkAnswers(c.Context(), ledger.Volume, c.Ref, f.Node)
	case a.IsMachineSilent(f.Node):
		plan.Warn(fmt.Sprintf("host %s does not answer, so volume %s can only be given up: its files stay there under another name", host, volume.Name))
	case ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.LiveUsersOf(o)) > 0 }):
		plan.Warn(fmt.Sprintf(`the removal is refused while a container mounts volume %s: see "ddocker ps -a --filter volume=%[1]s"`, volume.Name))
	}
	return plan, nil
}

func (a *Objects) removeVolume(w http.ResponseWriter, c *fleet.Call) error {
	f := a.locate(c.Ref, c.Volume)
	if err := a.CheckVolumeMeant(c); err != nil {
		return err
	}
	return a.WhileAnnounced(c, ledger.Volume, c.Ref, func() error {
		if c.Volume.Is(ledger.Lost) {
			return a.forgetVolume(w, c)
		}
		return a.removeObject(w, c, ledger.Volume, f)
	})
}
