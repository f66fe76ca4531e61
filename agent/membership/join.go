package membership

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/internal/durable"
	"ddocker/settings"
	"ddocker/trust/identity"
)

// JoinRequest asks to become a node. The token gives the right to do so.
type JoinRequest struct {
	Token   string
	CSR     []byte
	Name    string
	Address string // the advertised address
	Level   int    // of its program
}

// JoinReply has what a new node needs. As the reply to a [CertificateRequest] it only has Cert.
type JoinReply struct {
	Cert      []byte
	CA, Links []byte // see identity.Trust
	GossipKey []byte
	Peers     map[string]string // addresses by node ID
	Now       time.Time         // on the clock of the node that signed
	Held      secretState
}

// LoadOrJoin returns the identity of this node. If the data directory has none, Enter joins a cluster or
// founds one.
func LoadOrJoin(ctx context.Context, cfg *link.Config) (*identity.Identity, error) {
	if err := os.MkdirAll(filepath.Join(cfg.DataDir, DirRaft), 0o700); err != nil {
		return nil, err
	}
	id, err := identity.Load(filepath.Join(cfg.DataDir, link.TLSDir))
	switch {
	case err == nil:
		return id, nil
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case cfg.Join != "" && cfg.Token == "":
		return nil, fmt.Errorf(`joining %s needs a token: run "ddocker token" on that host, and pass the result with --token`, cfg.Join)
	case cfg.Token != "" && cfg.Join == "":
		return nil, errors.New("--token needs --join, the host to join")
	case cfg.Join != "":
		return join(ctx, cfg)
	}
	return foundCluster(cfg)
}

// foundCluster creates the keys and the identity for a new cluster. FoundLog and FinishFounding do
// the rest when there is a log. After a crash, they are repeated at the next start.
func foundCluster(cfg *link.Config) (*identity.Identity, error) {
	if link.FileExists(cfg.DataDir, fileKey) && !link.FileExists(cfg.DataDir, fileFounding) {
		return nil, fmt.Errorf("%s belonged to a cluster, but its certificates are gone: join again with --join HOST --token TOKEN and another --name, or use an empty --data-dir to create a new cluster", cfg.DataDir)
	}
	ca, err := identity.NewAuthority(identity.NewID())
	if err != nil {
		return nil, err
	}
	caKey, err := ca.KeyPEM()
	if err != nil {
		return nil, err
	}
	key := make([]byte, 32)
	rand.Read(key)
	// The marker comes first: files without it belong to an older cluster.
	for _, f := range []struct {
		name string
		text []byte
	}{{fileFounding, nil}, {fileKey, key}, {FileCAKey, caKey}} {
		if err := durable.Write(filepath.Join(cfg.DataDir, f.name), f.text); err != nil {
			return nil, fmt.Errorf("found a cluster: %w", err)
		}
	}
	return identity.Create(filepath.Join(cfg.DataDir, link.TLSDir), func(csr []byte) ([]byte, identity.Trust, error) {
		cert, err := ca.Sign(csr, subject(cfg, identity.NewID(), cfg.Name, cfg.Advertise))
		return cert, identity.Trust{Roots: ca.CertPEM()}, err
	})
}

// join asks a host of the cluster to make this machine a node.
func join(ctx context.Context, cfg *link.Config) (*identity.Identity, error) {
	token, err := identity.ParseToken(cfg.Token)
	if err != nil {
		return nil, err
	}
	// Delete what could be continued by mistake: an interrupted founding would found a cluster
	// inside the one that is joined, and an interrupted leave would be undone for another node.
	for _, name := range []string{fileFounding, FileCAKey, fileSecrets, FileLeaving} {
		if err := os.Remove(filepath.Join(cfg.DataDir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	addr := link.WithPort(cfg.Join)
	var reply JoinReply
	var refused error
	id, err := identity.Create(filepath.Join(cfg.DataDir, link.TLSDir), func(csr []byte) (cert []byte, t identity.Trust, err error) {
		request := JoinRequest{Token: cfg.Token, CSR: csr, Name: cfg.Name, Address: cfg.Advertise, Level: ledger.Version}
		cfg.Crash.At(crash.JoinAsking)
		if refused = askToJoin(ctx, cfg.Net, addr, token.Client(), request, &reply); refused == nil {
			refused = reply.checkClock(cfg.Join)
		}
		if refused != nil {
			return nil, t, refused
		}
		cfg.Crash.At(crash.JoinAnswered)
		if err := durable.Write(filepath.Join(cfg.DataDir, fileKey), reply.GossipKey); err != nil {
			return nil, t, err
		}
		if err := durable.Write(filepath.Join(cfg.DataDir, FileJoined), []byte(hashToken(cfg.Token))); err != nil {
			return nil, t, err
		}
		text, err := json.Marshal(reply.Held)
		if err == nil && len(reply.Held.Salts) > 0 {
			err = durable.Write(filepath.Join(cfg.DataDir, fileSecrets), text)
		}
		if err != nil {
			return nil, t, err
		}
		cfg.Crash.At(crash.JoinKeyed)
		return reply.Cert, identity.Trust{Roots: reply.CA, Links: reply.Links}, link.LoadPeers(cfg.DataDir).Update(reply.Peers, link.ForgetNone)
	})
	if refused != nil {
		return nil, fmt.Errorf("join the cluster of %s: %w%s", cfg.Join, refused, advice(refused))
	}
	if err != nil {
		return nil, err
	}
	cfg.Crash.At(crash.JoinCertified)
	cfg.Logger.Info("joined the cluster", "cluster", id.Cluster(), "by", cfg.Join)
	return id, nil
}

// maxSkew is how much the clocks of two machines may differ. Certificates are valid from five
// minutes before they are signed.
const maxSkew = 4 * time.Minute

// checkClock refuses to join if this machine's clock is wrong: to it, the certificates of other
// nodes would be expired or not valid yet.
func (r *JoinReply) checkClock(host string) error {
	skew := time.Since(r.Now).Round(time.Second)
	switch {
	case skew > maxSkew:
		return fmt.Errorf("this machine's clock is %s ahead of that of %s: set it, for example with \"timedatectl set-ntp true\", and join again", skew, host)
	case skew < -maxSkew:
		return fmt.Errorf("this machine's clock is %s behind that of %s: set it, for example with \"timedatectl set-ntp true\", and join again", -skew, host)
	}
	return nil
}

// advice returns what to check if a host cannot be reached, or "".
func advice(err error) string {
	var timeout net.Error
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.EHOSTUNREACH) || errors.As(err, &timeout) && timeout.Timeout() {
		return ": is its agent running, and can this machine reach its port over TCP and UDP?"
	}
	return ""
}

func askToJoin(ctx context.Context, n link.Network, addr string, config *tls.Config, request JoinRequest, reply *JoinReply) error {
	transport := &http.Transport{
		DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return link.DialTLS(ctx, n, addr, config) },
	}
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	return link.Post(ctx, transport, "https://node.ddocker.internal/ddocker/join", request, reply)
}

// FinishFounding writes the first entries of a new cluster's log: the settings and,
// without root, the administrator. It does nothing if the cluster is founded already.
func (a *Membership) FinishFounding(ctx context.Context) error {
	marker := filepath.Join(a.Cfg.DataDir, fileFounding)
	if _, err := os.Stat(marker); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	first := settings.Initial()
	if a.Cfg.Settings != nil {
		first = a.Cfg.Settings.Settings
	}
	_, _, err := a.Log.Propose(ctx, ledger.Command{ID: "founding", Configure: &first})
	if err := ledger.ExceptRefusal(err); err != nil {
		return fmt.Errorf("save the cluster's first settings: %w", err)
	}
	if a.Cfg.User != "" {
		admin := ledger.AddUser{Name: a.Cfg.User, Role: ledger.Admin, By: a.Cfg.User}
		_, _, err = a.Log.Propose(ctx, ledger.Command{ID: "founder", AddUser: &admin})
		if err := ledger.ExceptRefusal(err); err != nil {
			return fmt.Errorf("make %s the cluster's administrator: %w", a.Cfg.User, err)
		}
	}
	if err := os.Remove(marker); err != nil {
		return err
	}
	a.Cfg.Logger.Info(`created a new cluster; to add a machine, run "ddocker token" here and "ddocker agent --join HOST --token TOKEN" there`,
		"cluster", a.ID.Cluster(), "host", a.Cfg.Advertise)
	return nil
}

// IsFounding reports whether [Membership.FinishFounding] still has work to do.
func (a *Membership) IsFounding() bool { return link.FileExists(a.Cfg.DataDir, fileFounding) }

// FoundLog makes this node the first voter of a new cluster. It does nothing if no founding is
// under way, or if there is a log already.
func (a *Membership) FoundLog(ctx context.Context) error {
	if !a.IsFounding() || !a.Log.Fresh() {
		return nil
	}
	return a.Log.Found(ctx)
}

// Admit answers a machine that wants to join. A node without the CA's key forwards the request to a
// voter.
func (a *Membership) Admit(ctx context.Context, request JoinRequest) (*JoinReply, error) {
	token, err := identity.ParseToken(request.Token)
	if err != nil {
		return nil, err
	}
	if err := a.tokenKnown(ctx, token.Hash()); err != nil {
		return nil, err
	}
	if request.Level != ledger.Version {
		return nil, fmt.Errorf("%s has another release of ddocker than the cluster: install %s there, and join again", request.Name, a.Cfg.Version)
	}
	if a.CA() == nil {
		return AskVoters[JoinReply](ctx, a, "/rpc/join", request)
	}
	return a.AdmitHere(ctx, request)
}

// tokenKnown returns an error if the ledger does not have the token. So a wrong token causes no
// write to the log.
func (a *Membership) tokenKnown(ctx context.Context, hash string) error {
	known := false
	look := func(l *ledger.Ledger) { known = l.HasToken(hash) }
	if a.Log.View(look); known {
		return nil
	}
	if err := a.Log.Read(ctx); err != nil {
		return err
	}
	if a.Log.View(look); !known {
		return errors.New("the join token does not belong to this cluster, or has expired: print a new one with \"ddocker token\" on any host of the cluster")
	}
	return nil
}

// AdmitHere signs the certificate of a joining machine. This node must have the CA's key.
func (a *Membership) AdmitHere(ctx context.Context, request JoinRequest) (*JoinReply, error) {
	ca := a.CA()
	if ca == nil {
		return nil, errors.New("this voter does not have the CA's key yet")
	}
	token, err := identity.ParseToken(request.Token)
	if err != nil {
		return nil, err
	}
	if err := a.tokenKnown(ctx, token.Hash()); err != nil {
		return nil, err
	}
	id := identity.NewID()
	if err := a.checkName(id, request.Name); err != nil {
		return nil, err
	}
	if err := a.addressFree(request.Address); err != nil {
		return nil, err
	}
	cert, err := ca.Sign(request.CSR, subject(&a.Cfg, id, request.Name, a.dropForeignAddress(id, request.Address)))
	if err != nil {
		return nil, err
	}
	a.Cfg.Crash.At(crash.JoinSigned)
	if _, _, err := a.Log.Propose(ctx, ledger.Command{ID: id, UseToken: &ledger.UseToken{Hash: token.Hash()}}); err != nil {
		return nil, err
	}
	a.Cfg.Crash.At(crash.JoinAdmitted)
	a.Cfg.Logger.Info("admitted a node", "node", request.Name, "address", request.Address, "id", id)
	trust := a.ID.Trust()
	return &JoinReply{
		Cert: cert, CA: trust.Roots, Links: trust.Links, GossipKey: a.Secrets.root, Held: a.Secrets.Get(), Peers: a.Addresses(), Now: time.Now(),
	}, nil
}

// addressFree refuses a machine that advertises the address of another node. It may have taken an
// address of its own container network for one that others can reach.
func (a *Membership) addressFree(address string) error {
	for _, m := range a.Gossip.Members() {
		removed := false // gossip may still have a removed node
		a.Log.View(func(l *ledger.Ledger) { removed = l.GoneNode(m.ID) != nil })
		if m.Alive && m.Addr == address && !removed {
			return fmt.Errorf("this machine advertises %s, which is the address of node %s: set --advertise to this machine's own address", address, m.Name)
		}
	}
	return nil
}
