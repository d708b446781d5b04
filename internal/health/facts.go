package health

import (
	"cmp"
	"slices"
	"time"

	"ostor/internal/cluster"
)

// Facts are all that the checks know about a store. They describe, and do not judge.
type Facts struct {
	Now time.Time
	Env Environment

	Hosts    []*Host
	Names    map[cluster.HostID]string // also of hosts that are not among Hosts
	Services []*Service                // the servers of all volumes, and then the gateways
	Replicas []Replica                 // of the configuration; none if they were not asked
	// Configured is the time of the last change of the configuration. It is zero without one.
	Configured time.Time
	// Maintenance has the end of the announced maintenance of some hosts.
	Maintenance map[cluster.HostID]time.Time

	Space      Space
	Move       Move
	Restores   []UnfinishedRestore
	Losses     []Losses
	Alarms     []Alarm
	StartFiles []DamagedFile // of which ostor has saved the right content
	Backups    Backups
	Settings   Settings

	Newer              []error // about files that a newer version of ostor has written
	ConfigurationError error   // why the configuration on the mount can't be read
	Unreadable         []error // about other records on the mount

	found found
}

// Host is a machine that runs ostor, or that the configuration expects to.
type Host struct {
	ID            cluster.HostID
	Agent         AgentState
	LastHeartbeat time.Time // by its own clock; zero = there is none
	Hostname      string    // in that heartbeat; Facts.Name has the name that commands know
	Addresses     []string  // in that heartbeat, such as tcp:10.0.0.1:2530

	// ConfiguredAddress is host:port in the configuration, or "" if that does not have the host.
	ConfiguredAddress string
	AddressGone       bool // its agent has found that the host lacks that address
	Spare             bool // the configuration wants no servers there

	Fenced       bool             // other hosts have fenced it since its last heartbeat
	Trouble      string           // why it can't start services
	CutOff       bool             // it has lost the network, and hands its services over
	Apart        bool             // most other hosts can't use its services
	Unreachable  []cluster.HostID // they have answered it before, and don't now
	NeverReached []cluster.HostID // they have not answered since its agent began
	Skew         time.Duration    // between its clock and ours; only known if it is large

	NoAnswer  error     // why the question to the host has failed
	Processes []Process // that have answered
}

// AgentState is how the agent of a host is.
type AgentState int

// The states of an agent.
const (
	NoAgent  AgentState = iota // the host runs services without one, as ostor serve does
	Running                    // it sends heartbeats
	Stopping                   // it was asked to stop, and hands its servers over
	Stopped                    // it has ended cleanly, or has never run
	Silent                     // its heartbeats have ended without notice
)

// Service is a name server, an object server or a gateway.
type Service struct {
	ID        cluster.ServiceID
	Condition Condition
	Host      cluster.HostID // where it runs or ran last; 0 = not known
	Evidence  string         // for FilesLost: what shows it

	// Crashed says that an agent has had to start it again, or has given it up.
	Crashed bool
	// Refused says that a gateway has refused its settings.
	Refused bool
	// Released is when its last owner began to stop it on purpose. It is zero if none did, and for
	// a service that serves without keeping a request waiting.
	Released time.Time
}

// Condition is how a service is.
type Condition int

// The conditions of a service.
const (
	Serving   Condition = iota
	Mute                // the mount says that it serves, but it has not answered
	Absent              // no working host has it in service
	New                 // it has never served, so it has nothing that clients could miss
	FilesLost           // its directory is missing, or is an older copy
	TooNew              // a newer version of ostor owns it; Facts.Newer has the error
)

// Replica is a replica of the configuration.
type Replica struct {
	Host     cluster.HostID
	Address  string
	NoAnswer error
}

// Name returns the name of a host, or its id if that is all that is known.
func (f *Facts) Name(id cluster.HostID) string { return cmp.Or(f.Names[id], id.String()) }

// Host returns the host with an id, or nil.
func (f *Facts) Host(id cluster.HostID) *Host {
	at := slices.IndexFunc(f.Hosts, func(h *Host) bool { return h.ID == id })
	if at < 0 {
		return nil
	}
	return f.Hosts[at]
}

// hasAgents reports whether an agent runs, or has ended without notice.
func (f *Facts) hasAgents() bool {
	return slices.ContainsFunc(f.Hosts, func(h *Host) bool { return h.Agent != NoAgent && h.Agent != Stopped })
}

// isCounted reports whether the host should have an agent.
func (h *Host) isCounted() bool {
	if h.Agent == Stopped {
		return !h.Spare
	}
	return h.Agent != NoAgent
}

func (s *Service) isGateway() bool { return s.ID.Type() == cluster.TypeGateway }

func (f *Facts) gateways() []*Service { return where(f.Services, (*Service).isGateway) }

func (f *Facts) servers() []*Service {
	return where(f.Services, func(s *Service) bool { return !s.isGateway() })
}
