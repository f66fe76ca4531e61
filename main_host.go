//go:build linux && cgo

package main

import (
	"embed"
	"io/fs"

	"ddocker/agent"
	"ddocker/api/request"
	"ddocker/cli/command"
	"ddocker/cli/setup"
)

//go:embed packaging/install.sh packaging/keep-edits.sh packaging/default packaging/ddocker.service packaging/ddocker.socket
var embedded embed.FS

// completeEnv adds the agent, and what setup needs to install this program on other hosts.
func completeEnv(env *command.Env) {
	env.Packaging, _ = fs.Sub(embedded, "packaging") // fails only for a name that is no path
	env.ReportAlone = agent.ReportAlone
	env.ReadHosts, env.PauseFile = readHosts, setup.PauseFile
	env.Extra, env.Offline, env.CheckAlone = agent.Commands(env.Version), agent.OfflineCommands(), agent.CheckAlone
}

// readHosts reads info.json as an agent does, so that setup finds mistakes before it changes a host.
func readHosts(name string, text []byte) (hosts []setup.Host, warnings []string, err error) {
	file, err := request.ReadSettings(name, text)
	if err != nil {
		return nil, nil, err
	}
	for _, h := range file.Hosts {
		hosts = append(hosts, setup.Host(h))
	}
	return hosts, file.Warnings, nil
}
