package ledger

import (
	"slices"
	"strings"

	"github.com/distribution/reference"

	"ddocker/protocol"
)

// shareAdminImages stores what followed from the owner's role below level 32.
func (l *Ledger) shareAdminImages() {
	for name, old := range l.images {
		i := *old
		i.Shared = l.RoleOf(i.Owner) == Admin
		l.images[name] = &i
	}

	l.lostImages = slices.Clone(l.lostImages)
	for at, lost := range l.lostImages {
		l.lostImages[at].Shared = l.RoleOf(lost.Owner) == Admin
	}
}

// closeImages makes images private at level 36. Before it, all users could read every image, unless the setting "visibility" was "own".
func (l *Ledger) closeImages() {
	users := l.listImageUsers()
	staysOpen := func(id string, owners []string) bool {
		// Administrators read the image anyway.
		needsIt := func(user string) bool { return !slices.Contains(owners, user) && l.RoleOf(user) != Admin }
		return l.settings.Visibility != "own" && slices.ContainsFunc(users[id], needsIt)
	}

	for id, names := range l.named {
		if slices.ContainsFunc(names, func(name string) bool { return l.images[name].Registry && isOfficial(name) }) {
			l.markPublic(id)
		}
		// It needs no sharing, which would pass unnoticed to the next image that its owner gives one of these names.
		if l.IsImagePublic(id) {
			continue
		}

		l.markBorrowed(id)
		isUsed := staysOpen(id, l.ImageOwners(id))
		for _, name := range names {
			i := *l.images[name]
			i.Shared = i.Shared || isUsed && i.Owner != "" && !i.Borrowed
			l.images[name] = &i
		}
	}

	l.lostImages = slices.Clone(l.lostImages)
	for at, lost := range l.lostImages {
		i := &l.lostImages[at]
		i.Public = lost.Registry && isOfficial(lost.Name)
		if now := l.images[lost.Name]; now != nil && now.ID == lost.ID {
			i.Shared, i.Borrowed = now.Shared, now.Borrowed
		} else {
			i.Shared = lost.Shared || !i.Public && staysOpen(lost.ID, []string{lost.Owner})
		}
	}

	// Nobody knows who has made an image without a name, so it goes to those who use it.
	for id, list := range users {
		if len(l.named[id]) == 0 && !l.IsImagePublic(id) {
			for _, user := range list {
				l.addImageOwner(id, user)
			}
		}
	}
}

// markBorrowed finds the names that are just tags of another user's image. Only a name that came with its image has a node.
func (l *Ledger) markBorrowed(id string) {
	makers := map[string]bool{l.OldestName(id).Owner: true}
	for _, name := range l.named[id] {
		if i := l.images[name]; i.Node != "" || i.Shared {
			makers[i.Owner] = true
		}
	}

	for _, name := range l.named[id] {
		i := *l.images[name]
		i.Borrowed = i.Owner != "" && !makers[i.Owner]
		l.images[name] = &i
	}
}

// isOfficial reports whether a name is that of an official image of Docker Hub, which needs no login. Of other pulls, older logs
// do not tell whether they had one. The agents ask the registry.
func isOfficial(name string) bool {
	ref, err := reference.ParseNormalizedNamed(name)
	return err == nil && strings.HasPrefix(ref.Name(), "docker.io/library/")
}

// listImageUsers returns the owners of the containers that need an image, by the image's ID. It decodes all dormant members.
func (l *Ledger) listImageUsers() map[string][]string {
	byTop := map[string][]string{}
	for id, names := range l.named {
		if layers := l.layers(id); len(layers) > 0 && !IsBaseName(names[0]) {
			top := layers[len(layers)-1].Chain
			byTop[top] = append(byTop[top], id)
		}
	}

	users := map[string][]string{}
	add := func(p *Placement) {
		ids := slices.Concat(p.Mounted, l.findBases(p, byTop))
		if name, _ := ImageName(p.Image); p.ImageID == "" && l.images[name] != nil {
			ids = append(ids, l.images[name].ID)
		}
		// A job that was given to another user brings its code along.
		if p.Job == nil || !IsCodeName(p.Image) {
			ids = append(ids, p.ImageID)
		}

		for _, id := range ids {
			if id != "" && p.Owner != "" && !slices.Contains(users[id], p.Owner) {
				users[id] = append(users[id], p.Owner)
			}
		}
	}

	for _, p := range l.placements {
		add(p)
	}
	for m := range l.packed.on("") {
		add(m.decode())
	}
	for i := range l.lost {
		if lost := &l.lost[i]; !lost.Quiet || lost.Placement.Backup != nil {
			add(&lost.Placement)
		}
	}
	for _, n := range l.nodes {
		for _, o := range n.Observed.Containers {
			add(&Placement{Owner: l.given[o.ID], ImageID: o.ImageID})
		}
	}
	return users
}

// findBases returns the IDs of the images to which a submit has added the placement's code and packages. ByTop has the named images
// by their top layer. Of several with the same layers it takes none, because they may differ in their variables.
func (l *Ledger) findBases(p *Placement, byTop map[string][]string) (ids []string) {
	layers := l.layers(p.ImageID)
	switch {
	case p.HasArchivedCode():
		layers = l.layers(p.Archive.Base)
	case IsCodeName(p.Image) && len(layers) > 0:
		layers = layers[:len(layers)-1]
	default:
		return nil
	}

	for ; len(layers) > 0; layers = layers[:len(layers)-1] {
		found := byTop[layers[len(layers)-1].Chain]
		if len(found) != 1 {
			break
		}
		ids = append(ids, found[0])
		if !strings.HasPrefix(l.named[found[0]][0], protocol.PackagesPrefix) {
			break
		}
	}
	return ids
}
