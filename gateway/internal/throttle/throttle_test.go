package throttle

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// volume is a fake volume with one name server. It reports the usage of one bucket, and keeps a
// token bucket for each rate limit.
type volume struct {
	cluster.Topology
	cluster.NameServer
	stored    int64
	down      bool
	questions int // counts the calls to the name server
	budgets   map[string]*budget
}

type budget struct {
	left float64
	at   time.Time
}

// TakeRates serves only claims[0], from a token bucket that holds up to a second's worth of tokens.
func (v *volume) TakeRates(_ context.Context, claims []cluster.RateClaim) ([]cluster.RateGrant, error) {
	v.questions++
	if v.down {
		return nil, fault.New(fault.Unavailable, "down")
	}
	c := claims[0]
	b := v.budgets[c.Of]
	if b == nil {
		b = new(budget)
		v.budgets[c.Of] = b
	}
	b.left = min(c.Rate, b.left+c.Rate*time.Since(b.at).Seconds())
	b.at = time.Now()
	var g cluster.RateGrant
	if b.left >= c.Least {
		g.Got = min(c.Want, b.left)
	}
	b.left -= g.Got
	if g.Got < c.Want {
		g.Wait = 10 * time.Millisecond
	}
	return []cluster.RateGrant{g}, nil
}

func (v *volume) Usage(context.Context, cluster.UsageRequest) ([]cluster.Usage, error) {
	v.questions++
	if v.down {
		return nil, fault.New(fault.Unavailable, "down")
	}
	usage := make([]cluster.Usage, 1)
	usage[0].Classes[0].Bytes = v.stored
	return usage, nil
}

func (v *volume) Shares(cluster.BucketID) ([]cluster.Share, error) {
	return []cluster.Share{{NameServer: v}}, nil
}

func (v *volume) NameServerOfRecord(string) (cluster.NameServer, error) { return v, nil }

var box = Subject{Bucket: 7}

// inBubble runs a test under the fake clock of synctest, with a Throttle that allows two transfers
// at a time under one limit.
func inBubble(t *testing.T, test func(*testing.T, *volume, *Throttle)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		v := &volume{budgets: map[string]*budget{}}
		test(t, v, New(v, time.Now, 2*transferShare))
	})
}

// TestQuota checks that running requests count against a quota, and that room becomes free again
// when a request fails or objects are deleted.
func TestQuota(t *testing.T) {
	inBubble(t, func(t *testing.T, v *volume, th *Throttle) {
		// reserve asks for bytes under a quota of 1000. It checks the usage before the request, and
		// whether the request fits.
		reserve := func(bytes, wantUsed int64, want bool) []Reservation {
			t.Helper()
			r, used, ok := th.Reserve(t.Context(), box, limits.Quota{Bytes: 1000}, limits.Quota{Bytes: bytes})
			if ok != want || used.Bytes != wantUsed {
				t.Fatalf("%d bytes: got %t with %d used, want %t with %d", bytes, ok, used.Bytes, want, wantUsed)
			}
			return []Reservation{r}
		}
		const stored, failed = true, false

		// A running request takes room, until it fails.
		v.stored = 100
		running := reserve(600, 100, true)
		reserve(301, 700, false)
		th.Release(running, failed)

		// Requests that fit into the quota are counted without a call to the name server.
		asked := v.questions
		th.Release(reserve(300, 100, true), stored)
		th.Release(reserve(600, 400, true), stored)
		if v.questions != asked {
			t.Error("requests that fit have asked the name server")
		}

		// The quota is full, until somebody deletes the objects.
		v.stored = 1000
		reserve(1, 1000, false)
		v.stored = 0
		reserve(1000, 0, true)
	})
}

// TestRequestRate sends ten times as many requests as a limit allows. Without the name server, a
// gateway that has never had an answer allows a tenth of the limit.
func TestRequestRate(t *testing.T) {
	const rate, seconds = 100, 20
	// In each case, the limit divided by "share" is the rate that must be allowed.
	for name, share := range map[string]int{"name server up": 1, "name server down": 10} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, v *volume, th *Throttle) {
				v.down = share > 1
				allowed := 0
				for range 10 * rate * seconds {
					if th.Request(t.Context(), box, "get", rate) == 0 {
						allowed++
					}
					time.Sleep(time.Second / (10 * rate))
				}
				if want := rate * seconds / share; allowed < want*8/10 || allowed > want*11/10 {
					t.Errorf("%d requests were allowed, want about %d", allowed, want)
				}
				if th.Request(t.Context(), box, "put", rate) != 0 {
					t.Error("another kind of request shares the budget")
				}
			})
		})
	}
}

// excuses is a Client that counts how often a transfer waits for bandwidth.
type excuses int

func (e *excuses) Excuse() { *e++ }

// TestTransfers checks the speed of a limited transfer, and how many can run at once.
func TestTransfers(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *volume, th *Throttle) {
		const rate, seconds = 100 << 10, 20
		var waits excuses
		// begin starts a download, and reports whether it was allowed.
		begin := func() (Paces, bool) {
			p, wait := th.Begin(t.Context(), Transfer{Of: box, Direction: Out, Rate: rate, Client: &waits})
			return Paces{p}, wait == 0
		}

		// Sending 20 seconds' worth of bytes must take about 20 seconds.
		first, _ := begin()
		start := time.Now()
		if n, err := first.Send(io.Discard, make([]byte, rate*seconds)); n != rate*seconds || err != nil {
			t.Fatalf("sent %d bytes: %v", n, err)
		}
		if took := time.Since(start).Seconds(); took < seconds-2 || took > seconds+1 || waits == 0 {
			t.Errorf("the transfer took %.1f s with %d waits, want about %d s", took, waits, seconds)
		}

		// Only two transfers may run at once.
		if _, ok := begin(); !ok {
			t.Error("a second transfer is refused")
		}
		if _, ok := begin(); ok {
			t.Error("a third transfer is allowed")
		}
		first.End()
		if _, ok := begin(); !ok {
			t.Error("a transfer is refused after the first one has ended")
		}
	})
}
