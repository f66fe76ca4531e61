package ledger

import (
	"fmt"
	"slices"
	"strings"
)

// FoundImage is the image that a name or an ID stands for.
type FoundImage struct {
	ID string
	// Name is the name by which the image was found, in the form of ImageName. Empty if it was
	// found by its ID, by a digest, or by a name that the cluster does not know yet.
	Name string
	// Node is the only node on which Name stands for this image. Empty if Name is valid in the
	// whole cluster, or empty.
	Node string
}

// FindImage finds an image as Docker does: by name, with the tag latest if there is none; by
// digest; by ID or by a unique prefix of one. "name@host" is the image that has the name on that
// host alone. If there is no such image, or more than one, it returns a Refusal with the code
// Unknown or Invalid. A name that was removed is not found, even if a node that is away still has
// it.
func (l *Ledger) FindImage(ref string) (FoundImage, *Refusal) {
	if name, host, ok := CutHost(ref); ok {
		return l.findLocal(name, host)
	}
	name, ok := ImageName(ref)
	if !ok {
		name, _ = imageDigest(ref)
	}
	if i := l.images[name]; i != nil {
		if i.ID == "" {
			return FoundImage{}, &Refusal{Code: Unknown, Message: fmt.Sprintf("No such image: %s (it is being made on host %s)", ref, l.NodeName(i.Node))}
		}
		return FoundImage{ID: i.ID, Name: name}, nil
	}
	found := imageMatches{on: map[string]string{}}
	if name != "" {
		l.findByName(name, &found)
	}
	if len(found.ids) == 0 {
		l.findByID(ref, &found)
	}
	return found.single(l, ref)
}

// CutHost splits "name@host", the name of an image on one host alone. It returns false if ref has
// no host. The "@" before a digest does not count.
func CutHost(ref string) (name, host string, ok bool) {
	at := strings.LastIndexByte(ref, '@')
	if at < 0 || strings.Contains(ref[at:], ":") {
		return ref, "", false
	}
	return ref[:at], ref[at+1:], true
}

// imageMatches are the images that a reference may stand for, and the first host that has each.
type imageMatches struct {
	ids []string
	on  map[string]string
}

func (f *imageMatches) add(id, host string) {
	if _, ok := f.on[id]; !ok {
		f.ids = append(f.ids, id)
		f.on[id] = host
	}
}

func (f *imageMatches) single(l *Ledger, ref string) (FoundImage, *Refusal) {
	switch len(f.ids) {
	case 0:
		return FoundImage{}, NoImage(ref)
	case 1:
		return FoundImage{ID: f.ids[0]}, nil
	}
	var where []Phrase
	for _, id := range f.ids[:min(maxNamed, len(f.ids))] {
		one := NameUnowned(Short(id), AnotherImage)
		if names := l.ImageNames(id); len(names) > 0 {
			one = l.NameImageID(l.Image(names[0]))
		}
		one.Words += " on host " + f.on[id]
		where = append(where, one)
	}
	return FoundImage{}, Refuse(Invalid, Sentencef("image %s is ambiguous: it may be %s: choose one by its ID", ref, joinPhrases(where, ", or ")))
}

// findByName finds the images that have the tag or digest on some node.
func (l *Ledger) findByName(name string, f *imageMatches) {
	for _, host := range l.hosts {
		for _, h := range l.nodes[host.ID].Observed.Images {
			if _, ok := slices.BinarySearch(h.Names, name); ok && !l.Removing(host.ID, name, h.ID) {
				f.add(h.ID, host.Name)
			}
		}
	}
}

func (l *Ledger) findLocal(ref, host string) (FoundImage, *Refusal) {
	n := l.NodeNamed(host)
	if n == nil {
		return FoundImage{}, &Refusal{Code: Unknown, Message: "No such node: " + host}
	}
	if name, ok := ImageName(ref); ok {
		for _, h := range n.Observed.Images {
			if _, ok := slices.BinarySearch(h.Names, name); ok && !l.Removing(n.Node, name, h.ID) {
				return FoundImage{ID: h.ID, Name: name, Node: n.Node}, nil
			}
		}
	}
	return FoundImage{}, &Refusal{Code: Unknown, Message: fmt.Sprintf("No such image on host %s: %s", n.Name, ref)}
}

// shortestID is the least number of digits that are accepted as a prefix of an ID.
const shortestID = 4

func (l *Ledger) findByID(ref string, f *imageMatches) {
	prefix := "sha256:" + strings.TrimPrefix(ref, "sha256:")
	if l.holders[prefix] != nil { // a full ID
		f.add(prefix, "")
		return
	}
	if len(prefix) < len("sha256:")+shortestID {
		return
	}
	for _, host := range l.hosts {
		images := l.nodes[host.ID].Observed.Images
		at, _ := slices.BinarySearchFunc(images, prefix, byID)
		for _, h := range images[at:] {
			if !strings.HasPrefix(h.ID, prefix) {
				break
			}
			f.add(h.ID, host.Name)
		}
	}
}

// NoImage returns the refusal of an image that does not exist. Like Docker, it adds the tag to the
// name.
func NoImage(ref string) *Refusal {
	if name, ok := ImageName(ref); ok {
		ref = name
	}
	return &Refusal{Code: Unknown, Message: "No such image: " + ref}
}
