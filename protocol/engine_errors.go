package protocol

import "regexp"

// engineLayers matches the clauses with which Docker, containerd and runc pass an error up. They tell a user nothing.
var engineLayers = regexp.MustCompile(`(?:failed to create (?:task for container|shim task|shim)|OCI runtime (?:create|start|exec) failed|` +
	`runc create failed|exec failed|unable to start container process|error during container init|` +
	`\w+_linux\.go:\d+|starting container process caused|container init caused|` +
	`failed to set up container networking|driver failed programming external connectivity on endpoint \S+ \(\w+\)): `)

// TrimEngineLayers leaves the last clause of an engine's nested error, and any words of the cluster around it.
func TrimEngineLayers(text string) string { return engineLayers.ReplaceAllString(text, "") }
