package configuration

import (
	"cmp"
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// State is the configuration of a cluster. A State is immutable: [Apply] returns a new one. All
// lists except Removed are sorted by their first field, which is unique.
type State struct {
	// Epoch counts from 1. A change adds 1, and a rebuild of the service adds more (see
	// State.Rebuilds).
	Epoch cluster.Epoch `json:"epoch"`
	// Changed is the time of the last change, in UTC and rounded to milliseconds. It is only for
	// display.
	Changed   time.Time `json:"changed"`
	Secrets   *Secrets  `json:"secrets,omitempty"` // nil except in the replicas of the service
	Authority Authority `json:"authority"`
	Replicas  []Replica `json:"replicas"`
	Storages  []Storage `json:"storages"`
	Hosts     []Host    `json:"hosts"`
	Volumes   []Volume  `json:"volumes"`
	Gateways  []Gateway `json:"gateways"`
	Bindings  []Binding `json:"bindings"`
	// NextGateway is the number of the next gateway. Numbers are not used again, because logs and
	// request ids contain them.
	NextGateway uint64 `json:"next_gateway"`
	// Removed has the hosts that were removed and not added again, the oldest first. At most
	// MaxRemoved are kept.
	Removed []cluster.HostID `json:"removed,omitempty"`
}

// Secrets are what only the replicas of the configuration service know.
type Secrets struct {
	Password     Password `json:"password"`
	AuthorityKey string   `json:"authority_key"` // the private key of Authority, in PEM
	// Recent has the ids of the last changes, so that a change is not applied twice when a client
	// resends it after a lost answer.
	Recent []string `json:"recent"`
}

// Password verifies the password of the cluster (SCRAM-SHA-256, RFC 7677). It does not reveal the
// password, and nobody can log in with it.
type Password struct {
	Salt       []byte `json:"salt"`
	Iterations int    `json:"iterations"`
	StoredKey  []byte `json:"stored_key"`
	ServerKey  []byte `json:"server_key"`
}

// String hides the secrets, so that they do not get into logs.
func (*Secrets) String() string { return "***" }

// Authority is the certificate authority of a cluster.
type Authority struct {
	Certificate string `json:"certificate"` // in PEM
	// SealedKey is the private key, encrypted with the password of the cluster (package authority).
	// It lets an operator rebuild the service from a published configuration.
	SealedKey []byte `json:"sealed_key"`
}

// Public returns the state without the secrets.
func (s *State) Public() *State {
	public := *s
	public.Secrets = nil
	return &public
}

// Rebuilds returns how often the configuration service was rebuilt after its replicas were lost.
// This number is the upper 32 bits of the epoch. So all epochs of a rebuilt service are higher than
// those of the lost replicas, which may return.
func (s *State) Rebuilds() uint32 { return uint32(s.Epoch >> 32) }

// Replica is a copy of the configuration service.
type Replica struct {
	Host    cluster.HostID `json:"host"`
	Address string         `json:"address"` // host:port
}

// Storage is an ostor directory on a shared file system.
type Storage struct {
	URI string `json:"uri"` // for example vstorage://cluster1/ostor
}

// Host is a machine of the cluster.
type Host struct {
	ID      cluster.HostID `json:"id"`
	Name    string         `json:"name"`
	Address string         `json:"address"`           // host:port of the host's agent
	Storage string         `json:"storage,omitempty"` // URI of the storage that the host mounts; "" = none
	Roles   []string       `json:"roles,omitempty"`   // the only role is RoleObject
	Drained bool           `json:"drained,omitempty"` // the host should run no services, for maintenance
}

// RoleObject is the role of hosts that run name servers and object servers.
const RoleObject = "OBJ"

// Runs reports whether the host should run name servers and object servers.
func (h *Host) Runs() bool { return !h.Drained && slices.Contains(h.Roles, RoleObject) }

// Volume is a volume as the administrator sees it. Its descriptor is on its storage.
type Volume struct {
	ID      cluster.ServiceID `json:"id"`
	Storage string            `json:"storage"` // the URI of the volume's storage
	// Attributes are the volume's attributes for the file system, as the operator typed them.
	Attributes string              `json:"attributes,omitempty"`
	Services   []cluster.ServiceID `json:"services"` // name servers and object servers, ascending
}

// Gateway is an S3 gateway.
type Gateway struct {
	ID      cluster.ServiceID `json:"id"`
	Host    cluster.HostID    `json:"host"`
	Address string            `json:"address"` // host:port on which the gateway listens
	Volume  cluster.ServiceID `json:"volume"`
}

// Binding says which host should run a service, for as long as that host is able to.
type Binding struct {
	Service cluster.ServiceID `json:"service"`
	Host    cluster.HostID    `json:"host"`
}

// Limits of a configuration.
const (
	maxBytes     = 1 << 20 // the size of an encoded configuration; less than control.MaxBytes
	maxRoles     = 8
	maxRecent    = 64
	MaxHosts     = 1024
	MaxRemoved   = 1024
	maxVolumes   = 256
	maxGateways  = 8192
	maxTextBytes = 255
)

// Host returns the host whose id is id, and whether there is one.
func (s *State) Host(id cluster.HostID) (Host, bool) {
	return find(s.Hosts, id, func(h Host) cluster.HostID { return h.ID })
}

// Replica returns the replica on the host id, and whether there is one.
func (s *State) Replica(id cluster.HostID) (Replica, bool) {
	return find(s.Replicas, id, func(r Replica) cluster.HostID { return r.Host })
}

// Wants reports whether a host should run name servers and object servers. That is also true for a
// host that the configuration has never known. Such a host belongs to a cluster that is older than
// its configuration service, and nobody has added it yet.
func (s *State) Wants(id cluster.HostID) bool {
	if h, found := s.Host(id); found {
		return h.Runs()
	}
	return !slices.Contains(s.Removed, id)
}

// Volume returns the volume whose id is id, and whether there is one.
func (s *State) Volume(id cluster.ServiceID) (Volume, bool) {
	return find(s.Volumes, id, func(v Volume) cluster.ServiceID { return v.ID })
}

// Gateway returns the gateway whose id is id, and whether there is one.
func (s *State) Gateway(id cluster.ServiceID) (Gateway, bool) {
	return find(s.Gateways, id, func(g Gateway) cluster.ServiceID { return g.ID })
}

// VolumeOf returns the volume that a name server or object server belongs to.
func (s *State) VolumeOf(service cluster.ServiceID) (Volume, bool) {
	for _, v := range s.Volumes {
		if _, found := slices.BinarySearch(v.Services, service); found {
			return v, true
		}
	}
	return Volume{}, false
}

// BoundTo returns the host that a binding names for a service, or 0 if the service has no binding.
func (s *State) BoundTo(service cluster.ServiceID) cluster.HostID {
	b, _ := find(s.Bindings, service, func(b Binding) cluster.ServiceID { return b.Service })
	return b.Host
}

// find searches a list that is sorted by keyOf, and returns the entry whose key is key.
func find[E any, K cmp.Ordered](list []E, key K, keyOf func(E) K) (e E, found bool) {
	at, found := slices.BinarySearchFunc(list, key, func(e E, k K) int { return cmp.Compare(keyOf(e), k) })
	if !found {
		return e, false
	}
	return list[at], true
}

// put returns a copy of a sorted list in which e replaces the entry with the same key, or is
// inserted.
func put[E any, K cmp.Ordered](list []E, e E, keyOf func(E) K) []E {
	list = slices.Clone(list)
	at, found := slices.BinarySearchFunc(list, keyOf(e), func(e E, k K) int { return cmp.Compare(keyOf(e), k) })
	if found {
		list[at] = e
		return list
	}
	return slices.Insert(list, at, e)
}

// without returns a copy of the list without the entries for which remove returns true.
func without[E any](list []E, remove func(E) bool) []E {
	return slices.DeleteFunc(slices.Clone(list), remove)
}

var kind = control.Kind{Name: "configuration", Version: 1}

// Append encodes s as a control file (internal/control/FORMAT.md, "configuration"), and appends the
// bytes to b.
func (s *State) Append(b []byte) []byte { return control.Append(b, kind, s) }

// Decode decodes the output of Append. It returns the errors of [control.Decode], and fault.Corrupt
// for impossible values.
func Decode(b []byte) (*State, error) {
	s := &State{}
	if err := control.Decode(b, kind, s); err != nil {
		return nil, err
	}
	if err := s.validate(); err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "")
	}
	return s, nil
}
