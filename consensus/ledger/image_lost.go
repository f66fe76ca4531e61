package ledger

import "slices"

// maxLostImages limits the remembered names of images. Beyond it the oldest are forgotten.
const maxLostImages = 1 << 14

// LostImage is a user's name of an image that has vanished from an engine, or has left the cluster with its
// host. If the host publishes the name for the same image again, the name gets its owner back.
type LostImage struct {
	Name     string `json:"name"`
	ID       string `json:"id"`
	Owner    string `json:"owner"`
	Registry bool   `json:"registry,omitempty"` // as in Image
	Shared   bool   `json:"shared,omitempty"`   // likewise
	Borrowed bool   `json:"borrowed,omitempty"` // likewise
	Public   bool   `json:"public,omitempty"`   // as in ImageRecord
	Host     string `json:"host"`               // name of the node
	// Unsettled is the log index of the loss, until the node has said why: see [SettleLostImages].
	Unsettled uint64 `json:"unsettled,omitempty"`
}

// describeLost returns what is remembered of a name on a host.
func (l *Ledger) describeLost(i *Image, host string) LostImage {
	return LostImage{
		Name: i.Name, ID: i.ID, Owner: i.Owner, Registry: i.Registry, Shared: i.Shared, Borrowed: i.Borrowed,
		Public: l.imageRecords[i.ID].Public, Host: host,
	}
}

// regainImage gives a name what was remembered of it.
func (l *Ledger) regainImage(i *Image, lost *LostImage) {
	i.Owner, i.Registry, i.Shared, i.Borrowed = lost.Owner, lost.Registry, lost.Shared, lost.Borrowed
	if lost.Public {
		l.markPublic(i.ID)
	}
}

// LostImages returns the remembered names of images, oldest first.
func (l *Ledger) LostImages() []LostImage { return l.lostImages }

// HasUnsettledImages reports whether the node has yet to say why images have left its engine.
func (l *Ledger) HasUnsettledImages(node string) bool {
	host := l.NodeName(node)
	return slices.ContainsFunc(l.lostImages, func(i LostImage) bool { return i.Unsettled != 0 && i.Host == host })
}

// rememberImages records the users' names of the images that the node has and that are not in now.
func (l *Ledger) rememberImages(n *Node, now []Holding, unsettled uint64) {
	// In old logs, images that vanished were not remembered.
	if l.replaysBelow(12) {
		return
	}
	var lost []LostImage
	for _, h := range n.Observed.Images {
		if FindHolding(now, h.ID) != nil {
			continue
		}
		for _, name := range l.named[h.ID] {
			if i := l.images[name]; i.Owner != "" {
				one := l.describeLost(i, n.Name)
				one.Unsettled = unsettled
				lost = append(lost, one)
			}
		}
	}
	l.addLostImages(n, lost)
}

// unremovedImages returns the users' names that were removed in the cluster, and that the node still has.
func (l *Ledger) unremovedImages(n *Node) (list []LostImage) {
	for _, r := range l.removals {
		if h := n.Holding(r.ID); r.Owner != "" && r.has(n.Node) && h != nil && slices.Contains(h.Names, r.Name) {
			// In old logs, no name was borrowed.
			isBorrowed := !l.replaysBelow(36) && l.isOthersImage(r.ID, r.Owner)
			list = append(list, l.describeLost(&Image{Name: r.Name, ID: r.ID, Owner: r.Owner, Registry: r.Registry, Borrowed: isBorrowed}, n.Name))
		}
	}
	return list
}

func (l *Ledger) addLostImages(n *Node, lost []LostImage) {
	if len(lost) > 0 {
		again := map[[2]string]bool{}
		for _, i := range lost {
			again[[2]string{i.Name, i.ID}] = true
		}
		older := except(l.lostImages, func(i *LostImage) bool { return i.Host == n.Name && again[[2]string{i.Name, i.ID}] })
		all := slices.Concat(older, lost)
		l.lostImages = all[max(0, len(all)-maxLostImages):]
	}
}

// dropReturnedImages deletes the node's records of the images that it has again under their names.
func (l *Ledger) dropReturnedImages(n *Node) {
	l.lostImages = except(l.lostImages, func(i *LostImage) bool {
		return i.Host == n.Name && l.images[i.Name] != nil && l.images[i.Name].ID == i.ID && n.HasImage(i.ID)
	})
}

// reclaim gives a name that the node publishes the owner that it had. The image must have been lost on
// this host, or on one that is not in the cluster: a machine may join again under another name.
func (l *Ledger) reclaim(n *Node, i *Image) {
	for at := len(l.lostImages) - 1; at >= 0; at-- {
		if lost := &l.lostImages[at]; lost.Name == i.Name && lost.ID == i.ID && (lost.Host == n.Name || l.NodeNamed(lost.Host) == nil) {
			l.regainImage(i, lost)
			return
		}
	}

	// In old logs, a new version lost its owner if the agent died at the end of the build.
	if earlier := l.findRebuilt(n.Name, i.Name); earlier != nil && !l.replaysBelow(36) {
		i.Owner, i.Shared = earlier.Owner, earlier.Shared && !earlier.Borrowed
	}
}

// findRebuilt returns the image that had a user's name on a host until just now, or nil. With containerd's store, a build
// deletes the image whose name it takes. The node settles no loss while it builds.
func (l *Ledger) findRebuilt(host, name string) *LostImage {
	for at, lost := range slices.Backward(l.lostImages) {
		isPublicPull := lost.Registry && lost.Public
		if lost.Name == name && lost.Host == host && lost.Unsettled != 0 && !isPublicPull {
			return &l.lostImages[at]
		}
	}
	return nil
}

func (l *Ledger) settleLostImages(c *SettleLostImages) Result {
	host := l.NodeName(c.Node)
	var kept []LostImage
	for _, i := range l.lostImages {
		if i.Host == host && i.Unsettled != 0 && i.Unsettled <= c.UpTo {
			if i.Unsettled = 0; c.Removed {
				continue
			}
		}
		kept = append(kept, i)
	}
	l.lostImages = kept
	return Result{}
}
