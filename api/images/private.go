package images

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// imageFacts are the parts of an image's inspection that say who may read what.
type imageFacts struct {
	Config struct {
		Env    []string
		Labels map[string]string
	}
}

// readFacts returns the facts of an image on a node.
func (a *Images) readFacts(ctx context.Context, node, ref string) (facts imageFacts, err error) {
	text, err := a.Hosts.GetOf(ctx, node, "/images/"+ref+"/json", 0)
	if err == nil {
		err = json.Unmarshal(text, &facts)
	}
	return facts, err
}

// readHistory returns the variables that the history of an image on a node declares: none, if the node
// does not answer.
func (a *Images) readHistory(ctx context.Context, node, ref string) declared {
	text, _ := a.Hosts.GetOf(ctx, node, "/images/"+ref+"/history", 0)
	return readDeclared(text)
}

// readsImageEnv reports whether a user may read all values in an image. Its owner may. So may everybody if it
// is from a registry and no container of the cluster went into it.
func readsImageEnv(l *ledger.Ledger, user, id string, labels map[string]string) bool {
	owner := labels[protocol.LabelOwner] // a commit without a name has the labels of its container
	if oldest := l.OldestName(id); oldest.Name != "" {
		owner = oldest.Owner
	}
	pulled := slices.ContainsFunc(l.ImageNames(id), func(name string) bool { return l.Image(name).Registry })
	return owner != "" && owner == user || pulled && labels[engine.LabelPlacement] == ""
}

// hideValues returns an engine's description of an image, of its history or of its attestations, without the
// values that the caller may not read.
func (a *Images) hideValues(c *fleet.Call, id string, at imageCopy, told []byte) ([]byte, error) {
	var facts imageFacts
	var err error
	history := strings.HasSuffix(c.Row.Path, "/history")
	attestations := strings.HasSuffix(c.Row.Path, "/attestations")
	if history || attestations {
		facts, err = a.readFacts(c.Context(), at.ID, at.Ref)
	} else {
		err = json.Unmarshal(told, &facts)
	}
	switch {
	case err != nil || !json.Valid(told):
		return nil, fmt.Errorf("host %s did not describe image %s completely: try again", a.Hosts.Name(at.ID), c.Ref)
	case ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return readsImageEnv(l, a.Who(c).Name, id, facts.Config.Labels) }):
		return told, nil
	case history:
		return wire.EditString(told, "*/CreatedBy", hideInStep), nil
	case attestations:
		return dropStatements(told)
	}
	told = wire.EditString(told, "ContainerConfig/Cmd/*", hideInStep) // the last step of a classic build
	return a.readHistory(c.Context(), at.ID, at.Ref).hideInInspection(told), nil
}

// dropStatements returns a list of attestations without their statements. A build's provenance has its arguments
// in many places, also encoded.
func dropStatements(attestations []byte) ([]byte, error) {
	var list []wire.Row
	if err := json.Unmarshal(attestations, &list); err != nil {
		return nil, err
	}
	for _, one := range list {
		delete(one, "Statement")
	}
	return wire.Raw(list), nil
}

// maxWarned is the most names in the warning of a commit.
const maxWarned = 20

// warnOfSecrets returns a warning if the image in the reply to a commit has values that look like secrets, or "".
func (a *Images) warnOfSecrets(ctx context.Context, node string, reply []byte) string {
	var made struct{ ID string }
	json.Unmarshal(reply, &made) // without an ID no image is found
	facts, err := a.readFacts(ctx, node, made.ID)
	if err != nil || len(declared{}.likelySecrets(facts.Config.Env)) == 0 {
		return ""
	}
	names := a.readHistory(ctx, node, made.ID).likelySecrets(facts.Config.Env)
	if len(names) == 0 {
		return ""
	}
	list := strings.Join(names[:min(len(names), maxWarned)], ",")
	return fmt.Sprintf(`the image contains the value of %.1000s, which any user who runs or saves the image can read: use "ddocker commit --secret %.1000[1]s" to leave it out`, list)
}
