package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/internal/backup/backend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// faults says what goes wrong during one command. The zero value means that nothing does.
type faults struct {
	// backend and store are the shares of the requests that go wrong, at the backend and at the
	// object servers.
	backend, store float64

	room       int // how many bytes the backend can hold; 0 = no limit
	killAt     int // the command is killed at this request to the backend; 0 = never
	downAt     int // the object servers stop answering at this request to them; 0 = never
	sabotageAt int // a file is spoiled after this many writes of packs and snapshots; 0 = never
}

// world is a backend in memory, and also a proxy in front of the object servers. It injects faults
// into both.
type world struct {
	mu sync.Mutex
	faults
	rand   *rand.Rand
	kill   context.CancelFunc
	killed bool
	down   bool
	clock  int64
	files  map[string]memoryFile
	rotten map[cluster.ObjectID]bool // the objects that the store cannot read
}

type memoryFile struct {
	data    []byte
	touched int64
}

func newWorld(seed uint64) *world {
	return &world{rand: rand.New(rand.NewPCG(seed, 2)), files: map[string]memoryFile{},
		rotten: map[cluster.ObjectID]bool{}}
}

// during runs a command while the given faults are active.
func (w *world) during(ctx context.Context, f faults, command func(context.Context)) {
	ctx, kill := context.WithCancel(ctx)
	defer kill()
	set := func(f faults) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.faults = f
		w.kill = kill
		w.killed = false
		w.down = false
		// Advance the clock, so that the pin of a killed reader is stale for the next command.
		w.clock += int64(5 * time.Minute)
	}
	set(f)
	defer set(faults{})
	command(ctx)
}

func (w *world) String() string { return "memory" }

// happens returns true with the probability share.
func (w *world) happens(share float64) bool { return w.rand.Float64() < share }

// countDown decrements a counter, and reports whether it has just reached zero.
func countDown(n *int) bool {
	*n--
	return *n == 0
}

// request decides whether a request to the backend fails, and returns its error. The caller holds
// mu.
func (w *world) request() error {
	if countDown(&w.killAt) {
		w.killed = true
		w.kill()
	}
	// w.backend is the share of the reads that fail halfway. Requests get no answer a quarter as
	// often.
	if w.killed || w.happens(w.backend/4) {
		return fault.New(fault.Unavailable, "the backend does not answer")
	}
	return nil
}

// size returns the total size of the backend's files.
func (w *world) size() (n int) {
	for _, f := range w.files {
		n += len(f.data)
	}
	return n
}

// put stores a file with a new time, and returns its stamp. It injects no fault.
func (w *world) put(name string, data []byte) backend.Stamp {
	w.clock++
	w.files[name] = memoryFile{data, w.clock}
	return backend.Stamp(fmt.Sprint(w.clock))
}

func (w *world) Write(_ context.Context, name string, data []byte) (backend.Stamp, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.request(); err != nil {
		return "", err
	}
	if w.room > 0 && len(data) > 0 && w.size()+len(data) > w.room {
		return "", fault.New(fault.NoSpace, "the backend is full")
	}
	stamp := w.put(name, bytes.Clone(data))

	// Damage a random file if this is the write at which the test has asked for that.
	dir, _, _ := strings.Cut(name, "/")
	isPackOrSnapshot := slices.Contains([]string{"contents", "names", "points"}, dir)
	if isPackOrSnapshot && countDown(&w.sabotageAt) {
		w.spoil(visibly)
	}
	return stamp, w.request() // the write has happened, but its reply can get lost
}

func (w *world) Remove(_ context.Context, name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.request(); err != nil {
		return err
	}
	delete(w.files, name)
	return nil
}

func (w *world) ReadAt(_ context.Context, name string, p []byte, offset int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.request(); err != nil {
		return err
	}
	f, ok := w.files[name]
	if !ok {
		return fault.New(fault.NotFound, "%s is missing", name)
	}
	if w.happens(w.backend) { // the read fails halfway, as with EIO
		p = p[:len(p)/2]
		copy(p, f.data[min(int(offset), len(f.data)):])
		return fault.New(fault.Corrupt, "%s is unreadable", name)
	}
	if copy(p, f.data[min(int(offset), len(f.data)):]) < len(p) {
		return fault.New(fault.Corrupt, "%s is too short", name)
	}
	return nil
}

func (w *world) List(_ context.Context, dir string) (files []backend.File, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.request(); err != nil {
		return nil, err
	}
	for name, f := range w.files {
		if strings.HasPrefix(name, dir+"/") {
			files = append(files, backend.File{Name: name, Size: int64(len(f.data)), Modified: time.Unix(0, f.touched),
				Stamp: backend.Stamp(fmt.Sprint(f.touched))})
		}
	}
	return files, nil
}

// below returns the sorted names of the files whose names begin with dir. It leaves out empty
// files.
func (w *world) below(dir string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.files)), func(name string) bool {
		return !strings.HasPrefix(name, dir) || len(w.files[name].data) == 0
	})
}

// These are the arguments of world.spoil.
const (
	visibly  = false
	silently = true
)

// spoil removes, truncates or changes a random file, and prefers the newer ones. Often it does the
// same to all copies of the file. A silent change is a flipped bit that no listing shows. spoil
// leaves the headers alone, because everything is lost without them.
func (w *world) spoil(silent bool) (what string) {
	dirs := []string{"contents", "contents", "names", "names", "points", "points", "index", "inventory"}
	names := w.below(dirs[w.rand.IntN(len(dirs))])
	if len(names) == 0 {
		return "nothing"
	}

	// Choose a file, preferring the recently changed ones. The names of its copies differ only
	// after the last dot.
	slices.SortFunc(names, func(a, b string) int { return int(w.files[b].touched - w.files[a].touched) })
	// The names are sorted from new to old, and the nested IntN makes low indexes more likely.
	chosen := names[w.rand.IntN(1+w.rand.IntN(len(names)))]
	stem := chosen[:strings.LastIndexByte(chosen, '.')]
	how := w.rand.IntN(3)
	all := w.happens(.6)

	// Flip a bit. Unless the change is silent, also remove, truncate or rewrite the file.
	for _, name := range names {
		isChosen := name == chosen || (all && strings.HasPrefix(name, stem))
		if !isChosen {
			continue
		}
		f := w.files[name]
		f.data = bytes.Clone(f.data)
		f.data[w.rand.IntN(len(f.data))] ^= 1
		switch {
		case silent:
			w.files[name] = f
		case how == 0:
			delete(w.files, name)
		case how == 1:
			w.put(name, f.data[:w.rand.IntN(len(f.data))])
		default:
			w.put(name, f.data)
		}
	}
	return fmt.Sprintf("%s (way %d, all copies: %v)", chosen, how, all)
}

// connect routes a volume's calls to its object servers through the world, which injects faults.
func (w *world) connect(v *volume) {
	w.mu.Lock()
	defer w.mu.Unlock()
	v.objects = faultyServers{w, v.Topology}
	// Keep the retries short, so that the tests do not wait for servers that cannot recover.
	v.grace = 0
	if w.downAt > 0 {
		v.retryPeriod = 100 * time.Millisecond
	}
}

// faultyServers wraps each real object server in a faultyServer.
type faultyServers struct {
	*world
	real cluster.ObjectServers
}

func (s faultyServers) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	server, err := s.real.ObjectServer(id)
	return faultyServer{server, s.world}, err
}

// faultyServer is an object server whose reads and writes fail as its world decides.
type faultyServer struct {
	cluster.ObjectServer
	world *world
}

// These are the ways in which a request to an object server can end.
const (
	works = iota
	breaksOff
	endsEarly // returns too few bytes, and no error
	flips
)

var errDown = fault.New(fault.Unavailable, "the object server does not answer")

// request decides how a request for an object ends. The result "way" is the constant "works" or one
// of the three failures. rotten reports whether the object is unreadable for good. err is errDown
// if no server answers.
func (s faultyServer) request(id cluster.ObjectID) (way int, rotten bool, err error) {
	w := s.world
	w.mu.Lock()
	defer w.mu.Unlock()
	w.down = w.down || countDown(&w.downAt)
	if w.down || w.killed {
		return 0, false, errDown
	}
	if w.happens(w.store) {
		// Choose one of the three failures at random.
		way = breaksOff + w.rand.IntN(3)
	}
	return way, w.rotten[id], nil
}

func (s faultyServer) StatObject(ctx context.Context, id cluster.ObjectID) (cluster.ObjectInfo, error) {
	if _, _, err := s.request(id); err != nil {
		return cluster.ObjectInfo{}, err
	}
	return s.ObjectServer.StatObject(ctx, id)
}

func (s faultyServer) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, to io.Writer) error {
	way, rotten, err := s.request(id)
	if err != nil {
		return err
	}
	// An unreadable object fails in one of two ways, which the last bit of its id chooses.
	if rotten && id[len(id)-1]%2 == 0 {
		return fault.New(fault.Corrupt, "a bit has flipped")
	}
	if rotten {
		return fault.New(fault.Unavailable, "the pool file cannot be opened")
	}

	// Read the real bytes, and then flip a bit or drop the second half if the request is to fail.
	var b bytes.Buffer
	if err := s.ObjectServer.ReadObject(ctx, id, offset, length, &b); err != nil {
		return err
	}
	if way == flips {
		b.Bytes()[length/2] ^= 1
	} else if way != works {
		b.Truncate(int(length / 2))
	}
	// A read that breaks off delivers its first half, and then fails.
	if _, err := b.WriteTo(to); err != nil || way != breaksOff {
		return err
	}
	return errDown
}

func (s faultyServer) ReadObjects(ctx context.Context, objects []cluster.SizedObject, p []byte) (n int, _ error) {
	for _, o := range objects {
		// The empty buffer at p[n:] makes ReadObject write straight into p.
		if s.ReadObject(ctx, o.ID, 0, o.Size, bytes.NewBuffer(p[n:n])) != nil {
			return n, nil //nolint:nilerr // as cluster.BatchReader says
		}
		n += int(o.Size)
	}
	return n, nil
}

func (s faultyServer) CreateObject(ctx context.Context, id cluster.ObjectID, size int64, body io.Reader) (
	cluster.ObjectInfo, error) {
	way, _, err := s.request(id)
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	data, err := io.ReadAll(body)
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	if way == flips {
		data[len(data)/2] ^= 1
	}
	info, err := s.ObjectServer.CreateObject(ctx, id, size, bytes.NewReader(data))
	// The object is created, but the reply gets lost.
	if err == nil && way == breaksOff {
		err = errDown
	}
	return info, err
}
