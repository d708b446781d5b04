package settings

import (
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Source says who has chosen the value with which a host runs.
type Source string

// The sources.
const (
	FromDefault Source = "default" // includes values that the OS package or ostor cluster has chosen for the host
	FromCluster Source = "cluster"
	FromHost    Source = "host" // a flag, an environment variable or a file on the host
)

// Sources says where the settings of a process come from.
type Sources struct {
	Own     []string          // the names of the settings that the host has set itself
	Cluster map[string]string // the values that the cluster has set for all hosts, by name
	Unread  bool              // true if the store was missing or unreadable, so that Cluster is not known
	Ports   []string          // the names of the settings that had only a port, to which an address was added
}

// maxStoredBytes limits the length of a value that is set for the whole cluster.
const maxStoredBytes = 4096

// Stored checks a value for the whole cluster, and returns it in the form in which the store keeps
// it. Such a value must be valid on every host, and must contain no secret. The errors are
// fault.Invalid.
func (s *Setting) Stored(text string) (string, error) {
	stored, err := s.stored(text)
	return stored, fault.Wrap(fault.Invalid, err, "%s", s.Name)
}

// stored is Stored without the setting's name in the errors.
func (s *Setting) stored(text string) (string, error) {
	// Refuse a setting that only a host can set. One that only the cluster can set has the scope
	// Cluster, and is stored as a whole number.
	if !s.OfCluster() {
		return "", s.errOfHost()
	}
	if s.Scope == Cluster {
		return s.storedNumber(text)
	}
	if err := s.checkText(text); err != nil {
		return "", err
	}
	v, err := s.Parse(text)
	switch {
	case err != nil:
		return "", err
	case v.Text == "":
		return "", fault.New(fault.Invalid, "the value is empty: to return to the default, unset the setting")
	case !s.Allows(v):
		return "", fault.New(fault.Invalid, "%.80q is not allowed; want %s", text, s.Allowed())
	case v.Off:
		return v.Text, nil
	case s.Type == Address:
		return v.Text, checkSharedAddress(v.Text)
	}
	return v.Text, nil
}

// errOfHost returns the error for an attempt to give the whole cluster a setting that each host
// must set itself.
func (s *Setting) errOfHost() error {
	what := "each host has its own value"
	if s.Hide == HideValue {
		what = "a secret stays on each host"
	}
	if s.NoFlag {
		return fault.New(fault.Invalid, "%s: set the variable %s there", what, s.Variable())
	}
	return fault.New(fault.Invalid, "%s: write it into /etc/ostor/ostor.yaml there", what)
}

// storedNumber parses the value of a setting with the scope Cluster. It returns a plain number,
// because every release can read that.
func (s *Setting) storedNumber(text string) (string, error) {
	v, err := s.Parse(text)
	if err != nil {
		return "", err
	}
	if !s.Allows(v) {
		return "", fault.New(fault.Invalid, "%.80q is not allowed; want a whole number from %d to %d%s", text,
			s.Range.Min, s.Range.Max, s.Type.Unit)
	}
	return strconv.FormatInt(v.Number, 10), nil
}

// checkText checks a value for the whole cluster before it is parsed. It must come first, because
// the parser looks at the files of this host. The errors of checkText do not repeat the text, which
// may be a misplaced secret.
func (s *Setting) checkText(text string) error {
	line := parse.Trim(text)
	switch {
	case len(text) > maxStoredBytes:
		return fault.New(fault.Invalid, "the value has %d bytes: want at most %d", len(text), maxStoredBytes)
	case !utf8.ValidString(line), strings.ContainsFunc(line, unicode.IsControl):
		return fault.New(fault.Invalid, "the value has a line break, or another character that cannot be printed")
	case HasCredentials(line):
		return fault.New(fault.Invalid, "a URL with a user or a query may have a secret, and secrets stay on each "+
			"host: write it into a file in /etc/ostor/conf.d there")
	}

	// The value of a path setting must be absolute, unless it is one of the few values that are no
	// paths at all.
	isPathSetting := s.Type == Path || s.Type == SidePath
	if !isPathSetting || line == "" || filepath.IsAbs(line) {
		return nil
	}
	isOff := s.CanBeOff && parse.IsOff(line)
	// A setting that hides credentials may have a URL in place of a path.
	isURL := s.Hide == HideCredentials && strings.Contains(line, "://")
	isStderr := s.Name == "access-log" && line == "-"
	if isOff || isURL || isStderr {
		return nil
	}
	return fault.New(fault.Invalid, "all hosts must understand the value: write a whole path, such as %s", s.Example)
}

// checkSharedAddress refuses an address on which not every host can listen.
func checkSharedAddress(address string) error {
	host := ""
	port := address
	if !IsPort(address) {
		var err error
		host, port, err = net.SplitHostPort(address)
		if err != nil || !IsPort(port) {
			return fault.New(fault.Invalid, "%.80q is no port; write one such as 9110", address)
		}
	}
	if !existsOnEachHost(host) {
		return fault.New(fault.Invalid, "%.80q is the address of one host; write only the port, %s, which stands for "+
			"the address of each host", address, port)
	}
	if n, _ := strconv.Atoi(port); n < 1024 {
		return fault.New(fault.Invalid, "the user ostor may not listen on port %d: choose one from 1024 on", n)
	}
	return nil
}

// existsOnEachHost reports whether the host part of an address means all interfaces or loopback.
func existsOnEachHost(host string) bool {
	if host == "" || host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	return ip.IsUnspecified() || ip.IsLoopback()
}

// Shareable converts one host's value into a value that all hosts can use. An address of that host
// is reduced to its port, and other values stay as they are.
func (s *Setting) Shareable(text string) string {
	if port := PortOf(text); s.Type == Address && port != "" && checkSharedAddress(text) != nil {
		return port
	}
	return text
}

// PortOf returns the port in the text of an [Address], or "" if it has none.
func PortOf(address string) string {
	if IsPort(address) {
		return address
	}
	if _, port, err := net.SplitHostPort(address); err == nil && IsPort(port) {
		return port
	}
	return ""
}
