package gateway

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/proxies"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// outage is a fake cluster in which the calls of one method wait until the outage ends. It imitates
// package discovery, which lets calls wait while their service moves to another host.
type outage struct {
	*fakeCluster
	call atomic.Value  // the name of the method that waits, as a string
	over chan struct{} // closed when the outage ends

	// sent makes the waiting calls behave as if they had already been sent to a server that does
	// not answer. Such a call does not notice that the client has gone. It ends only with the
	// outage, its context or the time limit.
	sent bool
}

// outageService is the id of the service for which the calls of an outage wait.
const outageService = 0x0800000000000007

// wait blocks until the outage ends, if the outage affects the method that is named call. It
// returns fault.Unavailable if the request may not be held, reaches its time limit, or is
// cancelled.
func (o *outage) wait(ctx context.Context, call string) error {
	select {
	case <-o.over:
		return nil
	default:
	}
	if o.call.Load() != call {
		return nil
	}

	// Register the request as held, as package discovery would.
	request := hold.Of(ctx)
	if request == nil || !request.Begin(outageService) {
		return fault.Unavailable
	}
	defer request.End(outageService)
	gone := request.Gone()
	// A call that is already under way does not end when the client leaves.
	if o.sent {
		gone = nil // A nil channel never becomes ready.
	}
	select {
	case <-o.over:
		return nil
	case <-time.After(request.Limit() - request.Waited(time.Now())):
	case <-gone:
	case <-ctx.Done():
	}
	return fault.Unavailable
}

// server returns the cluster's only name server, wrapped so that the outage affects its calls.
func (o *outage) server() outageNames { return outageNames{o.names[0], o} }

func (o *outage) NameServerOfBucket(string) (cluster.NameServer, error)  { return o.server(), nil }
func (o *outage) KeysFor(cluster.BucketID, string) (cluster.Keys, error) { return o.server(), nil }
func (o *outage) EachNameServer(f func(cluster.NameServer) error) error  { return f(o.server()) }

// outageNames is a name server whose calls wait for the end of an outage.
type outageNames struct {
	*fakeNames
	*outage
}

func (n outageNames) GetBucket(ctx context.Context, name string) (cluster.Bucket, error) {
	if err := n.wait(ctx, "GetBucket"); err != nil {
		return cluster.Bucket{}, err
	}
	return n.fakeNames.GetBucket(ctx, name)
}

func (n outageNames) UpdateBucket(ctx context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	if err := n.wait(ctx, "UpdateBucket"); err != nil {
		return b, err
	}
	time.Sleep(time.Millisecond) // The pause lets concurrent changes overlap.
	return n.fakeNames.UpdateBucket(ctx, b)
}

// CreateBucket waits during an outage of this method, and then creates the bucket.
func (n outageNames) CreateBucket(ctx context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	if err := n.wait(ctx, "CreateBucket"); err != nil {
		return b, err
	}
	return n.fakeNames.CreateBucket(ctx, b)
}

func (n outageNames) HoldBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch) error {
	if err := n.wait(ctx, "HoldBucket"); err != nil {
		return err
	}
	return n.fakeNames.HoldBucket(ctx, id, epoch)
}

func (n outageNames) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	if err := n.wait(ctx, "CreateEntry"); err != nil {
		return cluster.Entry{}, err
	}
	return n.fakeNames.CreateEntry(ctx, r)
}

// gatewayWithOutage returns a gateway with the bucket "box", and its cluster. The gateway's calls
// of the named method wait until the outage ends.
func gatewayWithOutage(t *testing.T, call string, o Options) (*Gateway, *outage) {
	t.Helper()
	const nameServers = 1
	fake := &outage{fakeCluster: newFake(nameServers), over: make(chan struct{})}
	fake.call.Store(call)
	fake.buckets["box"] = cluster.Bucket{Name: "box", ID: 7, Owner: 1, Epoch: 1}
	o.Topology = fake
	o.EmbedBytes = -1 // Embed no objects in the name server.
	o.Accounts = fakeAccounts{alice: {AccessKey: alice, Secret: "alice's secret", UserID: 1}}
	g, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return g, fake
}

// signedBytes returns an HTTP request that alice has signed, as it is sent over a connection.
func signedBytes(g *Gateway, method, target, body string) []byte {
	r := httptest.NewRequest(method, "http://h"+target, strings.NewReader(body))
	cred, _ := g.lookup(context.Background(), alice)
	sign(r, r.URL.Path, r.URL.RawQuery, alice, cred, body)
	var b bytes.Buffer
	_ = r.Write(&b) // Writing to memory cannot fail.
	return b.Bytes()
}

// overPipe sends a request over a new connection to the listener l, and returns the status of the
// reply. It returns 0 if there is no reply.
func overPipe(l *pipes, request []byte) int {
	conn, _ := l.dial()
	defer func() { _ = conn.Close() }()
	go func() { _, _ = conn.Write(request) }() // A failed write shows as a missing reply.
	reply, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0
	}
	_, _ = io.Copy(io.Discard, reply.Body)
	_ = reply.Body.Close()
	return reply.StatusCode
}

// servePipes serves a gateway on connections in memory.
func servePipes(g *Gateway) (*pipes, *Server) {
	l := &pipes{conns: make(chan net.Conn, 1), done: make(chan struct{})}
	return l, Serve(l, g)
}

// TestHeldBucketOfDeletedAccount deletes an account while its CreateBucket waits for a name server.
// The request must then be refused, and leave no bucket.
func TestHeldBucketOfDeletedAccount(t *testing.T) {
	t.Parallel()
	for deleted, want := range map[bool]int{false: 200, true: 403} {
		synctest.Test(t, func(t *testing.T) {
			g, outage := gatewayWithOutage(t, "CreateBucket", Options{HoldFor: time.Minute})
			listener, server := servePipes(g)
			status := make(chan int)
			const body = ""
			request := signedBytes(g, "PUT", "/new", body)
			go func() { status <- overPipe(listener, request) }()

			// Let the request wait for half of the time for which it may be held.
			time.Sleep(30 * time.Second)
			if deleted {
				synctest.Wait()
				clear(g.accounts.(fakeAccounts))
			}
			close(outage.over)
			got := <-status
			if err := server.Shutdown(context.Background()); err != nil {
				t.Error(err)
			}
			_, exists := outage.buckets["new"]
			wantExists := !deleted
			if got != want || exists != wantExists {
				t.Errorf("account deleted: %t: got %d, and the bucket exists: %t", deleted, got, exists)
			}
		})
	}
}

// TestHeldRequests keeps a service unavailable for longer than all timeouts of connections, bodies
// and commits. Requests must wait until the service is back or Options.HoldFor has passed. They
// must not block other requests meanwhile, although the gateway may run only two at once.
func TestHeldRequests(t *testing.T) {
	t.Parallel()
	const versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
	const outageTime = 140 * time.Second
	for _, tc := range []struct {
		name, call, method, target, body string        // call is the name server's method that waits
		requests                         int           // how many clients send the request at once
		limit                            time.Duration // the longest time for which a request is held
		want                             int           // the status of the replies
	}{
		{"unread small body", "GetBucket", "PUT", "/box/key", strings.Repeat("x", 50<<10), 20, hold.MaxLimit, 200},
		{"unread large body", "GetBucket", "PUT", "/box/key", strings.Repeat("x", 200<<10), 20, hold.MaxLimit, 200},
		{"commit", "CreateEntry", "PUT", "/box/key", "x", 20, hold.MaxLimit, 200},
		{"changes of a bucket", "UpdateBucket", "PUT", "/box?versioning", versioning, 50, hold.MaxLimit, 200},
		{"deletion of a bucket", "HoldBucket", "DELETE", "/box", "", 1, hold.MaxLimit, 204},
		{"deletion that times out", "HoldBucket", "DELETE", "/box", "", 1, 50 * time.Second, 503},
		{"timeout", "GetBucket", "PUT", "/box/key", strings.Repeat("x", 50<<10), 20, 100 * time.Second, 503},
		{"switched off", "GetBucket", "GET", "/box/key", "", 1, 0, 503},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, outage := gatewayWithOutage(t, tc.call, Options{HoldFor: tc.limit, Limits: Limits{Requests: 2}})
				listener, server := servePipes(g)

				// Each client must get its reply when the outage ends or the limit is reached,
				// whichever comes first.
				var clients sync.WaitGroup
				begun := time.Now()
				for range tc.requests {
					clients.Go(func() {
						status := overPipe(listener, signedBytes(g, tc.method, tc.target, tc.body))
						late := time.Since(begun) - min(tc.limit, outageTime)
						if status != tc.want || late.Abs() > time.Second {
							t.Errorf("got %d after %v, want %d", status, time.Since(begun), tc.want)
						}
					})
				}

				// During the outage, all these requests are held, but a ListBuckets is answered.
				time.Sleep(10 * time.Second)
				if n := g.Held()[outageService]; tc.limit > 0 && n != tc.requests {
					t.Errorf("%d requests are held, want %d", n, tc.requests)
				}
				if status := overPipe(listener, signedBytes(g, "GET", "/", "")); status != 200 {
					t.Errorf("a request that needs no wait got %d", status)
				}
				time.Sleep(outageTime - time.Since(begun))
				close(outage.over)
				clients.Wait()
				if err := server.Shutdown(context.Background()); err != nil || g.admission.held.Len() != 0 {
					t.Errorf("%d requests are left: %v", g.admission.held.Len(), err)
				}
			})
		})
	}
}

// TestShutdownWithHeldRequests checks that a shutdown gives held requests the same grace period as
// running requests, and then answers them with 503.
func TestShutdownWithHeldRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const grace = 20 * time.Second
		g, _ := gatewayWithOutage(t, "CreateEntry", Options{HoldFor: time.Minute})
		l, server := servePipes(g)

		// The outage never ends. Begin the shutdown a second after the PUT below, which is held by
		// then.
		var stopping sync.WaitGroup
		stopping.Go(func() {
			time.Sleep(time.Second)
			ctx, cancel := context.WithTimeout(context.Background(), grace)
			defer cancel()
			if server.Shutdown(ctx) == nil {
				t.Error("Shutdown does not say that its time has ended")
			}
		})
		begun := time.Now()
		if status := overPipe(l, signedBytes(g, "PUT", "/box/key", "x")); status != 503 || time.Since(begun) < grace {
			t.Errorf("got %d after %v", status, time.Since(begun))
		}
		stopping.Wait()
	})
}

// TestHeldClientLeaves checks that a held request ends when its client closes the connection. While
// the body is unread, net/http does not notice the closing, so the test tries each kind of
// connection. It also tries a request that waits in its commit, and one whose call is already under
// way.
func TestHeldClientLeaves(t *testing.T) {
	t.Parallel()
	// This server is started only to get a TLS certificate from it.
	certificates := httptest.NewTLSServer(nil)
	certificates.Close()
	trusted, err := proxies.Parse([]string{"127.0.0.1"}, string(proxies.ProxyProtocol))
	if err != nil {
		t.Fatal(err)
	}
	body := strings.Repeat("x", 10<<10)
	for _, kind := range []string{"plain", "TLS", "PROXY", "FastCGI", "commit", "under way"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()

			// By default the request waits for its bucket's record, before its body is read.
			o := Options{HoldFor: hold.MaxLimit}
			call := "GetBucket"
			switch kind {
			case "TLS":
				o.TLS = &tls.Config{Certificates: certificates.TLS.Certificates}
			case "PROXY":
				o.Proxies = trusted
			case "commit":
				call = "CreateEntry"
			}
			g, outage := gatewayWithOutage(t, call, o)
			outage.sent = kind == "under way"
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			server := Serve(l, g)
			conn, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}

			// Send a PUT in the protocol of this kind of connection.
			request := signedBytes(g, "PUT", "/box/key", body)
			switch kind {
			case "TLS":
				conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
			case "PROXY":
				request = append([]byte("PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n"), request...)
			case "FastCGI":
				request = fastCGIPut("/box/key", body)
			}
			if _, err := conn.Write(request); err != nil {
				t.Fatal(err)
			}

			waitUntilHeld := func(want int) {
				for end := time.Now().Add(time.Minute); g.Held()[outageService] != want; {
					time.Sleep(10 * time.Millisecond)
					if time.Now().After(end) {
						t.Fatalf("held are %v, want %d", g.Held(), want)
					}
				}
			}

			// The request is held until the client leaves. It must then count as cancelled.
			waitUntilHeld(1)
			_ = conn.Close()
			waitUntilHeld(0)
			if err := server.Shutdown(context.Background()); err != nil || valueOf(t, g.metrics.cancelled) != 1 {
				t.Errorf("%v requests count as cancelled: %v", valueOf(t, g.metrics.cancelled), err)
			}
		})
	}
}

// fastCGIPut returns the FastCGI records of an anonymous PUT.
func fastCGIPut(path, body string) []byte {
	b := appendFastCGIRecord(nil, fastCGIBegin, fastCGIResponder)
	for name, value := range map[string]string{"REQUEST_METHOD": "PUT", "REQUEST_URI": path, "HTTP_HOST": "h",
		"CONTENT_LENGTH": fmt.Sprint(len(body))} {
		// In FastCGI, a short name and value are preceded by their lengths, one byte each.
		lengths := string([]byte{byte(len(name)), byte(len(value))})
		b = appendFastCGIRecord(b, fastCGIParams, lengths+name+value)
	}

	// An empty record ends the parameters, and another one ends the body.
	b = appendFastCGIRecord(b, fastCGIParams, "")
	b = appendFastCGIRecord(b, fastCGIStdin, body)
	return appendFastCGIRecord(b, fastCGIStdin, "")
}

// These are the types of FastCGI records.
const (
	fastCGIBegin  = 1
	fastCGIParams = 4
	fastCGIStdin  = 5
)

// fastCGIResponder is the content of the record that begins an ordinary FastCGI request.
const fastCGIResponder = "\x00\x01\x00\x00\x00\x00\x00\x00"

// appendFastCGIRecord appends a FastCGI record with the request id 1 to b. The content must be
// shorter than 64 KiB.
func appendFastCGIRecord(b []byte, kind byte, content string) []byte {
	const version, requestID = 1, 1
	// The header has the version, the type, two bytes each for the request id and the length, the
	// length of the padding, and a reserved byte.
	b = append(b, version, kind, 0, requestID, byte(len(content)>>8), byte(len(content)), 0, 0)
	return append(b, content...)
}

// TestHoldingIsFree checks that the ability to hold requests costs no allocation while all services
// answer.
func TestHoldingIsFree(t *testing.T) {
	var allocations [2]float64 // without holding, and with it
	for i, limit := range []time.Duration{0, time.Minute} {
		const noMethod = "none" // No method has this name, so no call waits.
		g, _ := gatewayWithOutage(t, noMethod, Options{HoldFor: limit})
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(signedBytes(g, "HEAD", "/box/key", ""))))
		if err != nil {
			t.Fatal(err)
		}
		// Take the lowest count of many requests, because under the race detector a sync.Pool drops
		// items at random.
		allocations[i] = math.Inf(1)
		for range 200 {
			n := testing.AllocsPerRun(1, func() { g.ServeHTTP(httptest.NewRecorder(), r) })
			allocations[i] = min(allocations[i], n)
		}
	}
	if allocations[1] > allocations[0] {
		t.Errorf("%v allocations, and %v without holding", allocations[1], allocations[0])
	}
}
