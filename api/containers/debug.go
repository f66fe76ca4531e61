package containers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// A copy for "ddocker debug" is an ordinary container with --rm, made from an image with the original's files. Nothing has to
// remember either of them: the image is removed right after the create, and the copy ends with the connection to its input.

// createCopy serves [protocol.PathDebug]. Only a copy that was started removes itself, so it stays if its client is killed
// between the create and the start.
func (a *Containers) createCopy(w http.ResponseWriter, c *fleet.Call) error {
	var size protocol.Size
	if err := json.NewDecoder(http.MaxBytesReader(w, c.Body, wire.MaxBody)).Decode(&size); err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	t, err := a.Reach(w, c, c.Container.Target)
	if err != nil {
		return err
	}
	var inspection json.RawMessage
	if err := a.ReadInspection(c.Context(), t.Node, t.Container, &inspection); err != nil {
		return fmt.Errorf("inspect container %s on host %s: %w", t.Name, a.Hosts.Name(t.Node), err)
	}
	if string(wire.Field(inspection, "State/Running")) == "true" {
		return wire.Refusef(http.StatusConflict, `container %[1]s is running: open a shell in it with "ddocker exec %[1]s"`, t.Name)
	}
	if err := a.FindRefusal(c.Context(), t, ledger.OnDebug); err != nil {
		return err
	}
	// The cleanup needs the outcome of each step, also if the client has gone.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), createTimeout)
	defer cancel()
	image, err := a.saveFiles(ctx, t)
	if err != nil {
		return err
	}
	inspection = replaceForeignSecrets(inspection, t.Owner(), "")
	asked := editInspection(inspection, t.Placement, a.objects.ClientNetworkIDs(t.Node), nil) // volumes keep the engine's names
	asked = addOrigin(asked, a.Hosts.Name(t.Node))

	var order *Order
	defer func() { a.cleanUpCopy(ctx, c, t, image, order) }()
	create := func(lacking []*ledger.Object) error {
		if order, err = a.orderCopy(c, t, asked, image, &size, lacking); err != nil {
			return a.CallVolumes(c).InRefusal(err)
		}
		return a.createOrdered(w, c, order)
	}

	// The container's own files can be read although a volume cannot come back to its host.
	err = create(nil)
	if away := a.listAwayVolumes(t); ledger.RefusalIn(err) != nil && len(away) > 0 {
		err = create(away)
	}
	return err
}

// cleanUpCopy removes the image with a container's files, and also the copy if the client has gone. Order may be nil.
func (a *Containers) cleanUpCopy(ctx context.Context, c *fleet.Call, t ledger.Target, image string, order *Order) {
	// An engine keeps the layers of a container whose image is removed by force before the start.
	_, err := a.Hosts.Do(ctx, wire.Del, t.Node, "/images/"+image, url.Values{"force": {"1"}, "noprune": {"1"}})
	if order != nil && c.Context().Err() != nil {
		a.ReadSoon(ctx)
		made := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(order.last.placement) })
		if made.IsMade() {
			_, failed := a.Hosts.Do(ctx, wire.Del, made.Node, "/containers/"+made.Container, nil)
			err = errors.Join(err, failed)
		}
	}
	if err != nil {
		a.Log.Warn("the copy of a container was not cleaned up", "container", t.Name, "err", err)
	}
}

// saveFiles returns the ID of a new image with a container's files: see [local.PathSaveFiles].
func (a *Containers) saveFiles(ctx context.Context, t ledger.Target) (image string, err error) {
	answer, err := a.Hosts.Do(ctx, wire.Post, t.Node, local.PathSaveFiles, url.Values{"container": {t.Container}})
	if err != nil {
		return "", fmt.Errorf("copy the files of container %s on host %s: %w", t.Name, a.Hosts.Name(t.Node), err)
	}
	return string(answer), nil
}

// orderCopy returns the order for a copy of the inspected container. Its fields are not admitted again: they include what
// additional_options and the engine have added. The holder checks the copy as it would check the original.
func (a *Containers) orderCopy(c *fleet.Call, t ledger.Target, inspection []byte, image string, size *protocol.Size, lacking []*ledger.Object) (*Order, error) {
	body, err := engine.Rebuild(inspection, "", true)
	if err != nil {
		return nil, err
	}
	var top, config wire.Row
	var labels map[string]string
	if err := errors.Join(json.Unmarshal(body, &top), request.DecodeField(top, "HostConfig", &config), request.DecodeField(top, "Labels", &labels)); err != nil {
		return nil, err
	}
	own := map[string]string{protocol.LabelNode: a.Hosts.Name(t.Node), protocol.LabelSecrets: labels[protocol.LabelSecrets]}
	setFields(top, map[string]any{
		"Image": image, "Labels": own, "Entrypoint": []string{"/bin/sh", "-c", "read line"}, "Cmd": []string{},
		"OpenStdin": true, "StdinOnce": true, "Tty": false, "Healthcheck": map[string][]string{"Test": {"NONE"}},
		"NetworkingConfig": struct{}{}, "MacAddress": "", // the original keeps its addresses and aliases
	})
	setApart(config)
	for _, volume := range lacking {
		leaveOut(config, volume.Name)
	}
	setSize(config, t.Placement, size)
	top["HostConfig"] = pinMounts(wire.Raw(config), t.Placement)
	o, err := a.order(c, top)
	if err != nil {
		return nil, err
	}
	for _, volume := range lacking {
		o.warnings = append(o.warnings, fmt.Sprintf("volume %s cannot leave host %s now, so the copy lacks it", volume.Name, a.Hosts.Name(volume.Home)))
	}
	a.inheritRules(&o.Reserve, t)
	a.inheritData(o, t.Placement)
	o.Reserve.Maintenance = true
	if p, r := t.Placement, &o.Reserve.Request; p != nil && len(size.GPUs) == 0 { // the inspection names the GPUs that it had last
		r.GPUs, r.AllGPUs = p.Request.GPUs, p.Request.AllGPUs
	}
	// The image has the original's labels, and an engine can only overwrite them. An order would take some empty ones for requests.
	blank := map[string]string{engine.LabelFiles: ""}
	for label := range wire.WithAccount(labels, "") {
		blank[label] = ""
	}
	maps.Copy(blank, own)
	if written := labels[engine.LabelShareVariables]; written != "" { // the holder replaces these
		blank[engine.LabelShareVariables] = written
	}
	o.body = wire.Set(o.body, "Labels", blank)
	return o, nil
}

// inheritRules puts a copy under the rules of its original. An administrator's copy of a user's container runs that user's
// programs, so it belongs to the user, and only counts for the administrator.
func (a *Containers) inheritRules(r *ledger.Reserve, original ledger.Target) {
	if original.Placement != nil {
		r.Privileges = original.Placement.Privileges
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if original.Placement == nil && len(l.ApprovalOf(ledger.KindContainer, original.Container)) > 0 {
			r.Privileges.Approved = l.ApprovalOf(ledger.KindContainer, original.Container)
		}
		if owner := original.Owner(); owner != r.Owner && !fleet.Common(l, owner) {
			r.Account, r.Owner = r.Owner, owner
		}
	})
}

func setFields(object wire.Row, values map[string]any) {
	for field, value := range values {
		object[field] = wire.Raw(value)
	}
}

// setApart changes a HostConfig so that its container is thrown away, and takes nothing from the original.
func setApart(config wire.Row) {
	setFields(config, map[string]any{"AutoRemove": true, "RestartPolicy": struct{}{}, "PortBindings": nil, "PublishAllPorts": false, "Links": nil})
	if network, _ := wire.StringField(config, "NetworkMode"); ledger.IsJobNetwork(network) { // the engine has written a string
		config["NetworkMode"] = wire.Raw("default")
	}
	config["Binds"] = wire.EditString(config["Binds"], "*", func(bind string) string {
		if parts := strings.Split(bind, ":"); len(parts) > 1 && engine.AnonymousName.MatchString(parts[0]) { // the original's own files
			return parts[0] + ":" + parts[1] + ":ro"
		}
		return bind
	})
}

// listAwayVolumes returns those of a container's volumes that have moved to another host.
func (a *Containers) listAwayVolumes(t ledger.Target) (away []*ledger.Object) {
	if t.Placement == nil {
		return nil
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, name := range t.Placement.Volumes {
			if o := l.Object(ledger.Volume, name); o != nil && o.Filled && o.Destination() != t.Node {
				away = append(away, o)
			}
		}
	})
	return away
}

// leaveOut takes the mounts of a volume from a HostConfig.
func leaveOut(config wire.Row, volume string) {
	var binds []string
	var mounts []json.RawMessage
	_, _ = json.Unmarshal(config["Binds"], &binds), json.Unmarshal(config["Mounts"], &mounts) // either may be missing
	config["Binds"] = wire.Raw(slices.DeleteFunc(binds, func(bind string) bool {
		return strings.HasPrefix(bind, volume+":")
	}))
	config["Mounts"] = wire.Raw(slices.DeleteFunc(mounts, func(m json.RawMessage) bool {
		var mount struct{ Source string }
		return json.Unmarshal(m, &mount) == nil && mount.Source == volume
	}))
}

// setSize gives a HostConfig the cores of the original, whose placement may be nil, and then what the client has asked for.
func setSize(config wire.Row, original *ledger.Placement, size *protocol.Size) {
	cores := size.NanoCPUs
	if cores == nil && original != nil {
		cores = new(request.CountRequested(&original.Request).MilliCPU * 1e6)
	}
	if cores != nil {
		setFields(config, map[string]any{"NanoCpus": *cores, "CpuQuota": 0, "CpuPeriod": 0})
	}
	if size.Memory != nil {
		setFields(config, map[string]any{"Memory": *size.Memory, "MemorySwap": 0, "MemoryReservation": 0})
	}
	var requests []request.DeviceRequest
	for _, g := range size.GPUs {
		r := request.DeviceRequest{Count: g.Count, DeviceIDs: g.Devices, Options: map[string]string{}, Capabilities: [][]string{{"gpu"}}} // see request.WantsNone
		maps.Copy(r.Options, g.Options)
		requests = append(requests, r)
	}
	if requests != nil {
		config["DeviceRequests"] = wire.Raw(requests)
	}
}
