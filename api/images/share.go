package images

import (
	"net/http"
	"regexp"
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
	}
	if _, err := a.Decide(c.Context(), ledger.Command{ShareImage: change}); err != nil {
		return err
	}

	var answer protocol.ImageSharing
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		answer = protocol.ImageSharing{SharedNames: l.SharedImageNames(found.ID), AllVisible: l.IsImagePublic(found.ID)}
	})
	if change.Shared && !answer.AllVisible {
		answer.Secrets = listSecrets(a.ImageConfig(c.Context(), found.ID).Env)
	}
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

// secretName matches the names of variables that usually hold a secret.
var secretName = regexp.MustCompile(`(?i:TOKEN|KEY|SECRET|PASSWORD|PASSWD)`)

// LooksSecret reports whether a variable with this name usually holds a secret.
func LooksSecret(name string) bool { return secretName.MatchString(name) }

// listSecrets returns the names of the variables that have a value and look like secrets.
func listSecrets(env []string) (names []string) {
	for _, variable := range env {
		if name, value, _ := strings.Cut(variable, "="); value != "" && LooksSecret(name) {
			names = append(names, name)
		}
	}
	return names
}
