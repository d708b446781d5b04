package hosts

import (
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"ostor/daemon"
	"ostor/internal/cli"
)

// Network is an IP address of this host, with its interface and its subnet.
type Network struct {
	Interface string
	Prefix    netip.Prefix
}

func (n Network) String() string { return n.Prefix.Addr().String() + " on " + n.Interface }

// chooseAddress sets the address at which other hosts reach this one.
func (s *Setup) chooseAddress() error {
	all, err := networks()
	if err != nil {
		return err
	}

	// The variable "kept" is the address that the cluster already knows for this host: from the
	// host's membership, or else from its replica of the configuration. If the host has the files
	// of a membership but is no member, its replica counts only if it belongs to this cluster.
	kept := ""
	if s.isMember() {
		kept = hostOf(s.member.Address)
	} else if s.member.Address == "" || s.keepsReplica() {
		kept = hostOf(s.replica.Address)
	}
	// A member that has lost its address needs a new one.
	former := ""
	if s.isMember() && daemon.IsForeignAddress(s.member.Address) {
		former = kept
		kept = ""
	}
	// Keep the known address, unless --address names another one.
	wantsOther := s.Address != "" && s.Address != kept
	if kept != "" && !wantsOther {
		s.Address = kept
		s.choose("address", kept, "as before")
		return nil
	}

	// Pick a network. The last argument of choose tells the operator how to change the choice.
	n, err := s.pickNetwork(all)
	if err != nil {
		return err
	}
	s.Address = n.Prefix.Addr().String()
	switch {
	case former != "":
		s.choose("address", n.String(), former+" is gone; --address")
	case kept != "" && s.Address != kept && !s.isMember():
		return refuse("this host has a replica at %s: join with that address first, and change it afterwards", kept)
	default:
		s.choose("address", n.String(), "--address")
	}
	return nil
}

// pickNetwork returns the network that the operator has named, or the only one that makes sense.
func (s *Setup) pickNetwork(all []Network) (Network, error) {
	if ip, err := netip.ParseAddr(strings.Trim(s.Address, "[]")); err == nil {
		if at := slices.IndexFunc(all, func(n Network) bool { return n.Prefix.Addr() == ip }); at >= 0 {
			return all[at], nil
		}
	}
	// s.Address is empty, or it is no IP address of this host and may name an interface.
	list := likely(all, s.replicaAddresses())
	if s.Address != "" {
		list = likely(keep(all, func(n Network) bool { return n.Interface == s.Address }), s.replicaAddresses())
	}
	switch {
	case len(list) == 0 && s.Address != "":
		return Network{}, cli.Usage(refuse("--address %q is no IP address or interface of this host, which has %s",
			s.Address, listOf(all)))
	case len(list) == 0:
		return Network{}, refuse("this host has no network that others could reach: connect it, or name an --address")
	case len(list) == 1:
		return list[0], nil
	// There are several networks. The field Ask is nil if the operator cannot be asked to choose.
	case s.Ask == nil:
		return Network{}, cli.Usage(refuse("this host has several networks: %s. Name its address in the internal "+
			"network with --address", listOf(list)))
	}
	return s.Ask(list)
}

// networks returns the addresses of all interfaces that are up.
func networks() (all []Network, err error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, i := range interfaces {
		addresses, err := i.Addrs()
		if err != nil {
			return nil, err
		}
		for _, a := range addresses {
			p, err := netip.ParsePrefix(a.String())
			if err == nil && i.Flags&net.FlagUp != 0 && !p.Addr().IsLinkLocalUnicast() {
				all = append(all, Network{i.Name, p})
			}
		}
	}
	return all, nil
}

// forGuests matches the bridges that only connect the containers or virtual machines of one host.
var forGuests = regexp.MustCompile(`^(docker|podman|cni|virbr|lxcbr|lxdbr|br-[0-9a-f]{12})`)

// likely returns the networks over which this host probably reaches its peers. Each peer is given
// as host:port.
func likely(all []Network, peers []string) (list []Network) {
	// Collect the networks that other hosts could reach.
	for _, n := range all {
		// Skip an interface's second address in the same network. It is often a floating address,
		// which moves between hosts.
		isSecond := slices.ContainsFunc(list, func(first Network) bool {
			return first.Interface == n.Interface && first.Prefix.Contains(n.Prefix.Addr())
		})
		// Also skip the bridges that only connect the containers or virtual machines of this host.
		if n.Prefix.Addr().IsGlobalUnicast() && !isSecond && !forGuests.MatchString(n.Interface) {
			list = append(list, n)
		}
	}

	// Prefer the networks that contain a peer.
	shared := keep(list, func(n Network) bool {
		return slices.ContainsFunc(peers, func(peer string) bool {
			at, err := netip.ParseAddrPort(peer)
			return err == nil && n.Prefix.Contains(at.Addr())
		})
	})
	if len(shared) > 0 {
		return shared
	}
	// An interface with IPv4 and IPv6 counts as one network, with its IPv4 address.
	return keep(list, func(n Network) bool {
		return n.Prefix.Addr().Is4() || !slices.ContainsFunc(list, func(other Network) bool {
			return other.Interface == n.Interface && other.Prefix.Addr().Is4()
		})
	})
}

// keep returns the entries of a list that meet a condition.
func keep[E any](list []E, wanted func(E) bool) []E {
	return slices.DeleteFunc(slices.Clone(list), func(e E) bool { return !wanted(e) })
}

func listOf(networks []Network) string {
	var texts []string
	for _, n := range networks {
		texts = append(texts, n.String())
	}
	return strings.Join(texts, ", ")
}

// hostOf returns the host of host:port, with or without "tcp:" before it.
func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(address, "tcp:"))
	return host
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// isWildcard reports whether host:port stands for all addresses of this host.
func isWildcard(address string) bool {
	return hostOf(address) == "" || net.ParseIP(hostOf(address)).IsUnspecified()
}
