//go:build linux

package fusesim

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"

	"ostor/internal/fault"
)

// The control socket is a unix socket. Each request and each reply is one line of JSON. PROTOCOL.md
// describes them.

// ProtocolVersion is the version in each request.
const ProtocolVersion = 1

// maxRequestBytes is the length of the longest line that the control socket accepts.
const maxRequestBytes = 64 << 10

// Request is one request of a client. Do is its name, and the other fields are its arguments.
type Request struct {
	V     int    `json:"v"`
	Do    string `json:"do"`
	Host  int    `json:"host"`            // number of a host, or AllHosts
	Keep  Keep   `json:"keep,omitempty"`  // for "power": which unsynced changes survive
	Seed  uint64 `json:"seed,omitempty"`  // for "power" and "flip": seed of the random choices
	Errno string `json:"errno,omitempty"` // for "partition": the error of all operations; default EIO
	Locks string `json:"locks,omitempty"` // for "partition" and "freeze": "drop" releases the host's locks
	Drop  bool   `json:"drop,omitempty"`  // for "release": discard the delayed operations instead of doing them
	Bytes int64  `json:"bytes,omitempty"` // for "budget": bytes that may still be written; < 0 = no limit
	Rule  *Rule  `json:"rule,omitempty"`  // for "fail": the rule to add
	Name  string `json:"name,omitempty"`  // for "flip": path of the file in Options.Source
	Store int    `json:"store,omitempty"` // for "flip", "lose" and "mend": index in Options.Stores
	Bits  int    `json:"bits,omitempty"`  // for "flip": how many bits to flip
	Off   int64  `json:"off,omitempty"`   // for "flip": offset of the range to damage
	Len   int64  `json:"len,omitempty"`   // for "flip": length of the range to damage; 0 = to the end of the file
}

// Reply is the reply to one request.
type Reply struct {
	OK     bool            `json:"ok"`
	Error  string          `json:"error,omitempty"`
	Kind   string          `json:"kind,omitempty"` // the kind of the error, as in package fault
	Result json.RawMessage `json:"result,omitempty"`
}

// Status is the result of "status".
type Status struct {
	Hosts        []HostStatus  `json:"hosts"`
	Rules        []RuleStatus  `json:"rules"`
	Stores       []StoreStatus `json:"stores,omitempty"`
	JournalBytes int64         `json:"journalBytes"`  // memory used to undo changes after a power cut
	Unsynced     int           `json:"unsynced"`      // files with changes that are not durable
	UnsyncedOps  int           `json:"unsyncedNames"` // operations on names that are not durable
}

// HostStatus is the status of one host.
type HostStatus struct {
	Host      int    `json:"host"`
	Mount     string `json:"mount"`
	Power     bool   `json:"power"`
	Frozen    bool   `json:"frozen"`
	Partition string `json:"partition,omitempty"` // the error that all operations of a partitioned host get
	Stuck     int    `json:"stuck"`               // operations that are delayed
	Waiting   int    `json:"waiting"`             // callers that wait because of a freeze or a rule
	Budget    int64  `json:"budget"`              // bytes that may still be written; -1 = no limit
	Boots     uint64 `json:"boots"`               // number of power cuts
}

// RuleStatus is the status of one rule.
type RuleStatus struct {
	ID    int   `json:"id"`
	Fired int64 `json:"fired"`
	Rule  Rule  `json:"rule"`
}

// Control serves the control socket until Close.
type Control struct {
	c    *Cluster
	l    net.Listener
	name string

	mu    sync.Mutex
	conns map[net.Conn]struct{}
	wg    sync.WaitGroup
}

// Control starts to serve a unix socket at name. Only this user can connect. It replaces the socket
// of a process that has ended.
func (c *Cluster) Control(name string) (*Control, error) {
	conn, err := net.Dial("unix", name)
	if err == nil {
		_ = conn.Close()
		return nil, fault.New(fault.Exists, "fusesim: %s is served by another process", name)
	}
	if errors.Is(err, syscall.ECONNREFUSED) { // the process that made the socket has ended
		if err := os.Remove(name); err != nil {
			return nil, err
		}
	}
	l, err := net.Listen("unix", name)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "fusesim: control socket")
	}
	if err := os.Chmod(name, 0o600); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	t := &Control{c: c, l: l, name: name, conns: make(map[net.Conn]struct{})}
	t.wg.Go(t.accept)
	return t, nil
}

// Close closes the socket and its connections, and waits for running requests.
func (t *Control) Close() error {
	err := t.l.Close()
	t.mu.Lock()
	for conn := range t.conns {
		_ = conn.Close()
	}
	t.mu.Unlock()
	t.wg.Wait()
	return err
}

// accept serves each new connection in a goroutine of its own, until Close.
func (t *Control) accept() {
	for {
		conn, err := t.l.Accept()
		if err != nil {
			return // Close has closed the listener
		}
		t.mu.Lock()
		t.conns[conn] = struct{}{}
		t.mu.Unlock()
		t.wg.Go(func() {
			t.serve(conn)
			_ = conn.Close()
			t.mu.Lock()
			delete(t.conns, conn)
			t.mu.Unlock()
		})
	}
}

// serve answers the requests of one connection, line by line, until it ends.
func (t *Control) serve(conn net.Conn) {
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, maxRequestBytes)
	enc := json.NewEncoder(conn)
	for lines.Scan() {
		if enc.Encode(t.c.answer(lines.Bytes())) != nil {
			return
		}
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		_ = enc.Encode(refusal(fault.New(fault.Invalid, "the request is longer than %d bytes", maxRequestBytes)))
	}
}

// refusal returns the reply that reports err to the client.
func refusal(err error) Reply {
	return Reply{Error: err.Error(), Kind: fault.KindOf(err).Error()}
}

// answer executes one request and returns the reply.
func (c *Cluster) answer(line []byte) Reply {
	var q Request
	if err := json.Unmarshal(line, &q); err != nil {
		return refusal(fault.Wrap(fault.Invalid, err, "the request is not valid JSON"))
	}
	if q.V != ProtocolVersion {
		return refusal(fault.New(fault.NotSupported, "unsupported protocol version %d, want %d",
			q.V, ProtocolVersion))
	}
	result, err := c.Do(q)
	if err != nil {
		return refusal(err)
	}
	r := Reply{OK: true}
	if result != nil {
		r.Result, err = json.Marshal(result)
		if err != nil {
			return refusal(err)
		}
	}
	return r
}

// Do executes a request and returns its result. See PROTOCOL.md.
func (c *Cluster) Do(q Request) (any, error) {
	switch q.Do {
	case "status":
		return c.Status(), nil
	case "power":
		if q.Keep == "" {
			q.Keep = KeepNothing
		}
		return c.Power(q.Host, q.Keep, q.Seed)
	case "boot":
		return nil, c.Boot(q.Host)
	case "partition", "freeze":
		return nil, c.isolate(q)
	case "heal":
		return c.each(q.Host, func(h *simHost) int { return h.heal() })
	case "release":
		return c.each(q.Host, func(h *simHost) int { return h.release(q.Drop) })
	case "fail":
		return c.fail(q.Rule)
	case "clear":
		return nil, c.clear(q.Host)
	case "budget":
		return nil, c.budget(q.Host, q.Bytes)
	case "flip":
		return c.flip(q)
	case "lose":
		return nil, c.Lose(q.Store)
	case "mend":
		return c.Mend(q.Store)
	}
	return nil, fault.New(fault.Invalid, "fusesim: unknown request %q", q.Do)
}

// landed is the result of the requests "heal" and "release".
type landed struct {
	Landed int `json:"landed"` // number of delayed operations that the request has done or dropped
}

// each calls the function "do" for the given host, or for all hosts if host is AllHosts. That
// function returns how many delayed operations it has performed or dropped. The result is the sum
// of these numbers. For an unknown host, pick returns an error and no hosts, so "do" is not called,
// and the last line returns that error.
func (c *Cluster) each(host int, do func(*simHost) int) (landed, error) {
	hosts, err := c.pick(host)
	var n landed
	for _, h := range hosts {
		n.Landed += do(h)
	}
	c.sim.updateNoFaults()
	return n, err
}

// isolate lets all operations of a host fail (partition) or wait (freeze).
func (c *Cluster) isolate(q Request) error {
	hosts, err := c.pick(q.Host)
	if err != nil {
		return err
	}
	errno := syscall.EIO
	if q.Errno != "" {
		errno, err = errnoOf(q.Errno)
		if err != nil {
			return err
		}
	}
	if q.Locks != "" && q.Locks != "drop" {
		return fault.New(fault.Invalid, "fusesim: locks %q: want drop or nothing", q.Locks)
	}
	for _, h := range hosts {
		h.mu.Lock()
		if q.Do == "partition" {
			h.partition = errno
		} else if h.frozen == nil {
			h.frozen = make(chan struct{})
		}
		h.mu.Unlock()
		if q.Locks == "drop" {
			h.dropLocks()
		}
	}
	// Turn off the shortcut with which operations skip the search for faults.
	c.sim.noFaults.Store(false)
	return nil
}

// fail adds a rule and returns its id.
func (c *Cluster) fail(r *Rule) (any, error) {
	if r == nil {
		return nil, fault.New(fault.Invalid, "fusesim: the request has no rule")
	}
	a, err := r.compile(len(c.sim.hosts))
	if err != nil {
		return nil, err
	}
	c.sim.mu.Lock()
	defer c.sim.mu.Unlock()
	c.sim.lastID++
	a.id = c.sim.lastID
	c.sim.rules = append(c.sim.rules, a)
	c.sim.noFaults.Store(false)
	return struct {
		ID int `json:"id"`
	}{a.id}, nil
}

// clear removes the rules and the limit on written bytes of a host, or of all hosts. Delayed
// operations stay delayed.
func (c *Cluster) clear(host int) error {
	hosts, err := c.pick(host)
	if err != nil {
		return err
	}
	c.sim.mu.Lock()
	remaining := []*active{}
	for _, r := range c.sim.rules {
		if host != AllHosts && r.Host != host {
			remaining = append(remaining, r)
		}
	}
	c.sim.rules = remaining
	c.sim.mu.Unlock()
	for _, h := range hosts {
		h.mu.Lock()
		h.budget = nil
		h.mu.Unlock()
	}
	c.sim.updateNoFaults()
	return nil
}

// budget limits how many bytes a host can still write. With AllHosts, all hosts share one limit. A
// negative number removes the limit.
func (c *Cluster) budget(host int, bytes int64) error {
	hosts, err := c.pick(host)
	var b *budget
	if bytes >= 0 {
		b = &budget{left: bytes}
	}
	for _, h := range hosts {
		h.mu.Lock()
		h.budget = b
		h.mu.Unlock()
	}
	return err
}

// Status returns the state of the hosts, the rules, and the directories of Options.Stores.
func (c *Cluster) Status() Status {
	s := c.sim
	st := Status{JournalBytes: s.journal.Load(), Rules: []RuleStatus{}, Stores: s.storeStatus()}
	for i, h := range s.hosts {
		h.mu.Lock()
		one := HostStatus{Host: i, Power: !h.off.Load(), Frozen: h.frozen != nil, Stuck: len(h.delayed),
			Waiting: int(h.waiting.Load()), Budget: -1, Boots: h.boot.Load()}
		if i < len(c.points) {
			one.Mount = c.points[i]
		}
		if h.partition != 0 {
			one.Partition = h.partition.Error()
		}
		if b := h.budget; b != nil {
			b.mu.Lock()
			one.Budget = b.left
			b.mu.Unlock()
		}
		h.mu.Unlock()
		st.Hosts = append(st.Hosts, one)
	}
	s.mu.Lock()
	for _, r := range s.rules {
		st.Rules = append(st.Rules, RuleStatus{r.id, r.fired, r.Rule})
	}
	s.mu.Unlock()

	// Count the files and the operations on names that are not durable. The entries of an inode are
	// its unsynced changes. s.all takes a reference to each inode, which in.drop releases.
	for _, in := range s.all() {
		in.mu.Lock()
		if len(in.entries) > 0 {
			st.Unsynced++
		}
		in.mu.Unlock()
		in.drop()
	}
	if s.names != nil {
		s.names.mu.Lock()
		st.UnsyncedOps = len(s.names.ops)
		s.names.mu.Unlock()
	}
	return st
}

// Client sends requests to a control socket. It is not safe for concurrent use.
type Client struct {
	conn net.Conn
	dec  *json.Decoder
}

// DialControl connects to the control socket of a running simulator.
func DialControl(name string) (*Client, error) {
	conn, err := net.Dial("unix", name)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err,
			"fusesim: cannot connect to the control socket: is ostor-fuse running with --control?")
	}
	return &Client{conn: conn, dec: json.NewDecoder(conn)}, nil
}

// Do sends a request and decodes its result into result, which may be nil.
func (c *Client) Do(q Request, result any) error {
	q.V = ProtocolVersion
	line, err := json.Marshal(q)
	if err != nil {
		return err
	}
	if _, err := c.conn.Write(append(line, '\n')); err != nil {
		return err
	}
	var r Reply
	if err := c.dec.Decode(&r); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	if !r.OK {
		return kindError(r)
	}
	if result == nil || len(r.Result) == 0 {
		return nil
	}
	return json.Unmarshal(r.Result, result)
}

// kindError turns the error in a reply back into an error of the same fault.Kind.
func kindError(r Reply) error {
	for _, k := range []fault.Kind{fault.Invalid, fault.NotFound, fault.Exists, fault.NotSupported, fault.Unavailable,
		fault.NoSpace} {
		if k.Error() == r.Kind {
			return fault.New(k, "%s", r.Error)
		}
	}
	return errors.New(r.Error)
}

// Close closes the connection.
func (c *Client) Close() error { return c.conn.Close() }
