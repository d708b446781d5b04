package daemon

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"ostor/discovery"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/base/atomicfile"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/miniodrive/drivestore"
	"ostor/internal/text/parse"
)

// Membership is what a host knows about the cluster to which it was added. With a membership, the
// commands and services of the host need no settings.
type Membership struct {
	Name    string `json:"name"`            // name of this host
	Address string `json:"address"`         // host:port of this host's agent
	Mount   string `json:"mount,omitempty"` // the ostor directory on this host; "" if it mounts no storage
	// HasSystemName says that Name is the system's host name, and that nobody has chosen it. If the
	// system is renamed, ostor cluster join then changes Name too.
	HasSystemName bool `json:"-"`
}

// The files in the host-local directory that a member of a cluster has, besides its host id.
const (
	memberFile          = "member.json"
	memberIdentity      = "member.pem" // certificate and private key
	memberAuthorityFile = "ca.crt"
	systemNameFile      = "system-name" // an empty file that exists if Membership.HasSystemName is true
)

// LocalDir returns the host-local directory of this user: OSTOR_LOCAL_DIR, or the default. systemd
// names the directories of a service in STATE_DIRECTORY.
func LocalDir() (string, error) {
	if dir, err := parse.Path(os.Getenv("OSTOR_LOCAL_DIR")); dir != "" || err != nil {
		return drivestore.LocalDir(dir), fault.Wrap(fault.Invalid, err, "OSTOR_LOCAL_DIR")
	}
	if os.Getuid() == 0 {
		return "/var/lib/ostor/local", nil
	}
	// STATE_DIRECTORY can list several directories, separated by colons. Use the first one.
	if dir, _, _ := strings.Cut(os.Getenv("STATE_DIRECTORY"), ":"); dir != "" {
		return filepath.Join(dir, "local"), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fault.Wrap(fault.Invalid, err, "no home directory: name a host-local directory with --local-dir")
	}
	return filepath.Join(home, ".local", "state", "ostor"), nil
}

// ReadMembership returns the membership of this host. It returns fault.NotFound when the host was
// not added to a cluster.
func ReadMembership(local string) (m Membership, err error) {
	name := filepath.Join(local, memberFile)
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return m, fault.New(fault.NotFound, "this host was not added to a cluster")
	}
	if err == nil {
		err = fault.Wrap(fault.Corrupt, json.Unmarshal(b, &m), "%s", name)
	}
	// HasSystemName is not in the JSON. It is stored as the existence of a file.
	_, statErr := os.Stat(filepath.Join(local, systemNameFile))
	m.HasSystemName = err == nil && statErr == nil
	return m, err
}

// memberMount returns the ostor directory with which this host was added, "" if there is none.
func memberMount() string {
	local, err := LocalDir()
	if err != nil {
		return ""
	}
	m, _ := ReadMembership(local)
	return m.Mount
}

// HostName returns the name by which the cluster knows this host. Outside of a cluster, that is the
// system's name.
func (c *Config) HostName() string {
	if m, err := ReadMembership(c.localDir()); err == nil && m.Name != "" {
		return m.Name
	}
	name, _ := os.Hostname() // The name is only for display, so it may be empty.
	return name
}

// SetMemberMount changes the directory in which this member finds the store of its cluster.
func SetMemberMount(local, dir string) error {
	m, err := ReadMembership(local)
	if err != nil {
		return err
	}
	m.Mount = dir
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Replace(filepath.Join(local, memberFile), append(b, '\n'), 0o600)
}

// RemoveMembership undoes WriteMembership.
func RemoveMembership(local string) error {
	for _, name := range []string{memberFile, memberIdentity, memberAuthorityFile, systemNameFile} {
		if err := os.RemoveAll(filepath.Join(local, name)); err != nil {
			return err
		}
	}
	if err := fsbackend.SyncHostDir(local); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// IsOfCluster reports whether the certificate in dir comes from the cluster with the configuration
// s. dir is the directory of a replica, or the host-local directory. s may be nil.
func IsOfCluster(dir string, s *configuration.State) bool {
	b, err := os.ReadFile(filepath.Join(dir, memberAuthorityFile))
	return err == nil && s != nil && string(b) == s.Authority.Certificate
}

// checkMembership returns an error if this host is a member of a cluster, but its ostor directory
// does not have that cluster's store. That happens if the cluster was lost, and its store was
// restored into the same directory. The agent must not run then, because the hosts of the new
// cluster could not reach the services that it takes.
func (e *Env) checkMembership() error {
	m, err := ReadMembership(e.Config.Local)
	// The host acts as a member only if its membership names this directory, and if it uses the
	// certificate authority of that membership.
	isMember := err == nil && parse.SamePath(m.Mount, e.Path) &&
		e.Config.TLSCA == filepath.Join(e.Config.Local, memberAuthorityFile)
	if !isMember {
		return nil
	}
	s, err := discovery.LoadConfiguration(e.FS)
	if err == nil && !IsOfCluster(e.Config.Local, s) {
		return fault.New(fault.Unavailable, "the store belongs to a new cluster: run ostor cluster join %s",
			cli.Quote(e.Path))
	}
	// If the directory has no configuration of a cluster, and is not marked as a cluster's storage
	// either, it belongs to no cluster at all.
	if _, storageErr := OpenStorage(e.Path); errors.Is(err, fault.NotFound) && errors.Is(storageErr, fault.NotFound) {
		return fault.New(fault.Unavailable, "%s belongs to no cluster: mount its file system, or after a restore, "+
			"run ostor cluster create %[1]s", cli.Quote(e.Path))
	}
	return nil
}

// WriteMembership makes this host a member of a cluster. It writes memberFile last, so that the
// host counts as a member only once it has its certificates.
func WriteMembership(local string, m Membership, k cfgd.HostKey) error {
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	if err := MakeDir(local); err != nil {
		return err
	}
	if err := noteSystemName(local, m.HasSystemName); err != nil {
		return err
	}
	for _, f := range []struct{ name, content string }{
		{memberIdentity, k.Identity}, {memberAuthorityFile, k.Authority}, {memberFile, string(b) + "\n"},
	} {
		if err := atomicfile.Replace(filepath.Join(local, f.name), []byte(f.content), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// noteSystemName stores Membership.HasSystemName by creating or removing an empty file.
func noteSystemName(local string, hasSystemName bool) error {
	name := filepath.Join(local, systemNameFile)
	if hasSystemName {
		return atomicfile.Replace(name, nil, 0o600)
	}
	return os.RemoveAll(name)
}

// useMembership sets the TLS files to those that this host got when it was added to a cluster,
// unless other ones are configured.
func (c *Config) useMembership() {
	if c.TLSCert != "" || c.TLSKey != "" || c.TLSCA != "" {
		return
	}
	local := c.localDir()
	if _, err := ReadMembership(local); local != "" && err == nil {
		c.TLSCert = filepath.Join(local, memberIdentity)
		c.TLSKey = c.TLSCert
		c.TLSCA = filepath.Join(local, memberAuthorityFile)
	}
}

// localDir returns the host-local directory, "" if there is none.
func (c *Config) localDir() string {
	if c.Local != "" {
		return c.Local
	}
	local, _ := LocalDir() // LocalDir returns "" for a user without a home directory.
	return local
}

// MemberTLS returns the certificate with which this host talks to the configuration service, nil
// when the host was not added to a cluster.
func MemberTLS(local string) (*tls.Config, error) {
	c := Config{Local: local}
	c.useMembership()
	return c.TLS()
}
