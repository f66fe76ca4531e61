package doctor

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ddocker/api/request"
	"ddocker/protocol/advice"
)

// optionsThatBreakPython names what additional_options lack if they set the user or the home of containers.
func optionsThatBreakPython(c *Cluster) (found []complaint) {
	var user string
	var env []string
	body := request.ApplyOptions(c.Settings.Options)
	_ = json.Unmarshal(body["User"], &user) // each is missing unless an option sets it
	_ = json.Unmarshal(body["Env"], &env)

	sets := func(names ...string) bool {
		return slices.ContainsFunc(env, func(variable string) bool {
			name, _, _ := strings.Cut(variable, "=")
			return slices.Contains(names, name)
		})
	}
	report := func(problem, option string) {
		found = append(found, complaint{
			Note: true, Problem: problem,
			Advice: fmt.Sprintf(`run "ddocker config set --add additional_options -- %s"; existing containers keep their variables`, advice.Shell(option)),
		})
	}

	id, _, _ := strings.Cut(user, ":")
	number, _ := strconv.Atoi(id) // 0 for a name, which the image must know
	given := request.ReadHostOptions(c.Settings.Options)
	hasAccounts := slices.ContainsFunc(request.ListRisks(c.Settings), func(r request.Risk) bool { return r.Field == "additional_options" && r.Entry == "/etc/passwd" })
	if number > 0 && !hasAccounts && !sets("USER", "LOGNAME") {
		report("containers run as a user without a name, so PyTorch fails when it makes an optimizer", "-e USER=$USER")
	}

	if sets("HOME") && len(given.Binds)+len(given.Mounts) > 0 && !sets("PYTHONUSERBASE", "PYTHONNOUSERSITE") {
		report(`containers share their user's home, so "pip install" in one of them changes the packages of all others`, "-e PYTHONUSERBASE=/tmp/.local")
	}
	return found
}
