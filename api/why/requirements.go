package why

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// explainUnsuited adds the way out to an explanation in which a host is ruled out for the image.
func (a *Explainer) explainUnsuited(x *protocol.Explanation, r *sched.Request) {
	var hosts []string
	for _, h := range x.Hosts {
		if h.Unsuited {
			hosts = append(hosts, h.Host)
		}
	}
	if len(hosts) > 0 {
		shortages := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []sched.Shortage { return listUnsuited(l, r, "") })
		x.Says += fmt.Sprintf(" Its image cannot run on %s; %s.", strings.Join(hosts, ", "), r.WayOut(shortages...))
	}
}

// listUnsuited returns the shortages of the hosts that cannot run the request's image, but for one node.
func listUnsuited(l *ledger.Ledger, r *sched.Request, but string) (shortages []sched.Shortage) {
	for _, h := range l.Hosts() {
		if shortage, is := h.Unsuited(r); is && h.ID != but {
			shortages = append(shortages, shortage)
		}
	}
	return shortages
}

// explainRuledOut returns a sentence about the hosts that cannot run the image of a container that has its place,
// or "".
func explainRuledOut(l *ledger.Ledger, p *ledger.Placement) string {
	const shown = 4
	var reasons []string
	shortages := listUnsuited(l, &p.Request, p.Node)
	for _, shortage := range shortages {
		reasons = append(reasons, shortage.String())
	}
	if len(reasons) == 0 {
		return ""
	}
	if more := len(reasons) - shown; more > 0 {
		reasons = append(reasons[:shown], fmt.Sprintf("and %d more hosts likewise", more))
	}
	return fmt.Sprintf(" Its image cannot run on some hosts: %s; %s.", strings.Join(reasons, "; "), p.Request.WayOut(shortages...))
}

// anyImage is the image of a dry run that asks about no image in particular.
const anyImage = "scratch"

// takeHiddenImage returns the image of a dry run if the caller may not see it, or "". The dry run then asks about
// anyImage, so that its answer does not show that the image exists.
func (a *Explainer) takeHiddenImage(c *fleet.Call, body map[string]json.RawMessage) (ref string) {
	if json.Unmarshal(body["Image"], &ref) != nil {
		return ""
	}
	if !wire.IsUnknown(a.images.CheckImage(c, ref)) {
		return ""
	}
	body["Image"] = wire.Raw(anyImage)
	return ref
}

// explainUnknownImage returns a sentence if a dry run cannot tell what its image requires of GPUs, or "".
// Hidden is the result of takeHiddenImage.
func (a *Explainer) explainUnknownImage(ctx context.Context, r *sched.Request, image, hidden string) string {
	if !r.AllGPUs && len(r.GPUs) == 0 || hidden == "" && (image == anyImage || a.images.InspectImage(ctx, image) != nil) {
		return ""
	}
	return fmt.Sprintf(` No host that answers has image %s, so it is not known which drivers it needs: run "ddocker pull %[1]s" first.`, cmp.Or(hidden, image))
}
