package containers

import (
	"net/http"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/wire"
)

// listProcesses passes on a request for a container's processes. The engine runs ps with the caller's
// arguments, which can show the variables, so sharing a job does not open this.
func (a *Containers) listProcesses(w http.ResponseWriter, c *fleet.Call) error {
	r, err := a.ReachToRead(c, c.Container.Target)
	t, away := r.Target, r.Away
	switch {
	case err != nil:
		return err
	case away != nil && c.IsFromCompose(): // after an error it would show no service at all
		wire.Reply(w, http.StatusOK, container.TopResponse{Titles: []string{"CMD"}, Processes: [][]string{{"(" + away.Says + ")"}}})
		return nil
	case away != nil:
		return away.Refusal
	}
	if err := a.CheckEntry(c, t); err != nil {
		return err
	}
	a.Send(w, c, t.Node, t.Container)
	return nil
}
