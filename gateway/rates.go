package gateway

import (
	"context"
	"fmt"
	"io"
	"math"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"ostor/gateway/access"
	"ostor/gateway/account"
	"ostor/gateway/limits"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/pause"
)

// rates hold the requests and bytes of users and buckets to their limits, in the whole cluster. A
// name server has the budget of each limit. A gateway takes from it what it needs for the next
// tenth of a second. So most requests ask nobody.
//
// While the name server does not answer, a gateway goes on with the rate that it got before, or
// with a tenth of the limit if that is more.
type rates struct {
	flight singleflight.Group

	mu        sync.Mutex
	m         map[rateOf]*share
	transfers map[rateOf]int64 // that share a limited bandwidth now
}

// rateOf names a budget.
type rateOf struct {
	bucket cluster.BucketID
	user   cluster.UserID
	kind   string
}

func (of rateOf) String() string { return fmt.Sprintf("%s/%s/%s", of.bucket, of.user, of.kind) }

// share is what this gateway has of a budget.
type share struct {
	left    float64   // below 0 after a transfer that was too fast
	at      time.Time // of the last answer
	none    time.Time // the budget is empty until then
	alone   time.Time // the name server does not answer: do not ask before
	waiting float64   // what requests need that wait for an answer
	used    float64   // since at
	demand  float64   // used a second, lately
	got     float64   // granted a second, lately
}

const (
	rateAhead   = 100 * time.Millisecond // a gateway takes budget for so long in advance
	rateKept    = time.Second            // unused budget is lost after this time
	debtKept    = 10 * time.Second       // and so are the bytes of a transfer that was too fast
	rateTimeout = time.Second
	rateAlone   = 5 * time.Second
	rateTries   = 10
	maxDebt     = 5 // seconds; above it, transfers are refused

	transferShare = 8 // transfers that share a limited bandwidth use one slot in this many, at most

	maxShares = 100_000
)

// kindOf returns the limit that applies to a request, and its name.
func kindOf(r *limits.Operations, c class) (float64, string) {
	own := [classCount]float64{classGet: r.Get, classPut: r.Put, classList: r.List, classDelete: r.Delete}[c]
	if own > 0 {
		return own, classNames[c]
	}
	return r.Default, "default"
}

// limitRates returns s3.ErrSlowDown when the caller or the bucket has used up its limit. It also
// prepares the limits of bandwidth.
//
// If limits cannot be read, there are none: nobody should be refused because of a server that the
// request does not need.
func (c *call) limitRates() error {
	if c.who.service != nil { // a slow transfer would delay the others
		return nil
	}
	if !c.who.anonymous {
		if l, err := c.limitsOf(c.who.user); err == nil {
			if err := c.limitTo(&l.User, rateOf{user: c.who.user}); err != nil {
				return err
			}
		}
	}
	if c.bkt == nil || c.decision.Effect != access.Allowed {
		return nil // limitBucket follows when the object, the upload or the keys in the body have decided
	}
	return c.limitBucket()
}

// limitBucket applies the limits of the bucket, once for each request. Only requests that are
// allowed count: otherwise strangers could use up the limits.
func (c *call) limitBucket() error {
	c.bucketLimit.once.Do(func() {
		var defaults limits.Limits
		if l, err := c.limitsOf(c.bkt.Owner); err == nil {
			defaults = l.Bucket
		}
		own := c.settings.Limits.Values(&defaults)
		c.bucketLimit.err = c.limitTo(&own, rateOf{bucket: c.bkt.ID})
	})
	return c.bucketLimit.err
}

// limitsOf returns the limits of a user. It remembers the last answer.
func (c *call) limitsOf(user cluster.UserID) (account.Effective, error) {
	if c.limitsUser == user && user != 0 {
		return c.userLimits, nil
	}
	l, err := c.g.accounts.Limits(c.r.Context(), user)
	if err == nil {
		c.limitsUser, c.userLimits = user, l
	}
	return l, err
}

// limitTo applies the limits of a user or a bucket.
func (c *call) limitTo(l *limits.Values, of rateOf) error {
	if l.Operations == (limits.Operations{}) && l.Bandwidth == (limits.Bandwidth{}) {
		return nil
	}
	var rate float64
	if rate, of.kind = kindOf(&l.Operations, c.op.class); rate > 0 {
		if wait := c.g.rates.take(c.r.Context(), c.g, of, rate, 1); wait > 0 {
			return c.slowDown(of, wait)
		}
	}
	// Only the bytes of objects are limited. Small replies would wait for large transfers.
	var bytes int64
	var paces *[]pace
	switch c.op.class {
	case classGet:
		of.kind, bytes, paces = "out", l.Out, &c.w.paces
	case classPut:
		of.kind, bytes, paces = "in", l.In, &c.body.paces
	}
	if bytes == 0 {
		return nil
	}
	if debt := c.g.rates.debt(of, c.g.clock()) / float64(bytes); debt > maxDebt {
		return c.slowDown(of, time.Duration(debt*float64(time.Second)))
	}
	if !c.g.rates.beginTransfer(of, c.g.slots/transferShare) {
		return c.slowDown(of, time.Second)
	}
	*paces = append(*paces, pace{c, of, float64(bytes)})
	return nil
}

// beginTransfer counts a transfer with a limited bandwidth. It returns false when there are most of
// them already. They take long, and each has one of the slots that all requests need.
func (r *rates) beginTransfer(of rateOf, most int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.transfers[of] >= most {
		return false
	}
	if r.transfers == nil {
		r.transfers = map[rateOf]int64{}
	}
	r.transfers[of]++
	return true
}

// endTransfers ends what beginTransfer has counted for the request.
func (c *call) endTransfers() {
	if len(c.w.paces)+len(c.body.paces) == 0 {
		return
	}
	r := &c.g.rates
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, paces := range [...][]pace{c.w.paces, c.body.paces} {
		for i := range paces {
			if r.transfers[paces[i].of]--; r.transfers[paces[i].of] == 0 {
				delete(r.transfers, paces[i].of)
			}
		}
	}
}

// slowDown returns s3.ErrSlowDown and tells the client when to try again.
func (c *call) slowDown(of rateOf, wait time.Duration) error {
	c.limited = true
	c.errorHeader("Retry-After", strconv.FormatFloat(math.Ceil(wait.Seconds()), 'f', 0, 64))
	what := "bucket"
	if of.user != 0 {
		what = "user"
	}
	return s3.ErrSlowDown.With("The limit of this " + what + " for requests or bandwidth is reached. Try again later.")
}

// take takes n from a budget. It returns 0, or when to try again.
func (r *rates) take(ctx context.Context, g *Gateway, of rateOf, rate, n float64) (wait time.Duration) {
	for range rateTries {
		if wait = r.takeHere(of, n, g.clock()); wait != askServer {
			return wait
		}
		r.refill(ctx, g, of, rate, n)
	}
	return rateAhead // so many others were faster each time
}

// askServer says that the name server must be asked.
const askServer time.Duration = -1

// takeHere takes n from what this gateway has of a budget.
func (r *rates) takeHere(of rateOf, n float64, now time.Time) (wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.m[of]
	switch {
	case s == nil:
		return askServer
	case s.has(n, now):
		s.left -= n
		s.used += n
		return 0
	case now.Before(s.none):
		return s.none.Sub(now)
	}
	return askServer
}

func (s *share) has(n float64, now time.Time) bool {
	return s.left >= n && s.left >= 0 && now.Sub(s.at) < rateKept
}

// debt returns how many bytes were moved too fast.
func (r *rates) debt(of rateOf, now time.Time) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.m[of]; s != nil && now.Sub(s.at) < debtKept {
		return max(0, -s.left)
	}
	return 0
}

// refill takes more of a budget from its name server. Requests that come meanwhile wait for the
// same answer.
func (r *rates) refill(ctx context.Context, g *Gateway, of rateOf, rate, n float64) {
	r.mu.Lock()
	s := r.m[of]
	if s == nil {
		r.makeRoom(g.clock())
		s = &share{}
		r.m[of] = s
	}
	s.waiting += n
	r.mu.Unlock()
	_, _, _ = r.flight.Do(of.String(), func() (any, error) {
		r.ask(ctx, g, of, s, rate, n)
		return nil, nil
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	s.waiting -= n
}

// makeRoom drops shares that were not used lately, when there are too many. The next request asks
// the name server again.
func (r *rates) makeRoom(now time.Time) {
	if r.m == nil {
		r.m = map[rateOf]*share{}
	}
	if len(r.m) < maxShares {
		return
	}
	for of, s := range r.m {
		if now.Sub(s.at) > debtKept && s.waiting == 0 {
			delete(r.m, of)
		}
	}
	if len(r.m) >= maxShares {
		r.m = map[rateOf]*share{}
	}
}

// ask asks the name server for a share.
func (r *rates) ask(ctx context.Context, g *Gateway, of rateOf, s *share, rate, n float64) {
	now := g.clock()
	r.mu.Lock()
	if s.has(n, now) { // the answer to another request was enough
		r.mu.Unlock()
		return
	}
	since := now.Sub(s.at)
	switch {
	case since >= debtKept:
		s.left = 0
	case since >= rateKept:
		s.left = min(s.left, 0)
	}
	seconds := max(since, time.Millisecond).Seconds()
	weight := min(seconds, 1) // of the new figure
	s.demand += (s.used/seconds - s.demand) * weight
	s.used = 0
	claim := cluster.RateClaim{Of: of.String(), Rate: rate}
	if n > 0 { // half a request is useless, but a part of a debt is not
		claim.Least = max(0, n-s.left)
	}
	claim.Want = max(claim.Least, s.waiting-s.left) + s.demand*rateAhead.Seconds()
	alone := now.Before(s.alone)
	r.mu.Unlock()

	var grant cluster.RateGrant
	var err error
	if !alone {
		grant, err = g.claim(ctx, claim)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now = g.clock()
	switch {
	case alone || err != nil:
		if err != nil {
			s.alone = now.Add(rateAlone)
		}
		grant = ownGrant(&claim, max(s.got, rate/10), since)
	default:
		s.got += (grant.Got/seconds - s.got) * weight
	}
	s.left += grant.Got
	if grant.Got > 0 || !alone && err == nil {
		s.at = now
	}
	if s.left < n || s.left < 0 || grant.Wait > 0 {
		s.none = now.Add(max(min(grant.Wait, rateAhead), time.Millisecond))
	}
}

// ownGrant is the answer to a claim when the name server has none. rate is for this gateway alone.
func ownGrant(c *cluster.RateClaim, rate float64, since time.Duration) cluster.RateGrant {
	budget := min(rate*since.Seconds(), max(rate, 1))
	if budget < c.Least {
		return cluster.RateGrant{Wait: time.Duration((c.Least - budget) / rate * float64(time.Second))}
	}
	return cluster.RateGrant{Got: min(c.Want, budget), Wait: rateAhead}
}

// claim asks the name server that has a budget.
func (g *Gateway) claim(ctx context.Context, c cluster.RateClaim) (cluster.RateGrant, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rateTimeout)
	defer cancel()
	ns, err := g.topology.NameServerOfRecord("/rates/" + c.Of)
	if err != nil {
		return cluster.RateGrant{}, err
	}
	grants, err := ns.TakeRates(ctx, []cluster.RateClaim{c})
	if err != nil {
		return cluster.RateGrant{}, err
	}
	return grants[0], nil
}

// pace slows a transfer down to a limit of bandwidth.
type pace struct {
	c    *call
	of   rateOf
	rate float64
}

// pieceOf returns how many bytes are moved between two looks at the budgets. With small pieces,
// many slow transfers share a small limit evenly.
func pieceOf(paces []pace) int {
	const least, most = 4 << 10, 64 << 10
	piece := most
	for i := range paces {
		piece = min(piece, max(least, int(paces[i].rate/20)))
	}
	return piece
}

// moved takes n bytes from the budget, and waits while it is empty.
func (p *pace) moved(n int) {
	r := &p.c.g.rates
	r.mu.Lock()
	if s := r.m[p.of]; s != nil {
		s.left -= float64(n)
		s.used += float64(n)
	}
	r.mu.Unlock()
	for {
		wait := r.take(p.c.r.Context(), p.c.g, p.of, p.rate, 0)
		if wait == 0 {
			return
		}
		if progress := &p.c.body.progress; progress.rc != nil && p.c.body.end.IsZero() {
			progress.extend(time.Now()) // the client does not stall
		}
		if pause.For(p.c.r.Context(), min(wait, time.Second)) != nil {
			return
		}
	}
}

// writePaced writes p in small pieces, so that a transfer moves evenly.
func writePaced(w io.Writer, p []byte, paces []pace) (n int, err error) {
	piece := pieceOf(paces)
	for n < len(p) && err == nil {
		var m int
		m, err = w.Write(p[n:min(n+piece, len(p))])
		n += m
		for i := range paces {
			paces[i].moved(m)
		}
	}
	return n, err
}
