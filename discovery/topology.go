package discovery

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/rpc/wire"

	"golang.org/x/sync/singleflight"
)

// Options configures [New]. FS and Volume are required.
type Options struct {
	FS     fsbackend.FS
	Volume cluster.ServiceID

	// DialName and DialObject connect to the server at the addresses of an owner file. They should
	// fail when the server there belongs to another service or generation. A server that implements
	// io.Closer is closed when another one replaces it, or when it was not used for five minutes. A
	// server that implements Pinger is pinged at each poll for a minute after a call. If the two
	// functions are nil, remote servers cannot be reached.
	DialName   func(ctx context.Context, o Owner, id cluster.ServiceID) (wire.Caller, error)
	DialObject func(ctx context.Context, o Owner, id cluster.ServiceID) (cluster.ObjectServer, error)

	// LocalNames and LocalObjects are the servers in this process. They are used without a search
	// for their owners. SetLocalName and SetLocalObject add more of them later.
	LocalNames   map[cluster.ServiceID]cluster.NameServer
	LocalObjects map[cluster.ServiceID]cluster.ObjectServer

	// Neighbours returns the object servers that seem to run in other processes of Host, which is
	// the host of this process. Each poll calls it. When it is nil, PlaceNear finds no server.
	Neighbours func() []cluster.ServiceID
	Host       cluster.HostID

	PollEvery time.Duration // time between two polls of the list of changes; default 1 s
	// Relaxed makes the time between two polls five times longer while all servers answer. Name
	// servers and object servers set it, because there are many of them, and they can afford to
	// find a new owner later.
	Relaxed bool
	// RetryFor is how long a call waits for a service that just became unavailable. The caller's
	// deadline still holds. Default 3 s.
	RetryFor time.Duration
	SkipFor  time.Duration // how long a failed object server gets no new objects; default 5 s
	Logger   *slog.Logger  // default: none
}

// Pinger is a server that can be pinged.
type Pinger interface {
	Ping(ctx context.Context) error
}

// EnsureDefaults sets the defaults of options that are zero.
func (o *Options) EnsureDefaults() {
	if o.PollEvery == 0 {
		o.PollEvery = time.Second
	}
	if o.RetryFor == 0 {
		o.RetryFor = 3 * time.Second
	}
	if o.SkipFor == 0 {
		o.SkipFor = 5 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Topology resolves keys to the servers of one volume. It follows changes of the volume, of the
// owners of services and of the settings. It is safe for concurrent use.
type Topology struct {
	opts   Options
	log    *slog.Logger
	ctx    context.Context // cancelled by Close; for background goroutines, not for calls
	cancel context.CancelFunc
	work   sync.WaitGroup // waits for the poller and the goroutines of remote servers
	began  time.Time
	// The field "polls" is the time of the last poll. It counts periods of PollEvery since the
	// Topology was created, and begins at 1.
	polls         atomic.Int64
	lastRead      atomic.Int64 // when the mount was last read, as a value of Topology.age
	view          atomic.Pointer[view]
	settings      atomic.Pointer[Settings]
	removed       atomic.Bool // the volume was removed
	recordingLoss atomic.Bool // RecordLoss is writing a loss record
	connectivity  connectivityState
	stalled       atomic.Int64 // the Topology.age at which a stall or a pause was last noticed

	mu           sync.Mutex
	closed       bool
	changed      chan struct{} // closed and replaced whenever view is replaced
	localNames   map[cluster.ServiceID]cluster.NameServer
	localObjects map[cluster.ServiceID]cluster.ObjectServer
	// These maps have all remote servers that were ever used. Entries stay until Close, because
	// links may lead to servers that have left the volume.
	names     map[cluster.ServiceID]*remoteName
	objects   map[cluster.ServiceID]*remoteObject
	primaries map[cluster.ServiceID]*primary
	// followed has the remote servers that are in use. Polls check only these servers.
	followed map[cluster.ServiceID]followed
	// neighbours is the last result of Options.Neighbours, sorted.
	neighbours []cluster.ServiceID

	slots [Slots]slotKeys
	// The group "refresh" lets concurrent callers share one read of the descriptor, or one question
	// to a name server, after slots have moved.
	refresh singleflight.Group
}

// followed is what the poller needs of a *remote, whatever its type parameter is.
type followed interface {
	changed(g cluster.Generation)
	poll(last int64, pings *int) (inUse, moving bool)
	unused(last int64) bool
}

var _ cluster.Topology = (*Topology)(nil)

// view is a descriptor of the volume with its servers. It never changes.
type view struct {
	volume Volume
	names  []cluster.NameServer // the name servers, in the order of volume.Names
	// The field "records" has the same servers as the field "names". But their calls about the
	// records of buckets and users go to the primary, which may be the server's partner.
	records []cluster.NameServer
	// withRecords has the elements of the field records whose servers keep records of buckets and
	// users.
	withRecords []cluster.NameServer
	objects     map[cluster.ServiceID]cluster.ObjectServer
	candidates  map[uint8][]candidate     // object servers by storage class
	neighbours  map[uint8][]*remoteObject // the candidates that seem to run on this host
}

// candidate is an object server on which new objects can be placed.
type candidate struct {
	id     cluster.ServiceID
	remote *remoteObject // nil = a server in this process, which counts as healthy
}

func (c *candidate) healthy() bool { return c.remote == nil || c.remote.healthy() }

// New loads the volume and the settings, and starts to poll. It returns the errors of LoadVolume
// and LoadSettings. The services need not run yet.
func New(opts Options) (*Topology, error) {
	opts.EnsureDefaults()
	v, err := LoadVolume(opts.FS, opts.Volume)
	if err != nil {
		return nil, err
	}
	settings, err := LoadSettings(opts.FS)
	if err != nil {
		return nil, err
	}
	t := &Topology{
		opts:         opts,
		log:          opts.Logger.With("component", "discovery", logkey.Volume, opts.Volume.String()),
		began:        time.Now(),
		changed:      make(chan struct{}),
		localNames:   map[cluster.ServiceID]cluster.NameServer{},
		localObjects: map[cluster.ServiceID]cluster.ObjectServer{},
		names:        map[cluster.ServiceID]*remoteName{},
		objects:      map[cluster.ServiceID]*remoteObject{},
		primaries:    map[cluster.ServiceID]*primary{},
		followed:     map[cluster.ServiceID]followed{},
	}
	for i := range t.slots {
		t.slots[i] = slotKeys{t: t, slot: i}
	}
	// Time in polls is counted from 1.
	t.polls.Store(1)
	t.lastRead.Store(t.age())
	for id, s := range opts.LocalNames {
		t.localNames[id] = s
	}
	for id, s := range opts.LocalObjects {
		t.localObjects[id] = s
	}
	t.settings.Store(&settings)
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.mu.Lock()
	t.replaceLocked(v)
	t.mu.Unlock()
	t.pollNeighbours()
	t.work.Go(t.pollUntilClose)
	return t, nil
}

// closeTimeout is how long Close waits for goroutines that may hang in the mount.
const closeTimeout = 3 * time.Second

// Close ends polling and closes the connections. Running calls may fail with fault.Unavailable. If
// the mount hangs, Close gives up after closeTimeout, so that the process can end.
func (t *Topology) Close() error {
	// Prevent new searches and pings first, and wait for the running ones. Close the connections
	// only after that.
	t.mu.Lock()
	t.closed = true
	for _, r := range t.names {
		r.stop()
	}
	for _, r := range t.objects {
		r.stop()
	}
	t.mu.Unlock()
	t.cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		t.work.Wait()
	}()
	select {
	case <-ended:
	case <-time.After(closeTimeout):
		return fault.New(fault.Unavailable, "discovery: the search for services does not end: does the mount hang?")
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.names {
		r.close()
	}
	for _, r := range t.objects {
		r.close()
	}
	return nil
}

// Volume returns the descriptor of the volume that t uses at present. It must not be modified.
func (t *Topology) Volume() Volume { return t.view.Load().volume }

// Settings returns the settings in use. They are at most one poll old while the mount can be read.
func (t *Topology) Settings() Settings { return *t.settings.Load() }

// MountSilence returns the time since the last successful read of the mount. Services that have
// moved since then can't be found.
func (t *Topology) MountSilence() time.Duration { return time.Duration(t.age() - t.lastRead.Load()) }

// SetLocalName makes s, a server in this process, the name server of id. With nil, id is a remote
// server again.
func (t *Topology) SetLocalName(id cluster.ServiceID, s cluster.NameServer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s == nil {
		delete(t.localNames, id)
	} else {
		t.localNames[id] = s
	}
	t.replaceLocked(t.view.Load().volume)
}

// HasLocalNames reports whether a name server runs in this process.
func (t *Topology) HasLocalNames() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.localNames) > 0
}

// SetLocalObject makes s, a server in this process, the object server of id. With nil, id is a
// remote server again.
func (t *Topology) SetLocalObject(id cluster.ServiceID, s cluster.ObjectServer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s == nil {
		delete(t.localObjects, id)
	} else {
		t.localObjects[id] = s
	}
	t.replaceLocked(t.view.Load().volume)
}

// replaceLocked builds the view of a descriptor, and makes it the current view. It reports whether
// the view has new object servers in other processes.
func (t *Topology) replaceLocked(v Volume) (added bool) {
	next := &view{volume: v, objects: map[cluster.ServiceID]cluster.ObjectServer{},
		candidates: map[uint8][]candidate{}}

	// Collect the name servers. Those in other processes keep their connections from view to view.
	for _, id := range v.Names {
		if s, ok := t.localNames[id]; ok {
			next.names = append(next.names, s)
			continue
		}
		if t.names[id] == nil {
			t.names[id] = newRemoteName(t, id)
		}
		next.names = append(next.names, wire.NewNameServer(t.names[id]))
	}
	// next.records has the same servers, but calls about the records of buckets and users go to the
	// primary of the two partners. next.withRecords has only the servers that keep such records.
	next.records = t.withPartnersLocked(v, next.names)
	for _, id := range v.recordServers() {
		at, _ := slices.BinarySearch(v.Names, id)
		next.withRecords = append(next.withRecords, next.records[at])
	}

	// Collect the object servers. The polls watch one that was just added, until it serves.
	before := t.view.Load()
	for _, id := range v.Objects() {
		if s, ok := t.localObjects[id]; ok {
			next.objects[id] = s
			continue
		}
		isNew := before != nil && before.objects[id] == nil
		r := t.remoteObjectLocked(id)
		next.objects[id] = r
		if isNew {
			r.isNew.Store(true)
			t.followed[id] = r
			added = true
		}
	}

	// All object servers that are not leaving can take new objects.
	for _, class := range v.Classes {
		for _, id := range class.Servers {
			if v.IsLeaving(id) {
				continue
			}
			c := candidate{id: id}
			if _, ok := t.localObjects[id]; !ok {
				c.remote = t.objects[id]
			}
			next.candidates[class.Class] = append(next.candidates[class.Class], c)
		}
	}
	// The neighbours are the candidates that seem to run on this host.
	next.neighbours = t.neighboursAmongLocked(next.candidates)

	// Publish the view, and wake those who wait for a change.
	t.view.Store(next)
	close(t.changed)
	t.changed = make(chan struct{})
	return added
}

// While the descriptor lacks a service, UntilRemoved checks every leftPause whether the service was
// removed.
const leftPause = 2 * time.Second

// UntilRemoved returns a child of ctx that is cancelled when the server id, or its whole volume, is
// removed.
func (t *Topology) UntilRemoved(ctx context.Context, id cluster.ServiceID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	t.work.Go(func() {
		for {
			// t.changed is closed when the topology gets a new descriptor.
			t.mu.Lock()
			changed := t.changed
			t.mu.Unlock()
			v := t.Volume()
			_, isName := slices.BinarySearch(v.Names, id)
			unlisted := !isName && !slices.Contains(v.Objects(), id)
			// A descriptor without the server does not prove its removal. The file that proves it
			// can appear later, so look for it again and again.
			var again <-chan time.Time
			if unlisted {
				again = time.After(leftPause)
			}
			// t.removed says that the whole volume was removed.
			if t.removed.Load() || (unlisted && t.wasRemoved(id)) {
				t.log.Info("the service was removed from its volume", logkey.Service, id.String())
				cancel()
				return
			}
			select {
			case <-again:
			case <-changed:
			case <-ctx.Done():
				return
			case <-t.ctx.Done():
				return
			}
		}
	})
	return ctx, cancel
}

// remoteObjectLocked returns the client for an object server in another process, and creates the
// client at its first use.
func (t *Topology) remoteObjectLocked(id cluster.ServiceID) *remoteObject {
	if t.objects[id] == nil {
		t.objects[id] = newRemoteObject(t, id)
	}
	return t.objects[id]
}

// NameServerOfBucket implements cluster.Topology.
func (t *Topology) NameServerOfBucket(name string) (cluster.NameServer, error) {
	return t.view.Load().recordsAt(SlotOfBucket(name)), nil
}

// NameServerOfRecord implements cluster.Topology.
func (t *Topology) NameServerOfRecord(name string) (cluster.NameServer, error) {
	return t.view.Load().recordsAt(SlotOfRecord(name)), nil
}

// recordsAt returns the name server for the records of buckets and users in a slot.
func (v *view) recordsAt(slot int) cluster.NameServer { return v.records[v.volume.Slots[slot]] }

// RecordServers implements cluster.Topology. The slice must not be modified.
func (t *Topology) RecordServers() ([]cluster.NameServer, error) {
	return t.view.Load().withRecords, nil
}

// EachNameServer implements cluster.Topology.
func (t *Topology) EachNameServer(f func(cluster.NameServer) error) error {
	called := map[cluster.ServiceID]bool{}
	// Repeat until a pass finds no new server, because servers may be added while f runs.
	for more := true; more; {
		more = false
		v, err := t.newest()
		if err != nil {
			return err
		}
		for i, id := range v.volume.Names {
			if called[id] {
				continue
			}
			if err := f(v.records[i]); err != nil {
				return err
			}
			called[id] = true
			more = true
		}
	}
	return nil
}

// NameServers returns the name servers of the newest descriptor. A cached descriptor would not do:
// a search for orphans that misses a new name server would take that server's objects for orphans.
// The slice must not be modified.
func (t *Topology) NameServers() ([]cluster.NameServer, error) {
	v, err := t.newest()
	if err != nil {
		return nil, err
	}
	return v.records, nil
}

// NewestVolume returns the newest descriptor. It costs one listing.
func (t *Topology) NewestVolume() (Volume, error) {
	v, err := t.newest()
	if err != nil {
		return Volume{}, err
	}
	return v.volume, nil
}

// newest returns the view of the newest descriptor. It costs one listing.
func (t *Topology) newest() (*view, error) {
	if err := t.pollVolume(); err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "read the newest descriptor of the volume")
	}
	return t.view.Load(), nil
}

// ObjectServer implements cluster.ObjectServers. It returns fault.Unavailable for a service that
// does not exist.
func (t *Topology) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	if s, ok := t.view.Load().objects[id]; ok {
		return s, nil
	}
	// A link may lead to a server that left the volume and still has old objects.
	if id.Type() != cluster.TypeObject {
		return nil, fault.New(fault.Unavailable, "discovery: %s is not an object server", id)
	}
	t.mu.Lock()
	s := t.localObjects[id]
	r := t.objects[id]
	t.mu.Unlock()
	if s != nil {
		return s, nil
	}
	// A known server that answers cannot have been removed. For any other, ask the mount.
	if r != nil && r.failingSince.Load() == 0 {
		return r, nil
	}
	if t.wasRemoved(id) {
		return removedObjects{id}, nil
	}
	if v, err := VolumeOf(t.opts.FS, id); err != nil || v != t.opts.Volume {
		return nil, fault.New(fault.Unavailable, "discovery: volume %s has no object server %s", t.opts.Volume, id)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.remoteObjectLocked(id), nil
}

// Refresh adopts the newest descriptor of the volume at once.
func (t *Topology) Refresh() error {
	// Concurrent callers share one read of the descriptor.
	const descriptorKey = ""
	_, err, _ := t.refresh.Do(descriptorKey, func() (any, error) { return nil, t.pollVolume() })
	return err
}

// HasObjects reports whether id is an object server of the volume. If the cached descriptor lacks
// the server, HasObjects reads the newest descriptor.
func (t *Topology) HasObjects(id cluster.ServiceID) bool {
	if _, ok := t.view.Load().objects[id]; ok {
		return true
	}
	if err := t.Refresh(); err != nil {
		t.log.Warn("cannot read the volume descriptor; the known one stays in use", logkey.Error, err)
	}
	_, ok := t.view.Load().objects[id]
	return ok
}

// PlaceObject implements cluster.Topology. It chooses among the healthy object servers of the
// class, or among all of them when none is healthy. It returns fault.Unavailable for a class that
// the volume does not have, because the class may be so new that only a later poll finds it.
func (t *Topology) PlaceObject(class uint8, seed uint64) (cluster.ServiceID, error) {
	candidates := t.view.Load().candidates[class]
	if len(candidates) == 0 {
		return 0, fault.New(fault.Unavailable, "discovery: volume %s has no storage class %d", t.opts.Volume, class)
	}
	random := rand.NewPCG(seed, 0)
	n := uint64(len(candidates))
	const randomTries = 16
	for range randomTries {
		if c := &candidates[random.Uint64()%n]; c.healthy() {
			return c.id, nil
		}
	}
	// The random tries have found no healthy server, so check all servers.
	for i := range candidates {
		if c := &candidates[i]; c.healthy() {
			return c.id, nil
		}
	}
	// No server is healthy, so any of them is as good as another.
	return candidates[random.Uint64()%n].id, nil
}

// HasClass implements cluster.StorageClasses.
func (t *Topology) HasClass(class uint8) bool { return len(t.view.Load().candidates[class]) > 0 }

// String describes the topology for logs.
func (t *Topology) String() string {
	v := t.Volume()
	return fmt.Sprintf("volume %s epoch %d: %d name servers, %d object servers", v.ID, v.Epoch, len(v.Names),
		len(v.Objects()))
}
