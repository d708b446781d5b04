package gateway

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"sync"
	"time"

	"ostor/gateway/internal/footprint"
	"ostor/gateway/s3"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
)

// policyLog decides when a customer may make a change that goes into the audit log, such as a new
// policy or setting of a bucket. It limits how much each account adds to the log, and how many of
// these changes wait for the log at the same time. The changes of operators do not count.
//
// A gateway has one policyLog for policies, users and access keys, and a second one for the other
// settings of buckets. So a flood of new tags cannot keep a customer from revoking an access key.
type policyLog struct {
	semaphore chan struct{}
	cost      float64       // how many tokens one change takes from the account's allowance
	wait      time.Duration // how long a change may wait for the semaphore

	mu   sync.Mutex
	left map[cluster.UserID]allowance
}

// allowance is a token bucket. It has the number of audited changes that an account may still make.
type allowance struct {
	changes float64
	at      time.Time // when the field changes was last brought up to date
}

const (
	policyConcurrency = 4    // changes that may wait for the audit log at the same time
	policyBurst       = 5000 // changes that a user can make at once
	policyRate        = 1    // changes per second that a user can make after the burst
	maxAllowances     = 100_000

	// settingCost is what a change of a bucket's setting takes from the account's allowance of
	// audited changes. A change of a policy takes 1. A setting costs less, because its entry in the
	// audit log has no document.
	settingCost = 0.1

	// policyWait and settingWait are how long a change waits for the semaphore. Settings wait
	// longer, because tools set up many buckets at once, and a mount can be slow.
	policyWait  = time.Second
	settingWait = 20 * time.Second

	// noticeWait is the least time that a request waits for the semaphore of a policyLog, if
	// requests can be held. Within this time, a change that hangs on a service becomes held, and
	// gives the semaphore back.
	noticeWait = 3 * time.Second

	// maxPolicy is the size in bytes up to which the audit log has a whole policy. For a longer
	// policy it has the hash.
	maxPolicy = 2 << 10
)

var (
	errManyChanges = s3.ErrSlowDown.With(
		"The limit of this user for changes of buckets, policies, users and keys is reached. Try again later.")
	errAuditBusy = s3.ErrSlowDown.With("Too many changes are waiting for the audit log. Try again later.")
)

func newPolicyLog(cost float64, wait time.Duration) policyLog {
	return policyLog{semaphore: make(chan struct{}, policyConcurrency), cost: cost, wait: wait,
		left: map[cluster.UserID]allowance{}}
}

// take subtracts the cost of a change from the allowance of a user. It returns 0 if the user may go
// on, and otherwise how long they must wait.
func (l *policyLog) take(user cluster.UserID, cost float64, now time.Time) (wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a, known := l.left[user]
	if !known {
		// Bound the memory by forgetting all users, who then start with a full allowance.
		if len(l.left) >= maxAllowances {
			clear(l.left)
		}
		a = allowance{policyBurst, now}
	}

	// Refill the allowance for the time that has passed.
	a.changes = min(policyBurst, a.changes+now.Sub(a.at).Seconds()*policyRate)
	a.at = now
	if a.changes < cost {
		seconds := (cost - a.changes) / policyRate
		return max(time.Duration(seconds*float64(time.Second)), 1) // never 0, which would admit the change
	}
	a.changes -= cost
	l.left[user] = a
	return 0
}

// admit waits until the caller may add a change to the audit log. The caller must call done after
// the change.
func (l *policyLog) admit(c *call) (done func(), err error) {
	// Limit the rate of the account's changes.
	if wait := l.take(c.who.user, l.cost, c.g.clock()); wait > 0 {
		return nil, c.retryAfter(wait, errManyChanges)
	}

	// Choose how long to wait for the semaphore. If requests can be held, wait long enough for a
	// change that hangs on a service to become held, which gives the semaphore back.
	wait := l.wait
	if r := hold.Of(c.r.Context()); r != nil {
		wait = max(wait, noticeWait)
		// This request was held. Held requests wake up all at once, so many may be waiting.
		if c.admission.held.IsAside() {
			wait = max(wait, r.Limit())
		}
	}

	// Take the semaphore by sending to it. Lend also gives it back if this request becomes held.
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case l.semaphore <- struct{}{}:
		return c.admission.held.Lend(func() { <-l.semaphore }), nil
	case <-timer.C:
		// Do not call retryAfter, which would record that a limit of the user has refused the
		// request. No such limit was reached.
		return nil, errAuditBusy
	case <-c.r.Context().Done():
		return nil, c.r.Context().Err()
	}
}

// auditedChange calls do, which changes the request's bucket, and writes one line of the audit log
// before the change and one after it. do returns what it has altered, or may have altered in spite
// of its error.
func (g *Gateway) auditedChange(c *call, do func() ([]footprint.Effect, error)) error {
	if c.g.plane.Manager == nil || c.g.plane.Manager.Audit == nil {
		_, err := do()
		return err
	}

	// The audit log shows a policy as it was before and after the change. For other settings it
	// shows no document.
	log := &g.settingLog
	shown := func(*cluster.Bucket) any { return nil }
	if c.op.name == "PutBucketPolicy" || c.op.name == "DeleteBucketPolicy" {
		log = &g.policyLog
		shown = loggedPolicy
	}
	done, err := log.admit(c)
	if err != nil {
		return err
	}
	defer done()
	e := c.planeRequest().AuditEntry()
	e.Via = "s3"
	e.Action = c.op.name
	e.Subject = c.bucket
	change, err := c.g.plane.Manager.Audit.Start(c.r.Context(), e)
	if err != nil {
		return err
	}
	before := shown(c.bkt)
	change.Effects, err = do()
	change.End(before, shown(c.bkt), err)
	return err
}

// loggedPolicy returns the policy of a bucket as the audit log has it, nil without one.
func loggedPolicy(b *cluster.Bucket) any {
	doc := attr(b.Attrs, cluster.AttrPolicy)
	if doc == nil {
		return nil
	}
	if len(doc) <= maxPolicy {
		return json.RawMessage(doc)
	}
	// The policy is too long for the audit log, which gets its hash and size instead.
	sum := sha256.Sum256(doc)
	return map[string]any{"sha256": hex.EncodeToString(sum[:]), "bytes": len(doc)}
}
