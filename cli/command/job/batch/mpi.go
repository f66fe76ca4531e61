package batch

import (
	"crypto/ed25519"
	_ "embed" // for mpiScript
	"encoding/pem"
	"slices"

	"golang.org/x/crypto/ssh"

	"ddocker/protocol"
)

// What the members of a job with --mpi have: the secret variable with the job's key, and a tmpfs for its files.
const (
	VariableKey = "DDOCKER_JOB_KEY"
	MPIDir      = "/ddocker/mpi"
)

//go:embed mpi.sh
var mpiScript string

// WrapForMPI returns the entrypoint that runs another one on rank 0, and an sshd on all others.
func WrapForMPI(entrypoint []string) []string {
	return slices.Concat([]string{"/bin/sh", "-c", mpiScript, protocol.MPIWrapper}, entrypoint)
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
