package batch

import (
	"crypto/ed25519"
	_ "embed" // for mpiScript
	"encoding/pem"
	"slices"

	"golang.org/x/crypto/ssh"

	"ddocker/protocol"
)

//go:embed mpi.sh
var mpiScript string

// WrapForMPI returns the entrypoint that runs another one on rank 0, and an sshd on all others.
func WrapForMPI(entrypoint []string) []string {
	return slices.Concat([]string{"/bin/sh", "-c", mpiScript, protocol.MPIWrapper}, entrypoint)
}

// MPIMounts returns the tmpfs mounts for the files of [WrapForMPI], with their options.
//
// Older versions of runc give a tmpfs the mode of its mount point if that exists, as it does from a container's second
// start on. Only root could write there then. The outer mount makes the inner mount point a new one at each start.
func MPIMounts() map[string]string {
	return map[string]string{"/ddocker/mpi": "size=4k", "/ddocker/mpi/files": "mode=1777,size=4m"}
}

// NewKey returns a private key in the form of OpenSSH.
func NewKey() (string, error) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return "", err
	}
	block, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		return "", err
	}
	return string(pem.EncodeToMemory(block)), nil
}
