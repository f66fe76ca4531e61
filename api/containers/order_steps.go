package containers

import (
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/options"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
	"ddocker/settings"
)

// containerName is Docker's rule for the names of containers.
var containerName = regexp.MustCompile(`^/?[a-zA-Z0-9][a-zA-Z0-9_.-]+$`)

// badName is Docker's message for a name that breaks this rule.
const badName = "Invalid container name (%s), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed"

// order turns the body of a create into a reservation and a body for the engine. It returns an
// error if the body is not valid or the caller may not use something in it.
func (a *Containers) order(c *fleet.Call, top map[string]json.RawMessage) (*Order, error) {
	r := &orderReader{api: a, call: c, order: &Order{}, top: top}
	steps := []func() error{
		// What the client has sent.
		r.readQuery,
		r.checkIsObject,
		r.readSettings,
		r.readSent,
		r.takeAccount,
		r.findMounts,
		r.checkUse,

		// The body for the engine.
		r.dropDefaults,
		r.addOptions,
		r.resolveVolumes,
		r.readSpec,
		r.checkSpec,
		r.checkProject,
		r.askImage,

		// What the ledger is asked for.
		r.describeContainer,
		r.readPatience,
		r.readBackup,
		r.readFailover,
		r.findReplaced,
		r.readResources,
		r.findFormer,

		// Where the container can run. The hosts depend on its images and resources.
		r.chooseImages,
		r.chooseHosts,
		r.checkClientPaths,
		r.checkFailover,
		r.stayWithOldVolumes,
		r.checkCUDAChoice,

		// A job keeps the finished body, and datasets and the start depend on the job.
		r.addJob,
		r.addData,
		r.expectStart,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return r.order, nil
}

// orderReader has what the steps of [Containers.order] hand on to later ones.
type orderReader struct {
	api   *Containers
	call  *fleet.Call
	order *Order
	top   map[string]json.RawMessage // the fields of the body, which the steps change

	settings    settings.Settings
	overlay     *options.Overlay // what additional_options add
	getsOptions bool

	// sent and sentMounts are as the client has sent them, without additional_options.
	sent struct {
		Labels map[string]string
		request.RuntimeRequest
	}
	sentMounts []request.Mount

	// spec and rules are read from the body with additional_options.
	spec  *request.Spec
	rules []request.Rule

	// volumesHost has anonymous volumes that the container takes over from the one that it replaces. It may be empty.
	volumesHost string
}

// asInvalid blames the client for an error, which may be nil.
func asInvalid(err error) error {
	if err == nil {
		return nil
	}
	return wire.Invalid("%s", err)
}

func (r *orderReader) readQuery() error {
	o, query := r.order, r.call.URL.Query()
	name := query.Get("name")
	if name != "" && !containerName.MatchString(name) {
		return wire.Invalid(badName, name)
	}

	o.Reserve.Name, o.named = strings.TrimPrefix(name, "/"), name != ""
	o.Platform = query.Get("platform")
	return nil
}

func (r *orderReader) checkIsObject() error {
	if r.top == nil {
		return wire.Invalid("read the request: it is not a JSON object")
	}
	return nil
}

func (r *orderReader) readSettings() (err error) {
	r.settings = ledger.See(r.api.Cfg.Log, (*ledger.Ledger).Settings)
	r.overlay, err = r.api.Overlay(r.call)
	return err
}

func (r *orderReader) readSent() error {
	if err := json.Unmarshal(wire.Raw(r.top), &r.sent); err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	if host, copied := r.sent.Labels[protocol.LabelUnreachable]; copied {
		return wire.Invalid("cannot copy a container that was inspected while its host %q did not answer: its settings are incomplete or outdated. "+
			"Try again when \"ddocker nodes\" shows that the host is back, or create the container from its original command or compose file", host)
	}

	r.order.hostNetwork = r.sent.HostConfig.NetworkMode == "host"
	r.order.gateway = findGateway(r.call, r.sent.HostConfig.ExtraHosts)
	isLaptop := r.call.HasVariables() && r.call.Caller.Proof == fleet.ByCertificate && !isTypedHere(r.call)
	r.order.hasNoHost = isLaptop && len(r.api.Hosts.All()) > 1
	r.order.warnings = r.api.warnOfLabels(r.call, r.sent.Labels)
	return nil
}

func (r *orderReader) takeAccount() (err error) {
	r.order.Reserve.Account, err = r.api.takeAccount(r.call, r.top, r.sent.Labels)
	return err
}

// findMounts lists the client's mounts. The volumes that a compose service inherits from its last container count as such.
func (r *orderReader) findMounts() (err error) {
	if r.order.predecessor, err = r.api.inheritVolumes(r.call, r.top, r.sent.Labels); err != nil {
		return err
	}
	r.sentMounts, err = request.ListMounts(r.top)
	return err
}

// checkUse refuses what the body names and the caller may not use. An image named HOST/NAME gets its name in the ledger first.
func (r *orderReader) checkUse() error {
	if ref, _ := wire.StringField(r.top, "Image"); ref != "" {
		r.top["Image"] = wire.Raw(r.api.images.ResolveHostPrefix(r.call, ref))
	}
	return r.api.usable(r.call, r.top)
}

// dropDefaults keeps a copy of a container, as watchtower makes it, from reserving what only limited the original.
func (r *orderReader) dropDefaults() error {
	engine.DropDefaults(r.top)
	return nil
}

// addOptions applies additional_options to the containers of ddocker's own commands, and to those that ask for a type or ports.
func (r *orderReader) addOptions() error {
	_, hasType := r.sent.Labels[protocol.LabelType]
	_, hasPorts := r.sent.Labels[protocol.LabelPorts]
	switch {
	case hasType, hasPorts:
	case r.call.HasVariables():
		// "ddocker run" is attached, and has chosen its own streams.
		r.overlay = r.overlay.WithoutStreams()
	default:
		return nil
	}

	r.getsOptions = true
	return asInvalid(r.overlay.Apply(r.top))
}

func (r *orderReader) resolveVolumes() error {
	r.order.origin = r.api.takeOrigin(r.top) // a copy of a container has the volumes of its options already
	return r.api.resolveVolumes(r.call, r.top, r.sentMounts, r.overlay, r.order)
}

// readSpec takes the rules for hosts out of the body, and reads the rest.
func (r *orderReader) readSpec() (err error) {
	if err := request.CheckEnv(r.top); err != nil {
		return asInvalid(err)
	}
	nameMember(r.top, r.sent.Labels)
	if r.rules, err = request.TakeRules(r.top); err != nil {
		return asInvalid(err)
	}

	if r.order.body, err = json.Marshal(r.top); err != nil {
		return asInvalid(err)
	}
	if r.spec, err = request.Read(r.order.body); err != nil {
		return asInvalid(err)
	}

	if _, isSet := r.spec.Labels[protocol.LabelData]; isSet {
		r.top["Labels"] = withDataLabel(r.top["Labels"], nil)
	}
	return nil
}

func (r *orderReader) checkSpec() error {
	if err := r.spec.CheckSecrets(); err != nil {
		return asInvalid(err)
	}
	return r.api.checkAccountBorrows(r.call.Context(), r.order.Reserve.Account, r.spec)
}

// askImage adds to the spec what only the image can say.
func (r *orderReader) askImage() error {
	ctx, spec := r.call.Context(), r.spec
	if spec.HostConfig.PublishAllPorts {
		spec.Expose(r.api.images.ImageConfig(ctx, spec.Image).ExposedPorts)
	}
	r.api.askEnvironment(ctx, &r.sent.RuntimeRequest, spec)
	return nil
}

func (r *orderReader) describeContainer() error {
	reserve, spec := &r.order.Reserve, r.spec
	reserve.Owner = r.api.Who(r.call).Name
	reserve.Image = spec.Image
	reserve.Labels = spec.KeptLabels()
	reserve.AutoRemove = spec.HostConfig.AutoRemove
	r.order.binds = len(spec.HostPaths()) > 0
	return nil
}

func (r *orderReader) readPatience() (err error) {
	reserve := &r.order.Reserve
	reserve.Wait, reserve.Time, reserve.Spare, err = r.spec.Patience()
	return asInvalid(err)
}

func (r *orderReader) readBackup() (err error) {
	reserve, spec := &r.order.Reserve, r.spec
	if reserve.Backup, err = spec.Backup(); err != nil {
		return asInvalid(err)
	}
	if reserve.Keep, err = request.ParseKeep(spec.Labels[protocol.LabelBackupKeep]); err != nil {
		return asInvalid(err)
	}
	return asInvalid(spec.AddVolumeBackups(reserve))
}

func (r *orderReader) readFailover() (err error) {
	reserve, spec := &r.order.Reserve, r.spec
	if reserve.Failover, err = spec.Failover(); err != nil || reserve.Failover == 0 {
		return asInvalid(err)
	}
	reserve.UsualDelay = spec.NamesNoDelay()
	return nil
}

// findReplaced finds the container that compose is recreating.
func (r *orderReader) findReplaced() (err error) {
	reserve := &r.order.Reserve
	if r.volumesHost, err = r.api.checkRecreate(r.call, r.spec, reserve.Name); err != nil {
		return err
	}
	reserve.Replaces = r.api.replaced(r.call.Context(), r.spec, reserve.Name, reserve.Owner)
	return nil
}

// readResources reads the cores, memory, GPUs and ports that the container asks for, and fits the body to them.
func (r *orderReader) readResources() (err error) {
	reserve, spec := &r.order.Reserve, r.spec
	if reserve.Type, reserve.Request, err = spec.Request(r.settings); err != nil {
		return asInvalid(err)
	}
	if err := errors.Join(r.api.FindGPUs(&reserve.Request), request.StripGPUFiles(r.top)); err != nil {
		return asInvalid(err)
	}

	isInGang := spec.Labels[protocol.LabelJobNodes] != ""
	if r.getsOptions || isInGang {
		if err := spec.SizeSharedMemory(r.top, reserve.Request.Memory); err != nil {
			return asInvalid(err)
		}
	}
	r.order.body = wire.Raw(r.top)

	hasMounts := len(r.sentMounts) > 0 || len(spec.HostConfig.VolumesFrom) > 0
	reserve.Maintenance = isMaintenance(reserve, hasMounts)
	return nil
}

// findFormer lets a copy of a container take the resources and the host of its original.
func (r *orderReader) findFormer() error {
	if reserve := &r.order.Reserve; reserve.Replaces == "" {
		reserve.Replaces = r.api.former(r.call.Context(), r.spec, reserve)
	}
	r.api.returnTo(r.order)
	return nil
}

// chooseImages finds the container's own image, and those that it mounts.
func (r *orderReader) chooseImages() error {
	a, o := r.api, r.order
	if err := a.chooseImage(r.call, o); err != nil {
		return err
	}
	o.warnings = append(o.warnings, a.warnOfLocalImage(r.call, r.spec.Image)...)
	return a.mountImages(r.call, r.spec, o)
}

// chooseHosts adds to the reservation which hosts may take the container, and which it prefers.
func (r *orderReader) chooseHosts() error {
	a, ctx, o := r.api, r.call.Context(), r.order
	wanted := &o.Reserve.Request
	a.addAvoids(ctx, r.rules, r.spec, &o.Reserve)
	if err := a.ApplyRules(r.call, r.rules, o.Reserve.Draft(), wanted); err != nil {
		return err
	}

	needs := slices.Concat(request.LimitNeeds(wanted), r.spec.Needs(wanted.WantsGPUs()))
	o.refusals.IsUnmet = a.Require(ctx, wanted, needs)
	if err := a.requireOfGPUs(ctx, o); err != nil {
		return err
	}
	a.RequirePaths(ctx, wanted, r.spec.Devices())
	a.PreferPlatform(ctx, o)
	return a.pin(ctx, r.rules, r.spec, r.overlay, o)
}

func (r *orderReader) checkFailover() error {
	return r.api.checkFailover(r.call.Context(), r.spec, r.overlay, r.order)
}

// stayWithOldVolumes holds even if their host is late now, because another one would create empty volumes.
func (r *orderReader) stayWithOldVolumes() error {
	if r.volumesHost == "" {
		return nil
	}
	r.order.hasOldVolumes = true
	return request.RestrictToHost(&r.order.Reserve.Request, r.volumesHost, "the anonymous volumes of the old container are there")
}

func (r *orderReader) addJob() error { return r.api.orderJob(r.call, r.spec, r.order) }

func (r *orderReader) addData() error {
	if err := r.api.orderData(r.call, r.spec, r.order); err != nil {
		return err
	}
	return checkScratch(r.order.Reserve.Data, r.order.Reserve.Job, r.spec.WorkingDir)
}

// expectStart notes that the client of a container that may be queued goes on with a start. Docker's clients do, and only
// ddocker says if it does not.
func (r *orderReader) expectStart() error {
	if r.order.Reserve.Wait && r.call.Header.Get(protocol.HeaderStarts) != "false" {
		r.order.Reserve.Start = ledger.StartDue
	}
	return nil
}
