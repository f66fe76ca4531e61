package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"

	"github.com/docker/go-units"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/files"
	"ddocker/machine/image"
	"ddocker/protocol"
)

const (
	// MaxCodeLayer is the largest layer of a submitted directory, in bytes: 2 GB of files, and their headers.
	MaxCodeLayer = 3 * units.GB

	// labelCodeUser makes the images of two users differ, although they have the same files.
	labelCodeUser = "ddocker.code.user"
)

var codeCommit = regexp.MustCompile(`^([0-9a-f]{40,64}(-dirty)?)?$`)

// codeImage is the image that has a user's directory on top of a base.
type codeImage struct {
	protocol.CodeImage

	files     string // identifies the base and the directory, whichever layers have it
	base      ledger.FoundImage
	extension image.Extension // without its Content
}

// readCodeImage returns the image that the query describes, if the caller may use its base.
func (a *Images) readCodeImage(c *fleet.Call) (*codeImage, error) {
	query, user := c.URL.Query(), a.Who(c).Name
	ref, diffID, commit := query.Get("fromImage"), query.Get("digest"), query.Get("commit")
	if ref != "" && !wire.Reference.MatchString(ref) {
		return nil, wire.Invalid(`%q is no valid name of an image: "ddocker images" lists them`, ref)
	}
	size, err := strconv.ParseInt(query.Get("size"), 10, 64)
	if err != nil || size <= 0 || ref == "" || !wire.ImageID.MatchString(diffID) || !codeCommit.MatchString(commit) {
		return nil, wire.Invalid("a directory needs the name of an image, and the size and the SHA-256 digest of its layer; a commit must be a whole ID")
	}
	content := query.Get("content")
	if content != "" && !wire.ImageID.MatchString(content) {
		return nil, wire.Invalid(`"content" must be a SHA-256 digest`)
	}
	if size > MaxCodeLayer {
		return nil, &wire.StatusError{Status: http.StatusRequestEntityTooLarge, Message: fmt.Sprintf(
			"the code directory is too large: the limit is %s, and it has %s: list the files that jobs do not need in .ddockerignore", units.HumanSize(MaxCodeLayer), units.HumanSize(float64(size)))}
	}
	files, whole, err := readChanges(query)
	if err != nil {
		return nil, err
	}

	ref = a.ResolveHostPrefix(c, ref)
	base, err := a.FindPublished(c.Context(), ref)
	if err == nil {
		err = a.checkBaseOfCode(c, ref, base.ID)
	}
	if err != nil {
		return nil, err
	}

	// New code on top of other code replaces that, and keeps its environment.
	labels := map[string]string{labelCodeUser: user, protocol.LabelCodeCommit: commit, protocol.LabelCodeDigest: content}
	replaces := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return slices.ContainsFunc(l.ImageNames(base.ID), ledger.IsCodeName) })
	if protocol.IsEnvironment(base.Name) {
		labels[protocol.LabelCodeEnvironment] = base.Name
	} else if !replaces {
		labels[protocol.LabelCodeEnvironment] = ""
	}

	files = base.ID + " " + files + " " + commit
	name := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return l.CodeName(user, files) })
	return &codeImage{
		CodeImage: protocol.CodeImage{Name: name, BaseID: base.ID},
		files:     files,
		base:      base,
		extension: image.Extension{
			Base: base.ID, DiffID: diffID, Size: size, Whole: whole, Step: image.StepCode, Labels: labels, Replaces: replaces,
		},
	}, nil
}

// checkBaseOfCode refuses an image on which the caller may not put a directory. The code of a shared job gives way to the caller's,
// and leaves the job's packages, if the caller may read the image to which those were added.
func (a *Images) checkBaseOfCode(c *fleet.Call, ref, id string) error {
	if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasMemberWithCode(a.Who(c).Name, id) }) {
		return nil
	}
	refusal := a.CheckImage(c, ref)
	if refusal == nil || !ledger.IsCodeName(ref) {
		return refusal
	}

	for _, p := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.MembersWithCode(id) }) {
		var member struct{ Config protocol.MemberConfig }
		if !p.IsShared() || a.ReadInspection(c.Context(), p.Node, p.Container, &member) != nil {
			continue
		}

		below := protocol.FindSubmittedImage(p.Image, p.ImageID, member.Config.Labels)
		if _, err := a.FindImage(c.Context(), below.ID); err != nil {
			return wire.Refusef(http.StatusConflict, "job %s has run on a version of image %s that the cluster no longer has: choose another with --image", p.Job.Name, below.Name)
		}
		return a.CheckImage(c, below.ID)
	}
	return refusal
}

// findCode answers with the name of the image if a host that answers has it, and without one if the layer is needed.
func (a *Images) findCode(w http.ResponseWriter, c *fleet.Call) error {
	code, err := a.readCodeImage(c)
	if err == nil && !a.hasCode(c, code.Name) {
		code.Name = ""
		_, err = a.Copies(c.Context(), code.base, c.URL.Query().Get("fromImage")) // refuse before the upload
	}
	if err != nil {
		return err
	}
	wire.Reply(w, http.StatusOK, code)
	return nil
}

// hasCode reports whether the name is the caller's, and a host confirms that it has the image. It renews the name, so that
// the image stays until the caller has created its containers.
func (a *Images) hasCode(c *fleet.Call, name string) bool {
	if members := a.findArchivedCode(name); len(members) > 0 && a.restoreCode(c.Context(), members) != nil {
		return false
	}

	i := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
	if i == nil || i.ID == "" || i.Owner != a.Who(c).Name {
		return false
	}
	_, err := a.copyOf(c.Context(), ledger.FoundImage{ID: i.ID, Name: name}, name)
	if err == nil {
		_, err = a.Decide(c.Context(), ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: name, ID: i.ID}, Renew: true}})
	}
	return err == nil
}

func (a *Images) findArchivedCode(ref string) []*ledger.Placement {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.FindArchivedCode(ref) })
}

// restoreCode makes a host of these archived members bring their image back into the cluster.
func (a *Images) restoreCode(ctx context.Context, members []*ledger.Placement) error {
	err := fmt.Errorf(`it is in the archive of host %s, which does not answer: see "ddocker nodes"`, a.Hosts.Name(members[0].Node))
	isAsked := map[string]bool{}
	for _, p := range members {
		if isAsked[p.Node] || !a.Hosts.Answers(p.Node) {
			continue
		}
		isAsked[p.Node] = true

		if err = a.CopyImageFor(ctx, p.Node, p.ImageID, p.Image, disk.ForCode); err == nil {
			return a.Cfg.Log.Read(ctx)
		}
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("the image with the code of the job is not available: %v", err)}
}

// chooseCodeHost returns the node that makes the image. It prefers open hosts, and of these a host with room. Those on which
// the container is to run come first, which spares its start a second load.
func (a *Images) chooseCodeHost(c *fleet.Call, code *codeImage) (string, error) {
	able, err := a.Copies(c.Context(), code.base, c.URL.Query().Get("fromImage"))
	if err == nil && code.extension.Whole != nil {
		able, err = a.keepHoldersOfWhole(c, code, able)
	}
	if err != nil {
		return "", err
	}
	open := slices.DeleteFunc(slices.Clone(able), func(one imageCopy) bool { return a.Unschedulable(one.ID) })
	if len(open) == 0 {
		return able[0].ID, nil
	}
	isElsewhere := func(one imageCopy) bool { return !slices.Contains(c.URL.Query()["node"], one.Name) }
	open = append(slices.DeleteFunc(slices.Clone(open), isElsewhere), slices.DeleteFunc(open, func(one imageCopy) bool { return !isElsewhere(one) })...)

	for _, mayBeFull := range []bool{false, true} { // a job can be queued while all hosts are full
		size := files.Size{Layer: image.SpaceFactor * code.extension.Size, IsLocal: mayBeFull}
		for _, one := range open {
			if !errors.Is(a.Cfg.Files.CheckSpaceOn(c.Context(), one.ID, size), files.ErrNoSpace) {
				return one.ID, nil
			}
		}
	}
	return open[0].ID, nil
}

// addCode makes the image of the layer in the body, on a host that has the base.
func (a *Images) addCode(w http.ResponseWriter, c *fleet.Call) error {
	code, err := a.readCodeImage(c)
	node := a.Cfg.Self
	if err == nil && !c.HandedOver {
		node, err = a.chooseCodeHost(c, code)
	}
	if err == nil {
		err = a.awaitEngine(c.Context(), node)
	}
	if err == nil && node != a.Cfg.Self {
		a.HandOver(w, c, node)
		return nil
	}
	if err == nil {
		err = a.makeCode(c, code)
	}
	if err != nil {
		return err
	}
	wire.Reply(w, http.StatusCreated, code)
	return nil
}

// makeCode loads the image into this node's engine, and only then gives it its name.
func (a *Images) makeCode(c *fleet.Call, code *codeImage) error {
	// A base that was committed from a job names that job's image. A script that uses this route does not overwrite the labels.
	code.extension.Blanks = []string{protocol.LabelCodeBase, protocol.LabelCodeBaseID}

	if whole := code.extension.Whole; whole != nil {
		whole.Image = a.findWhole(c, whole.DiffID, a.Cfg.Self)
	}

	code.extension.Content = c.Body
	id, err := a.Cfg.Images.Extend(c.Context(), code.extension)
	switch {
	case errors.Is(err, image.ErrWrongLayer):
		return wire.Invalid("%s: send it again", image.ErrWrongLayer)
	case errors.Is(err, image.ErrNeedsWhole):
		return refuseChanges(err)
	case err != nil:
		err = fmt.Errorf("add the directory to image %s on host %s: %w", cmp.Or(code.base.Name, ledger.Short(code.base.ID)), a.Cfg.Name, err)
	default:
		code.Name = a.nameCode(c, code, id)
		made := ledger.Image{ID: id, HasChanges: code.extension.Whole != nil}
		err = a.fulfil(c.Context(), ledger.Claim{Name: code.Name, Owner: a.Who(c).Name}, made, nil)
	}
	if err != nil {
		a.dropUnnamed(c.Context(), id)
		return a.explainTaken(c, code.Name, err)
	}
	if err := a.Cfg.Log.Read(c.Context()); err != nil {
		return err
	}
	if i := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(code.Name) }); i != nil && i.Owner != a.Who(c).Name {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("another user has taken the name %s during the upload: try again", code.Name)}
	}
	return nil
}
