package access

import (
	"crypto/ed25519"
	"io"
	"net"
	"testing"

	"golang.org/x/crypto/ssh"
)

// Go's client always begins with the method "none", which paramiko never tries.
func TestEveryMethodOfLoggingInIsTaken(t *testing.T) {
	key, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	must(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	for i, method := range []ssh.AuthMethod{
		ssh.Password("any"), ssh.PublicKeys(key),
		ssh.KeyboardInteractive(func(string, string, []string, []bool) ([]string, error) { return nil, io.EOF }),
	} {
		go func() {
			config := newServerConfig(key)
			config.NoClientAuth = false
			if conn, err := l.Accept(); err == nil {
				ssh.NewServerConn(conn, config)
			}
		}()
		client, err := ssh.Dial("tcp", l.Addr().String(), &ssh.ClientConfig{Auth: []ssh.AuthMethod{method}, HostKeyCallback: ssh.FixedHostKey(key.PublicKey())})
		if err != nil {
			t.Fatalf("method %d: %v", i, err)
		}
		client.Close()
	}
}
