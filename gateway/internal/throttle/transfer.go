package throttle

import (
	"context"
	"io"
	"time"

	"ostor/internal/base/pause"
)

// Direction says which way the bytes of a transfer move. Each direction is limited separately.
type Direction string

// The directions, seen from the gateway.
const (
	In  Direction = "in"
	Out Direction = "out"
)

// Transfer describes the body of a request or a reply with a limited bandwidth.
type Transfer struct {
	Of        Subject
	Direction Direction
	Rate      int64 // bytes a second, for all transfers of the subject together
	Client    Client
}

// Client is the other end of a transfer.
type Client interface {
	// Excuse is called before each wait for bandwidth, so that the wait does not count as a stall
	// of the client.
	Excuse()
}

// Pace slows one transfer down to one limit of bandwidth.
type Pace struct {
	ctx    context.Context // the context of the request
	rates  *rates
	of     rateOf
	rate   float64
	client Client
	waited time.Duration // the total time spent waiting for bandwidth
}

// Begin starts a transfer, which [Paces.End] must end. It refuses the transfer, and returns how
// long to wait, if earlier transfers are too far ahead of the limit, or if too many run already.
func (t *Throttle) Begin(ctx context.Context, tr Transfer) (p Pace, wait time.Duration) {
	r := &t.rates
	of := rateOf{tr.Of, string(tr.Direction)}
	// The debt is the number of bytes by which earlier transfers are ahead of the limit. Dividing
	// it by the rate gives the time until they are within the limit again.
	if debtSeconds := r.debt(of, r.clock()) / float64(tr.Rate); debtSeconds > maxDebt {
		return p, time.Duration(debtSeconds * float64(time.Second))
	}
	if !r.beginTransfer(of) {
		return p, time.Second
	}
	return Pace{ctx: ctx, rates: r, of: of, rate: float64(tr.Rate), client: tr.Client}, 0
}

// Paces are all limits of one transfer: the user's and the bucket's.
type Paces []Pace

// Piece returns how many bytes to move between two calls of Moved. With small pieces, many slow
// transfers share a small limit evenly.
func (ps Paces) Piece() int {
	// A piece is what the lowest limit allows in a twentieth of a second, within these bounds.
	const least, most = 4 << 10, 64 << 10
	piece := most
	for i := range ps {
		piece = min(piece, max(least, int(ps[i].rate/20)))
	}
	return piece
}

// Moved charges n transferred bytes to each limit. It then waits until the transfer is within all
// limits again, or the request ends.
func (ps Paces) Moved(n int) {
	for i := range ps {
		ps[i].moved(n)
	}
}

// Send writes p to w in small pieces, so that a transfer moves evenly.
func (ps Paces) Send(w io.Writer, p []byte) (n int, err error) {
	piece := ps.Piece()
	for n < len(p) && err == nil {
		var m int
		m, err = w.Write(p[n:min(n+piece, len(p))])
		n += m
		ps.Moved(m)
	}
	return n, err
}

// Waited returns how long the transfer has waited in all, and the subject and rate of the limit
// that it has waited for longest.
func (ps Paces) Waited() (total time.Duration, most Transfer) {
	var longest time.Duration
	for i := range ps {
		p := &ps[i]
		total += p.waited
		if p.waited > longest {
			longest = p.waited
			most = Transfer{Of: p.of.Subject, Rate: int64(p.rate)}
		}
	}
	return total, most
}

// End ends the transfer.
func (ps Paces) End() {
	for i := range ps {
		ps[i].rates.endTransfer(ps[i].of)
	}
}

// moved charges n bytes to the limit's tokens, even if that leads into debt. Then it waits until
// the debt is paid off, or the request ends.
func (p *Pace) moved(n int) {
	r := p.rates
	r.mu.Lock()
	if s := r.m[p.of]; s != nil {
		s.left -= float64(n)
		s.used += float64(n)
	}
	r.mu.Unlock()
	for {
		// Taking 0 tokens succeeds as soon as there is no debt.
		wait := r.take(p.ctx, p.of, p.rate, 0)
		if wait == 0 {
			return
		}
		p.client.Excuse()
		begin := time.Now()
		err := pause.For(p.ctx, min(wait, time.Second))
		p.waited += time.Since(begin)
		if err != nil {
			return
		}
	}
}

// beginTransfer counts a transfer with a limited bandwidth. It returns false if maxTransfers share
// this limit already. Such transfers take long, and would otherwise use up the gateway's capacity
// for requests.
func (r *rates) beginTransfer(of rateOf) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.transfers[of] >= r.maxTransfers {
		return false
	}
	r.transfers[of]++
	return true
}

func (r *rates) endTransfer(of rateOf) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.transfers[of]--
	if r.transfers[of] == 0 {
		delete(r.transfers, of)
	}
}

// debt returns how many bytes this gateway's transfers have moved beyond the tokens that it has got
// for their limit. An old debt is forgiven.
func (r *rates) debt(of rateOf, now time.Time) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.m[of]; s != nil && now.Sub(s.at) < debtKept {
		return max(0, -s.left)
	}
	return 0
}
