package configuration

import (
	"cmp"
	"encoding/json"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/internal/base/passwordcost"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Change is a change of the configuration. Exactly one of its pointers is set. FORMAT.md describes
// its encoding.
type Change struct {
	// Version is set to ChangeVersion. A new kind of change needs a new version.
	Version int `json:"version"`
	// Time is when the change was proposed, by the clock of the proposing replica.
	Time time.Time `json:"time"`
	// ID is random. A change with the same id as a recent change has no effect.
	ID string `json:"id"`

	Create        *Create         `json:"create,omitempty"`      // the first change of a cluster
	Restore       *Restore        `json:"restore,omitempty"`     // the first change of a rebuilt service
	AddReplica    *Replica        `json:"add_replica,omitempty"` // adds a replica, or changes its address
	RemoveReplica *cluster.HostID `json:"remove_replica,omitempty"`
	AddStorage    *Storage        `json:"add_storage,omitempty"`
	AddHost       *Host           `json:"add_host,omitempty"` // adds or updates a host; Host.Drained is ignored
	Drain         *Drain          `json:"drain,omitempty"`
	RemoveHost    *cluster.HostID `json:"remove_host,omitempty"` // also removes the host's gateways and bindings
	// AddVolume adds a volume, or updates it. An update cannot change the volume's storage.
	AddVolume *Volume `json:"add_volume,omitempty"`
	// Unlike AddVolume, ExtendVolume keeps what concurrent changes have added to the volume.
	ExtendVolume  *Extension         `json:"extend_volume,omitempty"`
	RemoveVolume  *cluster.ServiceID `json:"remove_volume,omitempty"`
	AddGateway    *Gateway           `json:"add_gateway,omitempty"` // Apply chooses the id of the gateway
	RemoveGateway *cluster.ServiceID `json:"remove_gateway,omitempty"`
	Bind          *Bind              `json:"bind,omitempty"`
}

// ChangeVersion is the newest version of changes that this program knows.
const ChangeVersion = 1

// Create describes a new cluster.
type Create struct {
	Secrets   Secrets   `json:"secrets"`
	Authority Authority `json:"authority"`
	Replica   Replica   `json:"replica"`
}

// Restore describes a cluster whose configuration service was lost. The rebuilt service has one
// replica.
type Restore struct {
	State   State   `json:"state"` // includes the secrets
	Replica Replica `json:"replica"`
}

// Extension adds services to a volume, or changes its attributes.
type Extension struct {
	Volume     cluster.ServiceID   `json:"volume"`
	Services   []cluster.ServiceID `json:"services,omitempty"`
	Attributes string              `json:"attributes,omitempty"` // "" keeps the current attributes
}

// Drain says whether a host should have no services, for maintenance.
type Drain struct {
	Host    cluster.HostID `json:"host"`
	Drained bool           `json:"drained"`
}

// Bind says that a host should run some services. If Host is 0, the services lose their bindings.
type Bind struct {
	Host     cluster.HostID      `json:"host"`
	Services []cluster.ServiceID `json:"services"`
}

// Encode returns the encoding of a change.
func (c *Change) Encode() ([]byte, error) { return json.Marshal(c) }

// DecodeChange decodes the output of Encode. It returns fault.NotSupported for the change of a
// newer program.
func DecodeChange(b []byte) (*Change, error) {
	c := &Change{}
	// A later version may use other types for its fields. That must be reported as an unknown
	// version, and not as damage.
	if err := json.Unmarshal(b, c); err != nil && c.Version <= ChangeVersion {
		return nil, fault.Wrap(fault.Corrupt, err, "configuration: malformed change")
	}
	if c.Version < 1 || c.Version > ChangeVersion {
		return nil, fault.UnknownVersion("configuration: the change", c.Version)
	}
	return c, nil
}

// Apply returns the state after a change, or an error that says why the change is not possible. The
// parameter "before" is nil for the first change of a cluster. Apply never modifies that state.
func Apply(before *State, c *Change) (*State, error) {
	first := c.Create != nil || c.Restore != nil
	switch {
	case before == nil && !first:
		return nil, fault.New(fault.Invalid, "the cluster has no configuration yet")
	case before == nil:
		before = &State{}
	case first:
		return nil, fault.New(fault.Exists, "the cluster has a configuration already")
	}
	// A client resends a change whose answer was lost. Such a change must not be applied twice.
	if before.Secrets != nil && c.ID != "" && slices.Contains(before.Secrets.Recent, c.ID) {
		return before, nil
	}
	after := *before
	if err := after.apply(c); err != nil {
		return nil, err
	}
	after.Epoch++
	after.remember(c.ID)
	after.Changed = c.Time.UTC().Truncate(time.Millisecond)
	if err := after.validate(); err != nil {
		return nil, err
	}
	return &after, nil
}

// remember adds the id of a change to Secrets.Recent, and drops the oldest ids beyond maxRecent.
func (s *State) remember(id string) {
	if s.Secrets == nil || id == "" {
		return
	}
	// Change copies, because the previous state shares the secrets. Keep the newest maxRecent-1
	// ids, to leave room for the new one.
	secrets := *s.Secrets
	secrets.Recent = append(slices.Clone(secrets.Recent[max(0, len(secrets.Recent)-maxRecent+1):]), id)
	s.Secrets = &secrets
}

// apply makes a change in s. s is a shallow copy of another state, so its slices must not be
// modified in place.
func (s *State) apply(c *Change) error {
	switch {
	case c.Create != nil:
		s.Secrets = &c.Create.Secrets
		s.Authority = c.Create.Authority
		s.Replicas = []Replica{c.Create.Replica}
	case c.Restore != nil:
		*s = c.Restore.State
		// The upper half of the epoch counts the rebuilds: see State.Rebuilds.
		s.Epoch = cluster.Epoch(s.Rebuilds()+1) << 32
		s.Replicas = []Replica{c.Restore.Replica}
	case c.AddReplica != nil:
		s.Replicas = put(s.Replicas, *c.AddReplica, func(r Replica) cluster.HostID { return r.Host })
	case c.RemoveReplica != nil:
		return s.removeReplica(*c.RemoveReplica)
	case c.AddStorage != nil:
		s.Storages = put(s.Storages, *c.AddStorage, func(t Storage) string { return t.URI })
	case c.AddHost != nil:
		s.addHost(*c.AddHost)
	case c.Drain != nil:
		h, found := s.Host(c.Drain.Host)
		if !found {
			return fault.New(fault.NotFound, "there is no host %s", c.Drain.Host)
		}
		h.Drained = c.Drain.Drained
		s.Hosts = put(s.Hosts, h, func(h Host) cluster.HostID { return h.ID })
	case c.RemoveHost != nil:
		return s.removeHost(*c.RemoveHost)
	case c.AddVolume != nil:
		return s.addVolume(*c.AddVolume)
	case c.ExtendVolume != nil:
		return s.extendVolume(c.ExtendVolume)
	case c.RemoveVolume != nil:
		return s.removeVolume(*c.RemoveVolume)
	case c.AddGateway != nil:
		return s.addGateway(*c.AddGateway)
	case c.RemoveGateway != nil:
		if _, found := s.Gateway(*c.RemoveGateway); !found {
			return fault.New(fault.NotFound, "there is no gateway %s", *c.RemoveGateway)
		}
		s.Gateways = without(s.Gateways, func(g Gateway) bool { return g.ID == *c.RemoveGateway })
	case c.Bind != nil:
		return s.bind(c.Bind)
	default:
		return fault.New(fault.Invalid, "an empty change")
	}
	return nil
}

// removeReplica removes the replica on a host, unless it is the only one.
func (s *State) removeReplica(id cluster.HostID) error {
	if _, found := s.Replica(id); !found {
		return fault.New(fault.NotFound, "host %s has no replica of the configuration", id)
	}
	if len(s.Replicas) == 1 {
		return fault.New(fault.Precondition, "host %s has the only replica of the configuration: "+
			"make another one first, with ostor ctl join", id)
	}
	s.Replicas = without(s.Replicas, func(r Replica) bool { return r.Host == id })
	return nil
}

// addHost adds a host, or updates it. A drained host stays drained. A host that was removed earlier
// is taken off s.Removed.
func (s *State) addHost(h Host) {
	before, _ := s.Host(h.ID)
	h.Drained = before.Drained
	s.Hosts = put(s.Hosts, h, func(h Host) cluster.HostID { return h.ID })
	s.Removed = without(s.Removed, func(id cluster.HostID) bool { return id == h.ID })
}

// addVolume adds or updates a volume. It refuses ids that another volume uses. Such a clash is
// possible if a storage was created before it belonged to this cluster.
func (s *State) addVolume(v Volume) error {
	for _, other := range s.Volumes {
		if other.ID == v.ID && other.Storage != v.Storage {
			return fault.New(fault.Exists, "%s has a volume %s already, so %s cannot have one in the same cluster",
				other.Storage, v.ID, v.Storage)
		}
		for _, id := range v.Services {
			if _, taken := slices.BinarySearch(other.Services, id); taken && other.ID != v.ID {
				return fault.New(
					fault.Exists,
					"service %s belongs to volume %s on %s, so it cannot belong to volume %s",
					id,
					other.ID,
					other.Storage,
					v.ID,
				)
			}
		}
	}
	s.Volumes = put(s.Volumes, v, func(v Volume) cluster.ServiceID { return v.ID })
	// Remove the bindings of services that no volume has any more.
	s.dropBindings()
	return nil
}

// extendVolume adds services to an existing volume, and replaces its attributes if x has any.
func (s *State) extendVolume(x *Extension) error {
	v, found := s.Volume(x.Volume)
	if !found {
		return fault.New(fault.NotFound, "there is no volume %s", x.Volume)
	}
	v.Services = slices.Concat(v.Services, x.Services)
	slices.Sort(v.Services)
	v.Services = slices.Compact(v.Services)
	v.Attributes = cmp.Or(x.Attributes, v.Attributes)
	return s.addVolume(v)
}

// removeHost removes a host with its gateways and bindings. It appends the host to s.Removed, which
// keeps only the last MaxRemoved hosts.
func (s *State) removeHost(id cluster.HostID) error {
	if _, found := s.Host(id); !found {
		return fault.New(fault.NotFound, "there is no host %s", id)
	}
	s.Hosts = without(s.Hosts, func(h Host) bool { return h.ID == id })
	// Keep the newest MaxRemoved-1 ids, to leave room for the new one. Copy the slice, because the
	// previous state shares it.
	s.Removed = append(slices.Clone(s.Removed[max(0, len(s.Removed)-MaxRemoved+1):]), id)
	s.Gateways = without(s.Gateways, func(g Gateway) bool { return g.Host == id })
	s.Bindings = without(s.Bindings, func(b Binding) bool { return b.Host == id })
	return nil
}

// removeVolume removes a volume and the bindings of its services. It refuses a volume that a
// gateway serves.
func (s *State) removeVolume(id cluster.ServiceID) error {
	if _, found := s.Volume(id); !found {
		return fault.New(fault.NotFound, "there is no volume %s", id)
	}
	for _, g := range s.Gateways {
		if g.Volume == id {
			return fault.New(fault.Precondition, "gateway %s serves volume %s: remove the gateway first", g.ID, id)
		}
	}
	s.Volumes = without(s.Volumes, func(v Volume) bool { return v.ID == id })
	s.dropBindings()
	return nil
}

// dropBindings removes the bindings of services that no volume has any more.
func (s *State) dropBindings() {
	s.Bindings = without(s.Bindings, func(b Binding) bool {
		_, found := s.VolumeOf(b.Service)
		return !found
	})
}

// addGateway adds a gateway, and gives it the next id. Ids ascend, so the list stays sorted.
func (s *State) addGateway(g Gateway) error {
	for _, other := range s.Gateways {
		if other.Host == g.Host && other.Address == g.Address {
			return fault.New(fault.Exists, "gateway %s listens on %s already: choose another port", other.ID, g.Address)
		}
	}
	g.ID = cluster.NewServiceID(cluster.TypeGateway, s.NextGateway)
	s.NextGateway++
	s.Gateways = append(slices.Clone(s.Gateways), g)
	return nil
}

// bind records that a host should run some services. If b.Host is 0, it removes the bindings of the
// services instead.
func (s *State) bind(b *Bind) error {
	if b.Host != 0 {
		if _, found := s.Host(b.Host); !found {
			return fault.New(fault.NotFound, "there is no host %s", b.Host)
		}
	}
	s.Bindings = slices.Clone(s.Bindings)
	for _, id := range b.Services {
		if _, found := s.VolumeOf(id); !found {
			return fault.New(fault.NotFound, "no volume has a service %s", id)
		}
		if b.Host == 0 {
			s.Bindings = slices.DeleteFunc(s.Bindings, func(old Binding) bool { return old.Service == id })
			continue
		}
		s.Bindings = put(s.Bindings, Binding{id, b.Host}, func(b Binding) cluster.ServiceID { return b.Service })
	}
	return nil
}

// validate returns fault.Invalid for an impossible state.
func (s *State) validate() error {
	for _, rule := range []func() error{s.checkSizes, s.checkReplicas, s.checkHosts, s.checkVolumes, s.checkGateways,
		s.checkBindings} {
		if err := rule(); err != nil {
			return err
		}
	}
	return nil
}

// checkSizes checks the limits of a configuration, and that it has an epoch and a certificate
// authority. If it has secrets, they must be complete.
func (s *State) checkSizes() error {
	switch {
	case s.Epoch == 0:
		return fault.New(fault.Invalid, "the configuration has no epoch")
	case len(s.Hosts) > MaxHosts:
		return fault.New(fault.TooLarge, "a cluster has at most %d hosts", MaxHosts)
	case len(s.Volumes) > maxVolumes || len(s.Storages) > maxVolumes:
		return fault.New(fault.TooLarge, "a cluster has at most %d volumes and storages", maxVolumes)
	case len(s.Gateways) > maxGateways:
		return fault.New(fault.TooLarge, "a cluster has at most %d gateways", maxGateways)
	case len(s.Removed) > MaxRemoved:
		return fault.New(fault.Invalid, "too many removed hosts")
	case s.Authority.Certificate == "" || len(s.Authority.SealedKey) == 0:
		return fault.New(fault.Invalid, "the configuration has no certificate authority")
	}
	if b, err := json.Marshal(s); err != nil || len(b) > maxBytes {
		return fault.New(fault.TooLarge, "the configuration would have %d bytes: want at most %d", len(b), maxBytes)
	}
	return s.Secrets.validate()
}

// validate returns fault.Invalid if secrets are incomplete, or if the hash of the password is too
// weak. nil is valid, because a published configuration has no secrets.
func (x *Secrets) validate() error {
	if x == nil {
		return nil
	}
	p := x.Password
	hasVerifier := len(p.Salt) > 0 && len(p.StoredKey) > 0 && len(p.ServerKey) > 0
	tooWeak := p.Iterations < passwordcost.Least
	// x.Recent has the ids of the last changes.
	if !hasVerifier || tooWeak || x.AuthorityKey == "" || len(x.Recent) > maxRecent {
		return fault.New(fault.Invalid, "the secrets of the configuration are incomplete")
	}
	return nil
}

// MinIterations is the lowest iteration count of the password hash that clients accept. A lower
// count would make guessing the password too cheap.
const MinIterations = passwordcost.DefaultLeast

// checkReplicas checks the order and the addresses of the replicas, and also the order and the URIs
// of the storages.
func (s *State) checkReplicas() error {
	if !ascending(s.Replicas, func(r Replica) cluster.HostID { return r.Host }) || len(s.Replicas) == 0 {
		return fault.New(fault.Invalid, "the configuration needs one replica or more, each on its own host")
	}
	for _, r := range s.Replicas {
		if err := checkAddress(r.Address); err != nil {
			return err
		}
	}
	if !ascending(s.Storages, func(t Storage) string { return t.URI }) {
		return fault.New(fault.Invalid, "the storages are not in order")
	}
	for _, t := range s.Storages {
		// A URI has the form scheme://name/path.
		if _, path, ok := strings.Cut(t.URI, "://"); !ok || !printable(t.URI) || !strings.Contains(path, "/") {
			return fault.New(fault.Invalid, "%.50q is no URI of a storage", t.URI)
		}
	}
	return nil
}

// checkHosts checks that the hosts are in order, and that each has a valid address, a unique name,
// a known storage and known roles.
func (s *State) checkHosts() error {
	if !ascending(s.Hosts, func(h Host) cluster.HostID { return h.ID }) {
		return fault.New(fault.Invalid, "the hosts are not in order")
	}
	names := map[string]cluster.HostID{}
	for _, h := range s.Hosts {
		if err := checkAddress(h.Address); err != nil {
			return err
		}
		if h.ID == 0 || !printable(h.Name) {
			return fault.New(
				fault.Invalid,
				"%.50q is no name of a host: want 1 to %d printable characters without spaces",
				h.Name,
				maxTextBytes,
			)
		}
		if other, taken := names[h.Name]; taken {
			return fault.New(fault.Exists, "host %s is named %s already: choose another name, or remove that host",
				other, h.Name)
		}
		names[h.Name] = h.ID
		if h.Storage != "" && !s.hasStorage(h.Storage) {
			return fault.New(fault.NotFound, "there is no storage %s", h.Storage)
		}
		if len(h.Roles) > maxRoles {
			return fault.New(fault.Invalid, "host %s has %d roles: want at most %d", h.Name, len(h.Roles), maxRoles)
		}
		for _, r := range h.Roles {
			if r != RoleObject {
				return fault.New(fault.Invalid, "there is no role %.50q: want %s", r, RoleObject)
			}
		}
	}
	return nil
}

func (s *State) hasStorage(uri string) bool {
	_, found := find(s.Storages, uri, func(t Storage) string { return t.URI })
	return found
}

// checkVolumes checks that the volumes are in order and well formed, and that their storages exist.
func (s *State) checkVolumes() error {
	if !ascending(s.Volumes, func(v Volume) cluster.ServiceID { return v.ID }) {
		return fault.New(fault.Invalid, "the volumes are not in order")
	}
	for _, v := range s.Volumes {
		if v.ID.Type() != cluster.TypeVolume || len(v.Attributes) > maxTextBytes ||
			!ascending(v.Services, func(id cluster.ServiceID) cluster.ServiceID { return id }) {
			return fault.New(fault.Invalid, "malformed volume %s", v.ID)
		}
		if !s.hasStorage(v.Storage) {
			return fault.New(fault.NotFound, "there is no storage %s", v.Storage)
		}
	}
	return nil
}

// checkGateways checks that the gateways are in order, and that each runs on a known host that
// mounts the storage of the gateway's volume.
func (s *State) checkGateways() error {
	if !ascending(s.Gateways, func(g Gateway) cluster.ServiceID { return g.ID }) {
		return fault.New(fault.Invalid, "the gateways are not in order")
	}
	for _, g := range s.Gateways {
		if err := checkAddress(g.Address); err != nil {
			return err
		}
		h, found := s.Host(g.Host)
		if !found {
			return fault.New(fault.NotFound, "there is no host %s: add it first, with ostor ctl add-host", g.Host)
		}
		v, found := s.Volume(g.Volume)
		if !found {
			return fault.New(fault.NotFound, "there is no volume %s", g.Volume)
		}
		if h.Storage != v.Storage {
			return fault.New(
				fault.Precondition,
				"host %s does not mount %s, which has volume %s",
				h.Name,
				v.Storage,
				v.ID,
			)
		}
	}
	return nil
}

// checkBindings checks that the bindings are in order, and that each names a host that can run the
// service: the host must mount the service's storage, and have the role for servers.
func (s *State) checkBindings() error {
	if !ascending(s.Bindings, func(b Binding) cluster.ServiceID { return b.Service }) {
		return fault.New(fault.Invalid, "the bindings are not in order")
	}
	for _, b := range s.Bindings {
		h, _ := s.Host(b.Host)
		v, _ := s.VolumeOf(b.Service)
		if h.Storage == "" || h.Storage != v.Storage {
			return fault.New(fault.Precondition, "service %s is on %s, which host %s (%s) does not mount", b.Service,
				v.Storage, b.Host, h.Name)
		}
		if !slices.Contains(h.Roles, RoleObject) {
			return fault.New(fault.Precondition, "host %s (%s) does not have the role %s", b.Host, h.Name, RoleObject)
		}
	}
	return nil
}

// ascending reports whether the keys of a list are ascending and unique.
func ascending[E any, K interface{ ~uint64 | ~string }](list []E, keyOf func(E) K) bool {
	for i := 1; i < len(list); i++ {
		if keyOf(list[i-1]) >= keyOf(list[i]) {
			return false
		}
	}
	return true
}

// checkAddress refuses addresses that other hosts could not use.
func checkAddress(a string) error {
	host, port, err := net.SplitHostPort(a)
	n, portErr := strconv.Atoi(port)
	validPort := portErr == nil && n >= 1 && n <= 65535
	if err != nil || !validPort || !printable(host) {
		return fault.New(fault.Invalid, "%.50q is no address: want HOST:PORT", a)
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		return fault.New(fault.Invalid, "%s means all addresses of a host: name the one that other hosts use", a)
	}
	return nil
}

// printable reports whether s has 1 to maxTextBytes printable ASCII characters without spaces.
func printable(s string) bool {
	return s != "" && len(s) <= maxTextBytes &&
		!strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}
