package objects

import (
	"fmt"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// FindVolumeFiles returns the node on which the files of a call's volume can be read now.
func (a *Objects) FindVolumeFiles(c *fleet.Call) (node string, err error) {
	name := a.CallVolumes(c).Of(c.Ref)
	if c.Volume.Is(ledger.Lost) {
		return "", wire.Refusef(http.StatusConflict, `volume %s was lost with host %s: see "ddocker doctor"`, name, c.Volume.Host)
	}

	node = c.Volume.Node
	if o := c.Volume.Object; o != nil && o.Transfer != nil {
		node = o.ReadAt()
	}
	if err := a.KeepActive(c.Context(), node); err != nil {
		return "", fmt.Errorf("cannot read volume %s: %w", name, err)
	}
	return node, nil
}
