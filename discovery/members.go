package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// These constants describe the files that the directory of a host has beside its heartbeats
// (FORMAT.md, "Notes of a host"): their names, and the size limit of the file startErrorName.
const (
	metricsPrefix      = "metrics."
	startErrorName     = "start-error"
	maxStartErrorBytes = 4096
)

// Member is a host of the cluster, whether it runs or not.
type Member struct {
	ID         cluster.HostID
	Name       string    // the host's id if the host has no name
	Address    string    // without a port; "" if the agent has only a unix socket
	Configured bool      // the host is in the configuration of the cluster
	Last       Heartbeat // the newest readable heartbeat; Last.Seq is 0 if there is none
	Metrics    string    // the address at which the host's last agent served metrics; "" if none is known
	StartError string    // why the agent has not come back from ostor cluster restart
}

// Members returns the hosts of the configuration, and all other hosts that have heartbeats, sorted
// by name. It leaves out removed hosts. It also leaves out an unconfigured host if a later host has
// taken its name, as the next pod of a StatefulSet does.
func Members(fsys fsbackend.FS) ([]Member, error) {
	config, err := LoadConfiguration(fsys)
	if errors.Is(err, fault.NotFound) {
		config = &configuration.State{}
	} else if err != nil {
		return nil, err
	}
	ids, err := Hosts(fsys)
	if err != nil {
		return nil, err
	}
	for _, h := range config.Hosts {
		ids = append(ids, h.ID)
	}
	slices.Sort(ids)

	var all []Member
	for _, id := range slices.Compact(ids) {
		m, err := ReadMember(fsys, id)
		if err != nil {
			return nil, err
		}
		if h, found := config.Host(id); found {
			m.Configured = true
			m.Name = h.Name
			m.Address = cmp.Or(m.Address, hostOfAddress(h.Address))
		}
		hasHeartbeat := m.Last.Seq != 0
		wasRemoved := slices.Contains(config.Removed, id)
		if m.Configured || (hasHeartbeat && !wasRemoved) {
			all = append(all, m)
		}
	}
	isReplaced := func(m Member) bool { return slices.ContainsFunc(all, m.isReplacedBy) }
	members := slices.DeleteFunc(slices.Clone(all), isReplaced)
	slices.SortStableFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return members, nil
}

// isReplacedBy reports whether other has taken over the host name of m. Agents that run on the same
// machine share a host name too. So m counts as replaced only if its last heartbeat is more than
// heartbeatWait older than that of other, which cannot happen while both live.
func (m Member) isReplacedBy(other Member) bool {
	return !m.Configured && m.Last.Hostname != "" && m.Last.Hostname == other.Last.Hostname &&
		other.Last.Wall.Sub(m.Last.Wall) > heartbeatWait
}

// ReadMember returns what the directory of a host says about it.
func ReadMember(fsys fsbackend.FS, id cluster.HostID) (Member, error) {
	names, err := fsbackend.ListIfExists(fsys, heartbeatDir(id))
	if err != nil {
		return Member{}, fmt.Errorf("discovery: host %s: %w", id, err)
	}
	m := Member{ID: id}
	// Find the newest readable heartbeat. The names of heartbeat files are bare numbers.
	const noSuffix = ""
	beats, _ := numbers(names, noSuffix)
	slices.Sort(beats)
	for _, seq := range slices.Backward(beats) {
		// Skip an unreadable heartbeat, because older ones have the name and the address too.
		if beat, err := ReadHeartbeat(fsys, id, seq); err == nil {
			m.Last = beat
			break
		}
	}
	m.Name = cmp.Or(m.Last.Hostname, id.String())
	if len(m.Last.Addresses) > 0 && strings.HasPrefix(m.Last.Addresses[0], "tcp:") {
		m.Address = hostOfAddress(strings.TrimPrefix(m.Last.Addresses[0], "tcp:"))
	}

	// The address of the metrics is in the name of an empty file.
	for _, name := range names {
		if escaped, found := strings.CutPrefix(name, metricsPrefix); found {
			m.Metrics, _ = url.QueryUnescape(escaped) // an invalid escape gives ""
		}
	}
	if slices.Contains(names, startErrorName) {
		// The error is ignored, because the file may just have been removed. A new file may be
		// empty.
		text, _ := fsbackend.ReadFile(fsys, heartbeatDir(id)+"/"+startErrorName, maxStartErrorBytes)
		m.StartError = strings.TrimSpace(string(text))
	}
	return m, nil
}

// hostOfAddress returns the host of an address host:port, or "" if the address has another form.
func hostOfAddress(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// PublishMetricsAddress records the address at which the agent of a host serves metrics, as the
// name of an empty file. The address "" removes the record.
func PublishMetricsAddress(fsys fsbackend.FS, id cluster.HostID, address string) error {
	dir := heartbeatDir(id)
	names, err := fsbackend.ListIfExists(fsys, dir)
	if err != nil {
		return err
	}
	wanted := metricsPrefix + url.QueryEscape(address)
	if address != "" && !slices.Contains(names, wanted) {
		if err := createWithDir(fsys, dir, dir+"/"+wanted, nil); err != nil {
			return err
		}
	}
	for _, name := range names {
		if strings.HasPrefix(name, metricsPrefix) && name != wanted {
			if err := fsbackend.RemoveIfExists(fsys, dir+"/"+name); err != nil {
				return err
			}
		}
	}
	return nil
}

// PublishStartError records why the agent of a host could not start. An empty text removes the
// record.
func PublishStartError(fsys fsbackend.FS, id cluster.HostID, text string) error {
	name := heartbeatDir(id) + "/" + startErrorName
	if err := fsbackend.RemoveIfExists(fsys, name); err != nil || text == "" {
		return err
	}
	return createWithDir(fsys, heartbeatDir(id), name, []byte(escape.Shortened(text, maxStartErrorBytes/2)+"\n"))
}
