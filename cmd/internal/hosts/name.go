package hosts

import (
	"os"
	"regexp"

	"ostor/discovery"
	"ostor/internal/cli"
)

// hostName matches the names of RFC 1123. It also admits underscores, which many systems have.
var hostName = regexp.MustCompile(`^\w([\w-]{0,61}\w)?(\.\w([\w-]{0,61}\w)?)*$`)

// chooseName sets the name of this host, and makes sure that the cluster can tell it from others.
func (s *Setup) chooseName() error {
	system, err := os.Hostname()
	if err != nil {
		return err
	}
	// The flag wins. Otherwise use the system's host name, unless this member was given another
	// one.
	switch {
	case s.Name != "":
	case s.member.Name == "" || s.member.HasSystemName:
		s.Name = system
	default:
		s.Name = s.member.Name
	}
	s.hasSystemName = s.Name == system
	// A member may keep an invalid name, which an earlier release may have accepted.
	isKept := s.isMember() && s.Name == s.member.Name
	if !isKept && !isHostName(s.Name) {
		return cli.Usage(refuse("%.50q is no name for a host: give --hostname one with letters, digits, hyphens and "+
			"dots, such as node1.example.com", s.Name))
	}
	// Tell the operator if a member gets a new name, or keeps one that is not the system's. The
	// last argument of choose gives the reason, and the flag that changes the name.
	if s.isMember() && s.Name != s.member.Name {
		s.choose("name", s.Name, "was "+s.member.Name+"; --hostname")
	} else if isKept && s.Name != system && isHostName(system) {
		s.choose("name", s.Name, "as before; --hostname "+system+" gives it the system's name")
	}
	return s.checkIsUnique()
}

func isHostName(name string) bool { return hostName.MatchString(name) && discovery.IsHostName(name) }

// checkIsUnique refuses if this host has the same id, address or name as another host of the
// cluster.
func (s *Setup) checkIsUnique() error {
	if s.state == nil {
		return nil
	}
	for _, h := range s.state.Hosts {
		sameAddress := hostOf(h.Address) == s.Address
		remove := "ostor cluster remove " + cli.Quote(s.Dir) + " " + cli.Quote(h.Name)
		switch {
		case h.ID == s.id && !sameAddress && !s.isMember():
			return refuse("this host has the identity of %s at %s. If it is a clone of that host, delete %s here. "+
				"If it is that host with a new address, first run this on another host: %s",
				h.Name, hostOf(h.Address), s.Settings.Local, remove)
		case h.ID == s.id:
			// This is the host's own entry.
		case h.Name == s.Name:
			return refuse("the cluster has a host %s at %s already. If this host replaces it, run %s. Otherwise "+
				"choose another --hostname", h.Name, hostOf(h.Address), remove)
		case sameAddress && !s.isMember() && !discovery.IsAddressGone(s.fs, h.ID):
			// Refuse an address that another host has only if this host is new, because two members
			// may swap their addresses.
			return refuse("the cluster has a host %s at %s already. If this host replaces it, run %s. If that host "+
				"has a new address, first run ostor cluster join there", h.Name, hostOf(h.Address), remove)
		}
	}
	return nil
}
