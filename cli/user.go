package cli

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/platform"
	"ddocker/protocol"
)

// clockSlack is how far a host's clock may be behind for a new certificate to be valid there.
const clockSlack = time.Hour

// unfitForFile matches the characters of a user's name that a shell or a laptop's file system would mind.
var unfitForFile = regexp.MustCompile(`[^\pL\pM\pN_.@+-]`)

// plainWord matches the words that a shell takes as they are.
var plainWord = regexp.MustCompile(`^[\pL\pM\pN_.@+/:-]+$`)

// shellWord returns a word as it must be typed in a shell.
func shellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

func newUser(a *app) *cobra.Command {
	role, out, life := "user", "", 365*24*time.Hour
	add := &cobra.Command{
		Use:   "add [OPTIONS] NAME",
		Short: "Add a user, or create another login file for a user",
		Long: "Add a user, and write a login file that works from any machine. The file is a docker context with a client certificate. " +
			"Anyone who has the file can act as the user, until you run \"ddocker user rm\" or \"ddocker user keys revoke\".\n\n" +
			"If the user exists already, the command only creates another certificate.",
		Example:           "  ddocker user add alice -o alice.tar\n  ddocker login alice.tar\n  docker context import ddocker alice.tar",
		Args:              arguments(1, 1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, args []string) error { return a.addUser(c, args[0], role, out, life) },
	}
	add.Flags().StringVar(&role, "role", role, "\"user\", or \"admin\", who can change everyone's objects")
	add.Flags().StringVarP(&out, "output", "o", "", "File to write, \"-\" for standard output (default NAME.ddocker.tar on a terminal, else \"-\")")
	add.Flags().DurationVar(&life, "life", life, "How long the certificate is valid")
	list := &listing{}
	ls := &cobra.Command{
		Use: "ls [OPTIONS]", Short: "List the users",
		Args: arguments(0, 0), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error { return a.users(c.Context(), *list) },
	}
	list.flags(ls, "Only display names")
	change := &cobra.Command{
		Use: "role NAME user|admin", Short: "Change the role of a user",
		Long: "Change the role of a user. A user with an account on this host does not have to be added first.",
		Args: arguments(2, 2), ValidArgsFunction: a.completeNames(1, userNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.connect()
			if err == nil {
				_, err = cluster.read(c.Context(), http.MethodPost, protocol.FillPath(protocol.PathUserRole, args[0]), url.Values{"role": {args[1]}}, nil)
			}
			return err
		},
	}
	return newGroup("user", "Manage the users of the cluster", add, ls, newUserRemove(a), change, newUserKeys(a))
}

func (a *app) addUser(c *cobra.Command, name, role, out string, life time.Duration) error {
	if out == "" && isTerminal(a.Stdout) {
		out = unfitForFile.ReplaceAllString(name, "_") + ".ddocker.tar"
	}
	file, err := newFile(out) // first, because a user whose file cannot be written would be of no use
	if err != nil {
		return err
	}
	defer file.discard()
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	_, err = cluster.read(c.Context(), http.MethodPost, protocol.PathUsers, url.Values{"name": {name}, "role": {role}}, nil)
	var refused *apiError
	if there := errors.As(err, &refused) && refused.status == http.StatusConflict; there && c.Flags().Changed("role") {
		return fmt.Errorf("%w: to change the role, run \"ddocker user role %s %s\"", err, shellWord(name), role)
	} else if err != nil && !there {
		return err
	}
	archive, err := cluster.certify(c.Context(), name, life)
	if err != nil {
		return err
	}
	if file == nil {
		_, err = raw(a.Stdout).Write(archive)
		return err
	}
	if err := file.keep(archive); err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "Wrote %s, which logs in as %s for %s. On the user's machine, run:\n  ddocker login %s    or, with plain docker: docker context import %s %s\n",
		out, name, units.HumanDuration(life), shellWord(out), contextName, shellWord(out))
	return nil
}

// certify creates a new certificate for a user, and returns the archive of a docker context with
// it.
func (cluster *connection) certify(ctx context.Context, name string, life time.Duration) ([]byte, error) {
	key, err := newUserKey()
	if err != nil {
		return nil, err
	}
	cert, secret, err := key.selfSign(name, time.Now().Add(life))
	if err != nil {
		return nil, err
	}
	var response protocol.AddedKey
	path := protocol.FillPath(protocol.PathAddKey, name)
	if err := cluster.decode(ctx, http.MethodPost, path, url.Values{"hash": {key.hash}, "life": {life.String()}}, &response); err != nil {
		return nil, err
	}
	if len(response.Addresses) == 0 {
		return nil, errors.New("the cluster does not know the address of any host yet: try again in a moment")
	}
	for i, address := range response.Addresses {
		response.Addresses[i] = "tcp://" + address
	}
	return contextArchive(response.Addresses, []byte(response.CA), cert, secret)
}

// secretFile is a file that only its owner can read. It gets its name when it is complete.
type secretFile struct {
	*os.File
	name string
}

// newFile creates a temporary file next to name. It returns nil if the output goes to standard
// output.
func newFile(name string) (*secretFile, error) {
	if name == "" || name == "-" {
		return nil, nil
	}
	if real, err := filepath.EvalSymlinks(name); err == nil {
		name = real // a link stays one: what it leads to is replaced
	}
	if is, err := os.Stat(name); err == nil && !is.Mode().IsRegular() { // such as /dev/stdout, which must stay what it is
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		return &secretFile{f, name}, err
	}
	f, err := platform.CreatePrivateTemp(filepath.Dir(name))
	if err != nil {
		var why *os.PathError // err names the temporary file, which the user does not know
		errors.As(err, &why)
		return nil, fmt.Errorf("write %s: %w", name, why.Err)
	}
	return &secretFile{f, name}, nil
}

func (f *secretFile) keep(text []byte) error {
	_, err := f.Write(text)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if f.Name() == f.name {
		return nil
	}
	return os.Rename(f.Name(), f.name)
}

// discard removes the temporary file, unless keep has renamed it.
func (f *secretFile) discard() {
	if f != nil {
		f.Close() // fails after keep, which has closed it
		if f.Name() != f.name {
			os.Remove(f.Name())
		}
	}
}

// userKey is a user's private key, with the hash by which the cluster recognizes it.
type userKey struct {
	private *ecdsa.PrivateKey
	hash    string
}

func newUserKey() (*userKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	return &userKey{key, hashKey(public)}, err
}

// hashKey returns the hash of a public key in X.509 form.
func hashKey(public []byte) string {
	sum := sha256.Sum256(public)
	return hex.EncodeToString(sum[:])
}

// selfSign returns a certificate for a user, and the key. No authority signs it.
func (k *userKey) selfSign(name string, until time.Time) (certPEM, keyPEM []byte, err error) {
	now := time.Now()
	about := &x509.Certificate{
		SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: name},
		NotBefore: now.Add(-clockSlack), NotAfter: until,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, about, about, &k.private.PublicKey, k.private)
	if err != nil {
		return nil, nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(k.private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), err
}

// contextArchive returns a docker context in the format of "docker context import". docker uses the
// first host only, "ddocker login" all of them.
func contextArchive(hosts []string, ca, cert, key []byte) ([]byte, error) {
	meta, err := json.Marshal(map[string]any{
		"Name": contextName, "Metadata": map[string]any{"Description": contextText, "Hosts": strings.Join(hosts, ",")},
		"Endpoints": map[string]any{"docker": map[string]any{"Host": hosts[0], "SkipTLSVerify": false}},
	})
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range []struct {
		name string
		text []byte
	}{{"meta.json", meta}, {archiveTLS + "ca.pem", ca}, {archiveTLS + "cert.pem", cert}, {archiveTLS + "key.pem", key}} {
		if err := w.WriteHeader(&tar.Header{Name: f.name, Mode: 0o600, Size: int64(len(f.text))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.text); err != nil {
			return nil, err
		}
	}
	err = w.Close()
	return b.Bytes(), err
}

// userRow is one user, as templates and --format json see it.
type userRow struct {
	By, Certificates, Name, Role string

	CertificateCount int
	IsAdmin          bool
	CreatedTime      time.Time `json:",omitzero"`
}

func (a *app) users(ctx context.Context, l listing) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	var known []protocol.User
	if err := cluster.get(ctx, protocol.PathUsers, nil, &known); err != nil {
		return err
	}
	rows := make([]userRow, len(known))
	for i, u := range known {
		rows[i] = userRow{firstOf(u.By, "-"), strconv.Itoa(u.Keys), u.Name, u.Role, u.Keys, u.Role == "admin", u.Created}
	}
	return write(a.Stdout, table{
		columns: "{{.Name}}\t{{.Role}}\t{{.Certificates}}\t{{.By}}",
		quiet:   "{{.Name}}",
		titles:  titles{"By": "ADDED BY", "Certificates": "CERTIFICATES", "Name": "NAME", "Role": "ROLE"},
	}, l, rows)
}

func userNames(ctx context.Context, c *connection) ([]string, error) {
	var known []protocol.User
	err := c.get(ctx, protocol.PathUsers, nil, &known)
	names := make([]string, len(known))
	for i, u := range known {
		names[i] = u.Name
	}
	return names, err
}
