package notify

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Options configure a [Sender].
type Options struct {
	// Targets returns all targets. Package account has them.
	Targets func(ctx context.Context) ([]account.Target, error)
	Region  string // the region of buckets that have no location
	Metrics prometheus.Registerer
	Logger  *slog.Logger
	Now     func() time.Time
}

// Sender sends events. It is safe for concurrent use.
type Sender struct {
	Options
	events  *prometheus.CounterVec
	pending *prometheus.GaugeVec

	idle atomic.Uint64 // counts the calls of Active that found no targets

	reading sync.Mutex // serialises reads of the targets

	mu      sync.Mutex
	read    time.Time          // when the targets were last read
	outlets map[string]*outlet // by the target's name; the map is replaced, and never modified
	closed  bool
}

// targetsTTL is how long the list of targets is cached. The management API promises that gateways
// adopt changes within this time.
const targetsTTL = 5 * time.Second

// New returns a Sender. It returns the error of the registerer when the metrics are already
// registered.
func New(o Options) (*Sender, error) {
	s := &Sender{Options: o,
		events: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "ostor_s3gw_events_total",
			Help: "Attempts to send events of buckets, by target and result: sent, failed, refused (for good), or " +
				"dropped (there is no such target)."},
			[]string{"target", "result"}),
		pending: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "ostor_s3gw_events_pending",
			Help: "Events that are being sent to a target."}, []string{"target"})}
	if o.Metrics == nil {
		return s, nil
	}
	if err := o.Metrics.Register(s.events); err != nil {
		return nil, err
	}
	return s, o.Metrics.Register(s.pending)
}

// Active reports whether the gateway should search for changes whose events were never sent. The
// gateway asks once a minute. Without targets, the answer is still yes once an hour, so that
// changes that nobody needs do not stay for ever.
func (s *Sender) Active() bool {
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	outlets, err := s.current(ctx, targetsTTL)
	const callsPerHour = 60
	return err != nil || len(outlets) > 0 || s.idle.Add(1)%callsPerHour == 0
}

// Failing returns the names of the targets whose events have been waiting for a minute or more.
func (s *Sender) Failing() (names []string) {
	s.mu.Lock()
	outlets := s.outlets
	s.mu.Unlock()
	for name, o := range outlets {
		if o.fails() {
			names = append(names, name)
		}
	}
	return names
}

// Trouble returns the errors of the targets for which events wait, or nil.
func (s *Sender) Trouble() (err error) {
	s.mu.Lock()
	outlets := s.outlets
	s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(outlets)) {
		err = errors.Join(err, outlets[name].trouble())
	}
	return err
}

// DoneID returns the id under which Change.Done lists a target. It is short, so that the ids of all
// targets that a bucket can have fit into the state that is stored with a change.
func DoneID(target string) string {
	sum := sha256.Sum256([]byte(target))
	return hex.EncodeToString(sum[:8])
}

// Deliver sends the events for changes of one bucket, and waits until the targets have acknowledged
// them. Changes of the same key must be in their order.
//
// Deliver adds each target that has got an event to the Done of that change. left[i] is true if
// some target still lacks the event of change i, which the caller must then deliver again. If
// Deliver returns an error, it has sent nothing.
func (s *Sender) Deliver(ctx context.Context, b *cluster.Bucket, changes []Change) (left []bool, err error) {
	left = make([]bool, len(changes))
	conf, err := Of(b)
	if err != nil || len(conf.Rules) == 0 {
		return left, err
	}
	outlets, err := s.current(ctx, targetsTTL)
	if err != nil {
		return nil, err
	}

	// Make the messages, and sort them into lanes. A lane has the messages of one key for one
	// target.
	type lane struct{ target, key string }
	type item struct {
		change int
		message
	}
	lanes := map[lane][]item{}
	for i := range changes {
		c := &changes[i]
		names := namesOf(b, c)
		for r := range conf.Rules {
			rule := &conf.Rules[r]
			queue := lane{rule.Target(), c.Key}
			out := rule.outletIn(outlets)
			if out != nil {
				// With an ARN of MinIO, the target's name can differ from the one in the rule.
				queue.target = out.target.Name
			}
			// "name" is the name under which the rule asks for this event, or "" if the rule does
			// not ask for it.
			name := rule.match(names, c.Key)
			if name == "" || slices.Contains(c.Done, DoneID(queue.target)) {
				continue
			}
			if out == nil || !out.allows(b.Owner) {
				// The target does not exist, or the bucket's owner may not use it.
				s.events.WithLabelValues("", "dropped").Inc()
				continue
			}
			m := message{
				key:  b.Name + "/" + c.Key,
				id:   idOf(b, rule, name, c),
				body: messageOf(b, s.regionOf(b), rule, name, c),
			}
			lanes[queue] = append(lanes[queue], item{i, m})
		}
	}

	// Send all lanes at the same time, and each lane in its order.
	var (
		sending sync.WaitGroup
		mu      sync.Mutex // guards left, and the Done of each change
	)
	for l, items := range lanes {
		sending.Go(func() {
			sent := 0
			for ; sent < len(items); sent++ {
				err := outlets[l.target].send(ctx, &items[sent].message)
				// A message that the target refuses for good counts as sent.
				if err != nil && !isRefused(err) {
					break // the lane's later messages must wait, to stay in order
				}
			}

			// Record which changes this target has got, and which must be delivered again.
			mu.Lock()
			defer mu.Unlock()
			for i := range items {
				if c := items[i].change; i < sent {
					changes[c].Done = append(changes[c].Done, DoneID(l.target))
				} else {
					left[c] = true
				}
			}
		})
	}
	sending.Wait()
	return left, nil
}

// Validate checks the targets of new rules of a bucket. Topics and queues get an s3:TestEvent, as
// at Amazon S3. It returns an error for each rule: nil, fault.NotFound when there is no such
// target, fault.Denied when the owner of the bucket may not use it, or another one when the target
// does not take the message.
func (s *Sender) Validate(ctx context.Context, b *cluster.Bucket, rules []Rule, requestID, hostID string) (
	errs []error, err error) {
	const maxAge = 0 // read the targets again, because one may just have been added
	outlets, err := s.current(ctx, maxAge)
	if err != nil {
		return nil, err
	}
	errs = make([]error, len(rules))
	tests := map[*outlet][]int{} // the indexes of the rules for which each target is tested
	for i := range rules {
		name := rules[i].Target()
		switch o := rules[i].outletIn(outlets); {
		case o == nil:
			errs[i] = fault.New(fault.NotFound, "there is no event target %q", name)
		case !o.allows(b.Owner):
			errs[i] = fault.New(fault.Denied, "user %s may not use the event target %q", b.Owner, name)
		case rules[i].Kind != Function && !rules[i].IsOfMinIO():
			// Send no test event to functions, or to receivers that were written for MinIO, because
			// they expect none.
			tests[o] = append(tests[o], i)
		}
	}

	// Send one test event to each target, and give its result to all rules of that target.
	body := testMessage(b.Name, requestID, hostID, s.Now())
	var sending sync.WaitGroup
	for o, indexes := range tests {
		sending.Go(func() {
			err := o.send(ctx, &message{key: b.Name, id: rand.Text(), body: body})
			for _, i := range indexes {
				errs[i] = err
			}
		})
	}
	sending.Wait()
	return errs, nil
}

// Try sends an s3:TestEvent to a target on a connection of its own.
func (s *Sender) Try(ctx context.Context, t *account.Target) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	c, err := open(ctx, t)
	if err != nil {
		return err
	}

	// Close the connection once: on a timeout, which aborts the call, or else after the call.
	stop := context.AfterFunc(ctx, c.close)
	const noBucket, noRequestID, noHostID = "", "", ""
	err = c.send(ctx, &message{id: rand.Text(), body: testMessage(noBucket, noRequestID, noHostID, s.Now())})
	if stop() {
		c.close()
	}
	return err
}

// allows reports whether the buckets of a user may send events to the target.
func (o *outlet) allows(owner cluster.UserID) bool {
	return len(o.target.Users) == 0 || slices.Contains(o.target.Users, owner)
}

func (s *Sender) regionOf(b *cluster.Bucket) string {
	if b.Location != "" {
		return b.Location
	}
	return s.Region
}

// current returns the outlet that sends to each target, by the target's name. It reads the targets
// again if the cached ones are older than maxAge. If that read fails, it returns the stale outlets,
// unless maxAge is 0.
func (s *Sender) current(ctx context.Context, maxAge time.Duration) (map[string]*outlet, error) {
	asked := s.Now()
	// known returns the cached outlets, and whether they are fresh enough.
	known := func() (map[string]*outlet, bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		// The outlets are fresh if their targets were read at most maxAge before this call.
		return s.outlets, s.outlets != nil && !s.read.Before(asked.Add(-maxAge))
	}
	if outlets, ok := known(); ok {
		return outlets, nil
	}

	// Only one call at a time reads the targets.
	s.reading.Lock()
	defer s.reading.Unlock()
	outlets, ok := known()
	if ok { // another call has read the targets meanwhile
		return outlets, nil
	}
	began := s.Now()
	targets, err := s.Targets(ctx)
	if err != nil {
		if outlets == nil || maxAge == 0 {
			return nil, err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.read = began // keep the stale outlets for another maxAge before the next read
		return outlets, nil
	}
	return s.replace(outlets, targets, began)
}

// replace makes targets the current list of targets, and returns an outlet that sends to each. It
// keeps the old outlets of targets that did not change, and closes the others. read is when the
// targets were read. The caller holds s.reading.
func (s *Sender) replace(old map[string]*outlet, targets []account.Target, read time.Time) (map[string]*outlet, error) {
	outlets := make(map[string]*outlet, len(targets))
	for _, t := range targets {
		if o := old[t.Name]; o != nil && sameTarget(&o.target, &t) {
			outlets[t.Name] = o
			continue
		}
		count := func(result string) prometheus.Counter { return s.events.WithLabelValues(t.Name, result) }
		outlets[t.Name] = &outlet{
			target:  t,
			log:     s.Logger,
			now:     s.Now,
			open:    open,
			sending: make(chan struct{}, maxSending),
			metrics: outletMetrics{
				sent:    count("sent"),
				failed:  count("failed"),
				refused: count("refused"),
				pending: s.pending.WithLabelValues(t.Name),
			},
		}
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil, fault.New(fault.Unavailable, "the gateway ends")
	}
	s.outlets = outlets
	s.read = read
	s.mu.Unlock()

	// Close the outlets of targets that were changed or removed.
	for name, o := range old {
		if outlets[name] == o {
			continue
		}
		o.close()
		if outlets[name] == nil {
			s.events.DeletePartialMatch(prometheus.Labels{"target": name})
			s.pending.DeleteLabelValues(name)
		}
	}
	return outlets, nil
}

// sameTarget reports whether two definitions of a target have the same URL, secret and users.
func sameTarget(a, b *account.Target) bool {
	return a.URL == b.URL && a.Secret == b.Secret && slices.Equal(a.Users, b.Users)
}

// Close closes all connections. Events that are being sent fail, so that the change log keeps them.
func (s *Sender) Close() {
	s.mu.Lock()
	outlets := s.outlets
	s.outlets = nil
	s.closed = true
	s.mu.Unlock()
	for _, o := range outlets {
		o.close()
	}
}
