package identity_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ddocker/trust/identity"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// Two nodes get certificates from their cluster's authority, and one calls the other.
func Example() {
	dir, err := os.MkdirTemp("", "identity")
	check(err)
	defer os.RemoveAll(dir)
	ca, err := identity.NewAuthority(identity.NewID())
	check(err)
	create := func(node string) *identity.Identity {
		id, err := identity.Create(filepath.Join(dir, node), func(csr []byte) ([]byte, identity.Trust, error) {
			cert, err := ca.Sign(csr, identity.Subject{NodeID: node, Name: node, Life: 24 * time.Hour})
			return cert, identity.Trust{Roots: ca.CertPEM()}, err
		})
		check(err)
		return id
	}
	gpu1, gpu2 := create("gpu1"), create("gpu2")

	// gpu1 serves one protocol on its port.
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	port := identity.NewPort(ln, gpu1, 64)
	calls := port.Listener(identity.ProtoRPC)
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- port.Run(ctx) }()
	go func() {
		conn, err := calls.Accept()
		check(err)
		defer conn.Close()
		state := conn.(*tls.Conn).ConnectionState()
		caller, _ := gpu1.PeerID(&state)
		fmt.Fprintf(conn, "hello %s, this is %s", caller, gpu1.NodeID())
	}()

	// gpu2 connects, and accepts no other node than gpu1 at that address.
	conn, err := tls.Dial("tcp", ln.Addr().String(), gpu2.Client(identity.ProtoRPC, "gpu1"))
	check(err)
	greeting, err := io.ReadAll(conn)
	check(err)
	fmt.Printf("%s\n", greeting)

	conn.Close()
	stop()
	check(<-ended)
	// Output: hello gpu2, this is gpu1
}

// A token is one word that people copy from one machine to another.
func ExampleParseToken() {
	ca, err := identity.NewAuthority(identity.NewID())
	check(err)
	token, err := identity.NewToken(ca.CertPEM())
	check(err)

	copied, err := identity.ParseToken(" " + strings.ToUpper(token.String()) + "\n")
	fmt.Println(copied == token, err)

	_, err = identity.ParseToken("swordfish")
	fmt.Println(err)
	// Output:
	// true <nil>
	// not a join token: a join token starts with ddt1- and has 89 characters; `ddocker token` prints one
}
