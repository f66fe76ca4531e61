package containers

import (
	"net/http"
	"regexp"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/wire"
)

// psColumn matches the columns of ps that say nothing of a process's environment.
const psColumn = `(pid|ppid|pgid|sid|tid|user|uid|group|gid|comm|cmd|args|command|state?|s|tty|time|etimes?|l?start|stime|rss|vsz|p(cpu|mem)|%(cpu|mem)|ni(ce)?|pri|psr|nlwp|wchan)`

// plainPS matches arguments with which ps shows no environment. It lists what is known to be safe, because
// ps reads arguments that it does not understand a second time in BSD's syntax: there, even the e of "-ex"
// asks for the environment.
var plainPS = regexp.MustCompile(`^(|-[eA](f|F|l|lf|fl|fww)?|-?[auxwf]+|-[eA]?o ` + psColumn + `(,` + psColumn + `)*)$`)

// listProcesses passes on a request for a container's processes. The engine runs ps with the caller's
// arguments.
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
	if !a.ReadsEnv(c, t) && !plainPS.MatchString(c.URL.Query().Get("ps_args")) {
		return wire.Forbidden(`these options of ps could show the container's environment, which only its owner and admins may read: use no options, "aux", or "-o pid,user,args"`)
	}
	a.Send(w, c, t.Node, t.Container)
	return nil
}
