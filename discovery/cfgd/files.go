package cfgd

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"ostor/discovery/authority"
	"ostor/discovery/cfgd/raftlog"
	"ostor/discovery/configuration"
	"ostor/internal/base/atomicfile"
	"ostor/internal/fault"
	"ostor/internal/rpc/role"
)

// DefaultPort is the port of the configuration service.
const DefaultPort = "2531"

// WithPort adds DefaultPort to an address that has no port.
func WithPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(address, DefaultPort)
}

// The names in the directory of a replica.
const (
	replicaFile   = "replica.json"
	identityFile  = "replica.pem"
	authorityFile = "ca.crt"
	dataPrefix    = "data-" // followed by the number of rebuilds of the service
	logDir        = "log"   // the directory of the Raft log, within the data directory
	keptSnapshots = 2
)

// member says which replica a directory holds. It is the content of replicaFile.
type member struct {
	configuration.Replica
	// Rebuilds is how often the configuration service was rebuilt after its replicas were lost.
	Rebuilds uint32 `json:"rebuilds"`
}

// data returns the subdirectory of dir, the replica's directory, that has the log and the
// snapshots.
func (m member) data(dir string) string {
	return filepath.Join(dir, dataPrefix+strconv.Itoa(int(m.Rebuilds)))
}

// Create makes the configuration of a new cluster, and its first replica in dir. Run serves it.
func Create(dir string, self configuration.Replica, password string) error {
	const savesNoPassword = ""
	return create(dir, self, password, savesNoPassword)
}

// create implements Create. saved is the password that the replica keeps for SavedPassword, or "".
func create(dir string, self configuration.Replica, password, saved string) error {
	if err := CheckFree(dir); err != nil {
		return err
	}
	verifier, err := newPassword(password)
	if err != nil {
		return err
	}
	ca, key, err := authority.New(password, time.Now())
	if err != nil {
		return err
	}
	// The zero member stands for a service that was never rebuilt.
	if err := prepareDir(dir, member{}); err != nil {
		return err
	}
	if err := savePassword(dir, saved); err != nil {
		return err
	}
	return makeFirst(dir, self, &configuration.Change{Create: &configuration.Create{
		Secrets: configuration.Secrets{Password: verifier, AuthorityKey: key}, Authority: ca, Replica: self}})
}

// CheckFree returns fault.Exists for a directory that has a replica.
func CheckFree(dir string) error {
	_, err := readMember(dir)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err == nil {
		err = fault.New(fault.Exists, "%s has a configuration already: it was not changed. To give it up, stop "+
			"ostor-cfgd.service, and remove the directory", dir)
	}
	return err
}

// Published is the configuration that a host finds on its mounts.
type Published struct {
	State    *configuration.State // the newest published configuration; nil if there is none
	Storages []string             // URIs of the storages that were read

	// Incomplete lets Rebuild continue although a storage that was not read may have a newer
	// configuration.
	Incomplete bool
}

// Rebuild recreates the service after most of its replicas were lost, and returns the new
// configuration. The new service has one replica, in dir. It continues from the newer of two
// configurations: the one of the replica in dir, and the published one. Either may be missing.
//
// self is only needed if dir has no replica, or to give that replica a new address. The password is
// only needed if dir has no readable replica.
//
// The replica in dir must not be running. If lost replicas return, the new service ignores them,
// and they stop when they see what it has published.
func Rebuild(dir string, self configuration.Replica, p Published, password func() (string, error)) (
	*configuration.State, error,
) {
	// Read the configuration of the replica in dir, if there is one. The new replica keeps the host
	// and the address of that one, unless self has the same host and another address.
	var own *configuration.State
	m, err := readMember(dir)
	if err == nil {
		if self.Host != m.Host {
			self = m.Replica
		}
		if isRunning(self.Address) {
			return nil, fault.New(fault.Precondition, "the replica in %s runs: stop ostor-cfgd.service first", dir)
		}
		own, err = lastState(m.data(dir))
	}

	// Choose the newest configuration. Here, err != nil means that dir has no readable replica.
	var newest *configuration.State
	switch {
	case err != nil && p.State == nil:
		return nil, err
	case err != nil:
		newest, err = withSecrets(p.State, password)
		if err != nil {
			return nil, err
		}
	case p.State != nil && p.State.Epoch > own.Epoch:
		// The published configuration is newer, but lacks the secrets.
		newest = p.State.Public()
		newest.Secrets = own.Secrets
	default:
		newest = own
	}

	// A storage that was not read could have an even newer configuration. p.Incomplete says that
	// the operator accepts this risk.
	for _, t := range newest.Storages {
		if !p.Incomplete && !slices.Contains(p.Storages, t.URI) {
			return nil, fault.New(
				fault.Precondition,
				"%s is not mounted here or does not answer, and it can have a newer "+
					"configuration: mount it, or continue with --incomplete",
				t.URI,
			)
		}
	}

	// The new service begins with one change, which restores that configuration.
	c := &configuration.Change{Restore: &configuration.Restore{State: *newest, Replica: self}}
	if err := makeFirst(dir, self, c); err != nil {
		return nil, err
	}
	return configuration.Apply(nil, c)
}

// isRunning reports whether a process listens on an address of this host.
func isRunning(address string) bool {
	return len(Unreachable(context.Background(), []string{address})) == 0
}

// withSecrets returns a published configuration with its secrets, which it recovers with the
// password.
func withSecrets(published *configuration.State, password func() (string, error)) (*configuration.State, error) {
	text, err := password()
	if err != nil {
		return nil, err
	}
	s := published.Public()
	s.Secrets = &configuration.Secrets{}
	s.Secrets.AuthorityKey, err = authority.Unseal(text, s.Authority.SealedKey)
	if err != nil {
		return nil, err
	}
	s.Secrets.Password, err = newPassword(text)
	return s, err
}

// ReadState returns the newest configuration that the replica in dir has, without its secrets. The
// replica need not run. ReadState works on a copy in the empty directory scratch, because opening a
// log changes its files. The copy has the secrets, and the caller removes it.
func ReadState(dir, scratch string) (*configuration.State, error) {
	m, err := readMember(dir)
	if err != nil {
		return nil, err
	}
	// The wrapper hides the methods for symbolic links, so that CopyFS refuses links. Otherwise
	// root could later write through a copied link.
	withoutLinks := struct{ fs.FS }{os.DirFS(m.data(dir))}
	if err := os.CopyFS(scratch, withoutLinks); err != nil {
		return nil, err
	}
	s, err := lastState(scratch)
	if err != nil {
		return nil, err
	}
	return s.Public(), nil
}

// lastState returns the newest state of a replica that is not running. That includes changes that a
// majority may not have accepted. data is the directory with the replica's log and snapshots.
func lastState(data string) (*configuration.State, error) {
	const createLog = false
	store, err := raftlog.Open(filepath.Join(data, logDir), createLog)
	if err != nil {
		return nil, fault.Wrap(fault.KindOf(err), err, "the replica cannot be read")
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(data, keptSnapshots, hclog.NewNullLogger())
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	var failed error // set if an entry of the log cannot be decoded
	m := newMachine(store, func(err error) { failed = err })
	last, err := store.LastIndex()
	if err == nil {
		err = m.loadLast(snapshots, last)
	}
	err = errors.Join(err, failed, store.Close())
	if err == nil && m.last == nil {
		err = fault.New(fault.NotFound, "this replica has no configuration yet: name a storage with -s")
	}
	return m.last, err
}

// makeFirst creates the first replica of a service, whose log has only the change c. It writes
// replicaFile last. That file names the data directory, so an interruption leaves any former
// replica in effect.
func makeFirst(dir string, self configuration.Replica, c *configuration.Change) error {
	c.Version = configuration.ChangeVersion
	c.Time = time.Now()
	s, err := configuration.Apply(nil, c)
	if err != nil {
		return err
	}

	// Issue the replica's certificate with the authority of the new configuration.
	private, public, err := authority.NewKey()
	if err != nil {
		return err
	}
	cert, err := authority.Issue(s, public, role.Replica, self.Host.String(), namesOf(self.Address), time.Now())
	if err != nil {
		return err
	}

	// Write the log, and then the files that identify the replica.
	m := member{self, s.Rebuilds()}
	if err := prepareDir(dir, m); err != nil {
		return err
	}
	const createLog = true
	store, err := raftlog.Open(filepath.Join(m.data(dir), logDir), createLog)
	if err != nil {
		return err
	}
	if err := errors.Join(firstEntries(m.data(dir), store, self, c), store.Close()); err != nil {
		return err
	}
	return writeReplica(dir, m, cert+private, s.Authority.Certificate)
}

// prepareDir makes dir, the directory of a replica, and an empty data directory for m in it. It
// removes what an interrupted attempt has left in that data directory.
func prepareDir(dir string, m member) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fault.Wrap(fault.Invalid, err, "make the directory of the configuration")
	}
	// The directory may have existed with a wider mode, and the snapshots contain secrets.
	if err := os.Chmod(dir, 0o700); err != nil {
		return err
	}
	if err := os.RemoveAll(m.data(dir)); err != nil {
		return err
	}
	return os.Mkdir(m.data(dir), 0o700)
}

// firstEntries writes the log of a cluster with one replica: its members, and the first change.
func firstEntries(dir string, store *raftlog.Store, self configuration.Replica, c *configuration.Change) error {
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	// BootstrapCluster wants a transport, but sends nothing.
	_, unusedTransport := raft.NewInmemTransport("")
	conf := raftConfig(self, nil)
	if err := raft.BootstrapCluster(conf, store, store, snapshots, unusedTransport, onlyVoter(self)); err != nil {
		return err
	}

	// Append the change behind the entry with the members.
	b, err := c.Encode()
	if err != nil {
		return err
	}
	last, err := store.LastIndex()
	if err != nil {
		return err
	}
	store.NoteCommitted(last + 1) // the only replica is a majority by itself
	return store.StoreLog(&raft.Log{Index: last + 1, Term: 1, Type: raft.LogCommand, Data: b, AppendedAt: time.Now()})
}

// emptyLog creates an empty log for a joining replica, which gets all entries from the other
// replicas.
func emptyLog(data string) error {
	const createLog = true
	store, err := raftlog.Open(filepath.Join(data, logDir), createLog)
	if err != nil {
		return err
	}
	return store.Close()
}

// onlyVoter returns the members of a Raft group that consists of self alone.
func onlyVoter(self configuration.Replica) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{serverOf(self, raft.Voter)}}
}

// serverOf returns a replica as a member of Raft, with or without a vote. Its id is that of its
// host.
func serverOf(r configuration.Replica, s raft.ServerSuffrage) raft.Server {
	return raft.Server{Suffrage: s, ID: raft.ServerID(r.Host.String()), Address: raft.ServerAddress(r.Address)}
}

// namesOf returns the host parts of addresses, for use in a certificate.
func namesOf(addresses ...string) (names []string) {
	for _, a := range addresses {
		if host, _, err := net.SplitHostPort(a); err == nil {
			names = append(names, host)
		}
	}
	return names
}

// ReadReplica returns which replica is in a directory. It returns fault.NotFound when there is
// none.
func ReadReplica(dir string) (configuration.Replica, error) {
	m, err := readMember(dir)
	return m.Replica, err
}

// readMember reads which replica is in dir. It returns fault.NotFound if there is none.
func readMember(dir string) (m member, err error) {
	b, err := os.ReadFile(filepath.Join(dir, replicaFile))
	if errors.Is(err, fs.ErrNotExist) {
		return m, fault.New(fault.NotFound,
			"%s has no configuration: make one with ostor ctl create, or join a cluster", dir)
	}
	if err == nil {
		// fault.Wrap returns nil if the JSON is valid.
		err = fault.Wrap(fault.Corrupt, json.Unmarshal(b, &m), "%s", filepath.Join(dir, replicaFile))
	}
	return m, err
}

// writeReplica writes the files that identify a replica. identity is its certificate and private
// key, and authority the certificate of the cluster's authority, both in PEM. Then writeReplica
// removes the data directories from before a rebuild of the service.
func writeReplica(dir string, m member, identity, authority string) error {
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	for _, f := range []struct{ name, content string }{
		{identityFile, identity}, {authorityFile, authority}, {replicaFile, string(b) + "\n"},
	} {
		if err := atomicfile.Replace(filepath.Join(dir, f.name), []byte(f.content), 0o600); err != nil {
			return err
		}
	}
	old, err := filepath.Glob(filepath.Join(dir, dataPrefix+"*"))
	for _, d := range old {
		if d != m.data(dir) {
			err = errors.Join(err, os.RemoveAll(d))
		}
	}
	return err
}

// Credentials returns the TLS settings of the replica in a directory.
func Credentials(dir string) (*tls.Config, error) {
	// The identity file has both the certificate and the private key.
	cert, err := tls.LoadX509KeyPair(filepath.Join(dir, identityFile), filepath.Join(dir, identityFile))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the certificate of the replica")
	}
	ca, err := os.ReadFile(filepath.Join(dir, authorityFile))
	if err != nil {
		return nil, err
	}
	pool, err := authority.Pool(string(ca))
	if err != nil {
		return nil, err
	}
	return &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: pool, ClientCAs: pool,
		ClientAuth: tls.VerifyClientCertIfGiven, MinVersion: tls.VersionTLS13}, nil
}
