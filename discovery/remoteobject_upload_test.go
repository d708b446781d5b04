package discovery

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/base/hold"
	"ostor/internal/base/hold/holdtest"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// slowObjects is an object server whose uploads take answerWithin.
type slowObjects struct {
	cluster.ObjectServer
	ignoresPings *atomic.Bool // pings get no answer
}

func (s slowObjects) Ping(ctx context.Context) error {
	if !s.ignoresPings.Load() {
		return nil
	}
	<-ctx.Done()
	return fault.Wrap(fault.Unavailable, ctx.Err(), "rpc")
}

// CreateObject discards the body, and answers only after answerWithin.
func (s slowObjects) CreateObject(ctx context.Context, _ cluster.ObjectID, size int64, body io.Reader) (
	cluster.ObjectInfo, error,
) {
	if _, err := io.Copy(io.Discard, body); err != nil {
		return cluster.ObjectInfo{}, err
	}
	return cluster.ObjectInfo{Size: size}, pause.For(ctx, answerWithin)
}

// keptBody is the body of an upload. hasCopy says whether it could be sent again.
type keptBody struct {
	io.Reader
	hasCopy bool
}

func (b keptBody) HasCopy() bool { return b.hasCopy }

// TestUploadLeavesOnlyASilentServer checks that a slow upload moves to another object server only
// if its server answers no pings, its bytes can be sent again, and there is another server.
func TestUploadLeavesOnlyASilentServer(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name                  string
		servers               int
		ignoresPings, hasCopy bool
		leaves                bool
	}{
		{name: "the server is silent", servers: 2, ignoresPings: true, hasCopy: true, leaves: true},
		{name: "the server is only slow", servers: 2, hasCopy: true},
		{name: "the bytes have no copy", servers: 2, ignoresPings: true},
		{name: "there is no other server", servers: 1, ignoresPings: true, hasCopy: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			fsys := memfs.New()
			v := mustCreate(t, fsys, 1, test.servers)
			id := v.Objects()[0]
			// The server runs as generation 1, at the address "first".
			start(t, fsys, id, 1, "first")
			var ignoresPings atomic.Bool
			ignoresPings.Store(test.ignoresPings)
			topology := open(t, Options{FS: fsys, Volume: v.ID,
				DialObject: func(context.Context, Owner, cluster.ServiceID) (cluster.ObjectServer, error) {
					return slowObjects{ignoresPings: &ignoresPings}, nil
				}})
			server, _ := topology.ObjectServer(id)
			ctx := hold.With(t.Context(), &holdtest.Request{For: holdFor})

			begin := time.Now()
			_, err := server.CreateObject(ctx, cluster.ObjectID{1}, 1, keptBody{strings.NewReader("x"), test.hasCopy})
			took := time.Since(begin)
			leftInTime := errors.Is(err, hold.ErrAgain) && took <= 1500*time.Millisecond
			if test.leaves && !leftInTime {
				t.Errorf("%s: got %v after %v, want hold.ErrAgain within 1.5 s", test.name, err, took)
			}
			if !test.leaves && err != nil {
				t.Errorf("%s: got %v after %v, want the upload to stay", test.name, err, took)
			}
		})
	}
}

// TestUploadCountsTheSilenceBeforeItsStart models a request that first waits for the name server of
// a lost host, and then begins an upload to the same host. The two waits must not add up.
func TestUploadCountsTheSilenceBeforeItsStart(t *testing.T) {
	t.Parallel()
	const readsWaitFor = 1350 * time.Millisecond // how long the request waits for the name server
	// Lose the host at different times between two polls, because the polls send the pings.
	for sincePoll := time.Millisecond; sincePoll < time.Second; sincePoll += 100 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			fsys := memfs.New()
			v := mustCreate(t, fsys, 1, 2) // one name server and two object servers
			id := v.Objects()[0]
			// The server runs as generation 1, at the address "first".
			start(t, fsys, id, 1, "first")
			var ignoresPings atomic.Bool
			topology := open(t, Options{FS: fsys, Volume: v.ID,
				DialObject: func(context.Context, Owner, cluster.ServiceID) (cluster.ObjectServer, error) {
					return slowObjects{ignoresPings: &ignoresPings}, nil
				}})
			server, _ := topology.ObjectServer(id)
			upload := func() error {
				ctx := hold.With(t.Context(), &holdtest.Request{For: holdFor})
				// The value true says that the body has a copy, so the upload can be sent again.
				_, err := server.CreateObject(ctx, cluster.ObjectID{1}, 1, keptBody{strings.NewReader("x"), true})
				return err
			}
			// The first upload connects to the server, so that the polls ping the server. Then the
			// host is lost.
			must.Succeed(t, upload())
			time.Sleep(sincePoll)

			ignoresPings.Store(true)
			lost := time.Now()
			time.Sleep(readsWaitFor)
			err := upload()
			if took := time.Since(lost); !errors.Is(err, hold.ErrAgain) || took >= 2*time.Second {
				t.Errorf("lost %v after a poll: got %v after %v, want hold.ErrAgain within 2 s", sincePoll, err, took)
			}
		})
	}
}
