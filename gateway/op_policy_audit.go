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

// policyLog writes changes of buckets' policies and other settings to the audit log. Customers make
// them. So it limits how much they add to the log, and how many of them wait for it beside
// operators.
//
// A gateway has one for policies, users and keys, and another one for the other settings of
// buckets. So a flood of new tags cannot keep a customer from revoking a key.
type policyLog struct {
	semaphore chan struct{}
	cost      float64       // of one change, in the unit of policyBurst
	wait      time.Duration // for a place

	mu   sync.Mutex
	left map[cluster.UserID]allowance
}

// allowance is how many changes a user may still make.
type allowance struct {
	changes float64
	at      time.Time
}

const (
	policyConcurrency = 4
	policyBurst       = 5000 // changes that a user can make at once
	policyRate        = 1    // changes a second after that
	settingCost       = 0.1  // in changes: the entry about another setting than the policy has no document
	policyWait        = time.Second
	settingWait       = 20 * time.Second // tools set up many buckets at once, and a mount can be slow
	noticeWait        = 3 * time.Second  // instead, if a change that hangs will be held and lose its place
	maxPolicy         = 2 << 10          // bytes of a policy; of longer ones the log has the hash
	maxAllowances     = 100_000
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

// take counts a change. It returns how long the user must wait, 0 if they may go on.
func (l *policyLog) take(user cluster.UserID, cost float64, now time.Time) (wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a, known := l.left[user]
	if !known {
		if len(l.left) >= maxAllowances {
			clear(l.left)
		}
		a = allowance{policyBurst, now}
	}
	a.changes = min(policyBurst, a.changes+now.Sub(a.at).Seconds()*policyRate)
	a.at = now
	if a.changes < cost {
		return max(time.Duration((cost-a.changes)/policyRate*float64(time.Second)), 1) // rounding must not admit it
	}
	a.changes -= cost
	l.left[user] = a
	return 0
}

// admit waits until the caller may add a change to the audit log. done follows the change.
func (l *policyLog) admit(c *call) (done func(), err error) {
	if wait := l.take(c.who.user, l.cost, c.g.clock()); wait > 0 {
		return nil, c.retryAfter(wait, errManyChanges)
	}
	wait := l.wait
	if r := hold.Of(c.r.Context()); c.admission.held.IsAside() && r != nil { // all that have woken come at once
		wait = max(wait, r.Limit(), noticeWait)
	} else if r != nil {
		wait = max(wait, noticeWait)
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case l.semaphore <- struct{}{}:
		return c.admission.held.Lend(func() { <-l.semaphore }), nil
	case <-timer.C:
		return nil, errAuditBusy // not retryAfter: no limit of the user refuses it
	case <-c.r.Context().Done():
		return nil, c.r.Context().Err()
	}
}

// auditedChange makes a change of the request's bucket between two lines of the audit log. do
// returns what it has altered, or may have altered in spite of its error.
func (g *Gateway) auditedChange(c *call, do func() ([]footprint.Effect, error)) error {
	if c.g.plane.Manager == nil || c.g.plane.Manager.Audit == nil {
		_, err := do()
		return err
	}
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
	sum := sha256.Sum256(doc)
	return map[string]any{"sha256": hex.EncodeToString(sum[:]), "bytes": len(doc)}
}
