package health

import (
	"cmp"
	"slices"
	"time"

	"ostor/internal/cluster"
)

// Facts are all that the checks know about a store. They hold observations only, and Judge decides
// which of them are problems.
type Facts struct {
	Now time.Time
	Env Environment

	Hosts    []*Host
	Names    map[cluster.HostID]string // the names of hosts, even of some that are not in Hosts
	Services []*Service                // the servers of all volumes, and then the gateways
	Replicas []Replica                 // the replicas of the configuration; empty if nobody has asked them
	// Configured is the time of the last change of the configuration. It is zero if the cluster has
	// no configuration.
	Configured time.Time
	// Maintenance says when the announced maintenance of each host ends.
	Maintenance map[cluster.HostID]time.Time

	Space      Space
	Move       Move
	Restores   []UnfinishedRestore
	Losses     []Losses
	Alarms     []Alarm
	StartFiles []DamagedFile // damaged files of which ostor has saved a good copy
	Backups    Backups
	Settings   Settings

	Newer              []error // errors about files that a newer version of ostor has written
	ConfigurationError error   // why the configuration on the mount can't be read
	Unreadable         []error // errors about other records on the mount that can't be read

	found found
}

// Host is a machine that runs ostor, or that should run it according to the configuration.
type Host struct {
	ID            cluster.HostID
	Agent         AgentState
	LastHeartbeat time.Time // by the host's own clock; zero if it has sent no heartbeat
	Hostname      string    // from the last heartbeat; advice uses Facts.Name instead
	Addresses     []string  // from the last heartbeat, such as tcp:10.0.0.1:2530

	// ConfiguredAddress is the host:port of the host in the configuration, or "" if the host is not
	// in the configuration.
	ConfiguredAddress string
	AddressGone       bool // the agent has found that the host lacks ConfiguredAddress
	Spare             bool // the configuration wants no servers on this host

	Fenced       bool             // other hosts have fenced the host since its last heartbeat
	Trouble      string           // why the host can't start services
	CutOff       bool             // the host has lost the network, and hands its services over
	Apart        bool             // most other hosts can't use the services of this host
	Unreachable  []cluster.HostID // hosts that have answered this host before, and don't now
	NeverReached []cluster.HostID // hosts that have not answered this host since its agent began
	Skew         time.Duration    // how far the host's clock is from ours; set only if that is a lot

	NoAnswer  error     // why the host has not answered the survey
	Processes []Process // the processes that have answered
}

// AgentState says whether the agent of a host runs.
type AgentState int

// The states of an agent.
const (
	NoAgent  AgentState = iota // the host runs services without an agent, as ostor serve does
	Running                    // the agent sends heartbeats
	Stopping                   // the agent was asked to stop, and hands its servers over
	Stopped                    // the agent has ended cleanly, or has never run
	Silent                     // the agent's heartbeats have ended without notice
)

// Service is a name server, an object server or a gateway.
type Service struct {
	ID        cluster.ServiceID
	Condition Condition
	Host      cluster.HostID // where the service runs or ran last; 0 = not known
	Evidence  string         // for FilesLost: what shows that the files are lost

	// Crashed says that an agent has had to restart the service, or has given it up.
	Crashed bool
	// Refused says that a gateway has refused its settings.
	Refused bool
	// Released is when the last owner began to stop the service on purpose. It is zero if the
	// service was not stopped on purpose. It is also zero if the service serves, and no request
	// waits for it.
	Released time.Time
}

// Condition says whether a service serves, and if not, why.
type Condition int

// The conditions of a service.
const (
	Serving   Condition = iota
	Mute                // the mount says that the service serves, but it has not answered
	Absent              // the service serves on no working host
	New                 // the service has never served, so it has nothing that clients could miss
	FilesLost           // the directory of the service is missing, or is an older copy
	TooNew              // a newer version of ostor owns the service; Facts.Newer has the error
)

// Replica is a replica of the configuration.
type Replica struct {
	Host     cluster.HostID
	Address  string
	NoAnswer error
}

// Name returns the name of a host, or its id if that is all that is known.
func (f *Facts) Name(id cluster.HostID) string { return cmp.Or(f.Names[id], id.String()) }

// Host returns the host whose id is given, or nil if the facts have no such host.
func (f *Facts) Host(id cluster.HostID) *Host {
	at := slices.IndexFunc(f.Hosts, func(h *Host) bool { return h.ID == id })
	if at < 0 {
		return nil
	}
	return f.Hosts[at]
}

// hasAgents reports whether the agent of any host runs, or has ended without notice.
func (f *Facts) hasAgents() bool {
	return slices.ContainsFunc(f.Hosts, func(h *Host) bool { return h.Agent != NoAgent && h.Agent != Stopped })
}

// isCounted reports whether the host should have a running agent, and so counts among the hosts of
// the status.
func (h *Host) isCounted() bool {
	if h.Agent == Stopped {
		return !h.Spare
	}
	return h.Agent != NoAgent
}

func (s *Service) isGateway() bool { return s.ID.Type() == cluster.TypeGateway }

func (f *Facts) gateways() []*Service { return where(f.Services, (*Service).isGateway) }

// servers returns the name servers and object servers.
func (f *Facts) servers() []*Service {
	return where(f.Services, func(s *Service) bool { return !s.isGateway() })
}
