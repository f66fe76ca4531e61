package images

import (
	"context"
	"encoding/json"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// imageFacts are the parts of an image's inspection that say whose files it has.
type imageFacts struct {
	Config struct{ Labels map[string]string }
	RootFS struct{ Layers []string }
}

// readFacts returns the facts of an image on a node.
func (a *Images) readFacts(ctx context.Context, node, ref string) (facts imageFacts, err error) {
	text, err := a.Hosts.GetOf(ctx, node, "/images/"+ref+"/json", 0)
	if err == nil {
		err = json.Unmarshal(text, &facts)
	}
	return facts, err
}

// checkExport refuses to give a user an image that the cluster made of another user's container for its own work, even if it is
// shared: a draft has the container's secrets.
func (a *Images) checkExport(c *fleet.Call, node string, images []ledger.FoundImage) error {
	if a.Who(c).Admin() {
		return nil
	}
	for _, found := range images {
		facts, err := a.readFacts(c.Context(), node, found.ID)
		if err == nil {
			err = a.checkFilesOwner(c, facts)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkFilesOwner returns an error if an image has the files of a container that is not the caller's.
func (a *Images) checkFilesOwner(c *fleet.Call, facts imageFacts) error {
	if of := facts.Config.Labels[engine.LabelFiles]; of != "" && !c.Caller.Manages(a.findFilesOwner(of)) {
		return wire.Forbidden("this image contains the files of a container, so only the container's owner and admins may use it")
	}
	return nil
}

// findFilesOwner returns the owner of the container that a label [engine.LabelFiles] names, or "".
func (a *Images) findFilesOwner(of string) string {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string {
		return ledger.Target{Placement: l.Placement(of), GivenTo: l.UnmanagedOwners()[of]}.Owner()
	})
}
