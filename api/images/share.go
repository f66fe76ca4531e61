package images

import (
	"encoding/json"
	"net/http"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// share serves [protocol.PathImageShare]. An ID means all names of the image.
func (a *Images) share(w http.ResponseWriter, c *fleet.Call) error {
	found, err := a.FindPublished(c.Context(), c.Ref)
	if err != nil {
		return err
	}
	names := []string{found.Name}
	if found.Name == "" || found.Node != "" {
		names = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string { return l.ImageNames(found.ID) })
	}
	if len(names) == 0 {
		return wire.Refusef(http.StatusConflict, `image %[1]s has no name in the cluster: first run "ddocker tag %[1]s NAME"`, c.Ref)
	}

	change := &ledger.ShareImage{Names: names, ID: found.ID, Shared: c.Method == wire.Post}
	if change.Shared {
		if err := a.checkSharer(c, found.ID); err != nil {
			return err
		}
		if err := a.checkVariables(c, found.ID); err != nil {
			return err
		}
	}
	if _, err := a.Decide(c.Context(), ledger.Command{ShareImage: change}); err != nil {
		return err
	}

	var answer protocol.ImageSharing
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		answer = protocol.ImageSharing{SharedNames: l.SharedImageNames(found.ID), AllVisible: l.IsImagePublic(found.ID)}
	})
	wire.Reply(w, http.StatusOK, answer)
	return nil
}

// checkSharer refuses to let a user share a tag of another user's image.
func (a *Images) checkSharer(c *fleet.Call, id string) error {
	t := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) fleet.Thing {
		contents := l.ImageContents(id, c.Caller.Name)
		return fleet.Thing{Name: "the image with the tag " + c.Ref, Owners: []string{contents.Owner}, Shared: true, Free: l.IsImagePublic(id)}
	})
	return a.May(c, fleet.Owns, &t)
}

// checkVariables refuses to share a private image that has a token in a variable, unless the request insists.
func (a *Images) checkVariables(c *fleet.Call, id string) error {
	isPublic := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsImagePublic(id) })
	if isPublic || wire.ParseBool(c.URL.Query().Get("force")) {
		return nil
	}

	body, err := a.inspectImage(c.Context(), id)
	if err != nil {
		return err
	}
	var image struct{ Config imageConfig }
	if err := json.Unmarshal(body, &image); err != nil {
		return err
	}

	names := listSecrets(image.Config.Env)
	if len(names) == 0 {
		return nil
	}
	return wire.Refusef(http.StatusConflict, `all users could read the value of %s in image %s: make the image without it, as "ddocker commit --secret %s" does, `+
		`or add --force to share that too`, strings.Join(names, ", "), c.Ref, names[0])
}

// listSecrets returns the names of the variables that have a value, and whose name ends like that of a secret.
func listSecrets(env []string) (names []string) {
	for _, variable := range env {
		if name, value, _ := strings.Cut(variable, "="); value != "" && protocol.IsNamedAsSecret(name) {
			names = append(names, name)
		}
	}
	return names
}
