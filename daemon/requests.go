package daemon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/internal/base/stall"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/requests"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// A question of ostor trace reaches a gateway in two steps. The asker calls one process of each
// host: its agent, or else one of its servers. That process calls the sockets which the gateways
// have in the run directory. So it needs no setting and no further port.

// How long a gateway and a host may take to answer, and how long a list of hosts is used.
const (
	gatewayPatience = 2 * time.Second
	hostPatience    = 3 * time.Second
	hostsAge        = 5 * time.Second
)

// gatewayService is the id and the generation of the service at a gateway's socket.
const gatewayService = 1

// Requests implements admin.Options.Requests. Its calls may overlap.
func (d *Describer) Requests(ctx context.Context, q *requests.Question) (requests.Answer, error) {
	hosts, err := d.hosts.get(d.env)
	q.Hosts = len(hosts.running)
	a := askEach(hosts.running, func(h []peer) requests.Answer { return d.env.askHost(ctx, h, q) })
	if q.Query.Log {
		for _, name := range hosts.stopped {
			a.Unlogged = append(a.Unlogged, name+": it does not run, so its access log is not searched")
		}
	}
	if err != nil {
		a.Silent = append(a.Silent, "hosts may be missing: "+err.Error())
	}
	own := d.env.askThisHost(ctx, q, a.Gateways) // this host may run nothing but a gateway
	a.Merge(&own)
	return a, ctx.Err()
}

// askEach asks all at the same time, and merges their answers.
func askEach[T any](all []T, ask func(T) requests.Answer) (merged requests.Answer) {
	answers := make([]requests.Answer, len(all))
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() { answers[i] = ask(all[i]) })
	}
	wg.Wait()
	for i := range answers {
		merged.Merge(&answers[i])
	}
	return merged
}

// peer is a process that passes a question on to the gateways of its host.
type peer struct {
	name string // of the host
	rpc.ClientOptions
}

// askHost returns the answer of the first process of a host that has one.
func (e *Env) askHost(ctx context.Context, peers []peer, q *requests.Question) requests.Answer {
	ctx, cancel := context.WithTimeout(ctx, hostPatience)
	defer cancel()
	security, err := e.Config.TLS()
	if err != nil {
		return requests.Answer{Silent: []string{err.Error()}}
	}
	for _, p := range peers {
		var a requests.Answer
		p.TLS = security
		if a, err = askRequests(ctx, p, q); err == nil {
			return a
		}
	}
	return silent(peers[0].name, err)
}

func silent(name string, err error) requests.Answer {
	switch {
	case errors.Is(err, fault.NotSupported):
		return requests.Answer{Silent: []string{name + ": its version of ostor does not show requests"}}
	case errors.Is(err, context.DeadlineExceeded):
		return requests.Answer{Silent: []string{name + ": no answer"}}
	}
	return requests.Answer{Silent: []string{name + ": " + err.Error()}}
}

func askRequests(ctx context.Context, p peer, q *requests.Question) (a requests.Answer, _ error) {
	question, err := json.Marshal(q)
	if err != nil {
		return a, err
	}
	c := rpc.NewClient(p.ClientOptions)
	defer func() { _ = c.Close() }()
	var b bytes.Buffer
	if _, err := c.Download(ctx, wire.OpRequests, question, &b, -1, nil); err != nil {
		return a, cmp.Or(ctx.Err(), err)
	}
	if err := json.Unmarshal(b.Bytes(), &a); err != nil {
		return a, err
	}
	if !a.KnowsLogs {
		a.FromOlderVersion(p.name, &q.Query)
	}
	return a, nil
}

// hostList has the hosts of a store.
type hostList struct {
	running [][]peer // the peers of each
	stopped []string // the names of those whose agent has stopped or is silent
}

// knownHosts has the list of hosts. While the mount hangs it keeps the last one, because that is
// when people ask.
type knownHosts struct {
	mu      sync.Mutex
	hosts   hostList
	err     error
	begun   time.Time
	reading *stall.Pending[hostList] // nil = none
}

func (k *knownHosts) get(e *Env) (hostList, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.reading == nil && time.Since(k.begun) > hostsAge {
		k.begun, k.reading = time.Now(), stall.Begin("the list of hosts in "+e.Path, e.findPeers)
		_, k.err = k.reading.Wait()
	}
	if k.reading != nil {
		select {
		case <-k.reading.Done():
			var hosts hostList
			if hosts, k.err = k.reading.Result(); k.err == nil {
				k.hosts = hosts
			}
			k.reading = nil
		default:
		}
	}
	return k.hosts, k.err
}

func (e *Env) findPeers() (hosts hostList, _ error) {
	beats, err := agent.Living(e.FS, time.Now())
	if err != nil {
		return hosts, err
	}
	for _, b := range beats {
		hosts.running = append(hosts.running, []peer{{cmp.Or(b.Hostname, b.Host.String()),
			rpc.ClientOptions{Address: b.Addresses[0], Service: uint64(b.Host), Generation: agentGeneration}}})
	}
	owners, err := e.ownersWithoutAgent(beats)
	others := map[cluster.HostID][]peer{}
	for _, o := range owners {
		others[o.Host] = append(others[o.Host], peer{"host " + o.Host.String(),
			rpc.ClientOptions{Address: o.Addresses[0], Service: uint64(o.Service), Generation: uint64(o.Generation)}})
	}
	for _, peers := range others {
		hosts.running = append(hosts.running, peers)
	}
	if err != nil {
		return hosts, err
	}
	absent, err := agent.Absent(e.FS, beats)
	for _, b := range absent {
		// A pod that is made again has its old name and its old log, but is a new host.
		isBack := e.Supervisor() == agent.Kubernetes &&
			slices.ContainsFunc(beats, func(l discovery.Heartbeat) bool { return l.Hostname == b.Hostname })
		if others[b.Host] == nil && !isBack {
			hosts.stopped = append(hosts.stopped, cmp.Or(b.Hostname, b.Host.String()))
		}
	}
	return hosts, err
}

// withRequests returns a handler that answers REQUESTS for the gateways of this host, and passes
// all other calls to h.
func (e *Env) withRequests(h rpc.Handler) rpc.Handler {
	return func(ctx context.Context, c *rpc.Call) error {
		if c.Op != wire.OpRequests {
			return h(ctx, c)
		}
		return replyRequests(c, func(q *requests.Question) requests.Answer { return e.askThisHost(ctx, q, nil) })
	}
}

func replyRequests(c *rpc.Call, answer func(*requests.Question) requests.Answer) error {
	var q requests.Question
	if err := json.Unmarshal(c.Request, &q); err != nil {
		return fault.Wrap(fault.Invalid, err, "the question for requests")
	}
	return json.NewEncoder(c).Encode(answer(&q))
}

// gatewaySockets returns how the sockets of this store's gateways begin. A run directory may have
// those of several stores.
func (e *Env) gatewaySockets() string { return "gw-" + storeTag(e.Path) + "-" }

// storeTag tells the stores of a host apart in the names of files.
func storeTag(dir string) string {
	path, _ := filepath.Abs(dir) // it does not resolve links, because the mount may hang
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(path)))
}

// askThisHost returns what this host knows, except for the gateways that have answered.
func (e *Env) askThisHost(ctx context.Context, q *requests.Question, answered []requests.Gateway) requests.Answer {
	a := e.askGateways(ctx, q, answered)
	if q.Query.Log {
		a = e.searchLogs(ctx, q, &a)
	}
	a.KnowsLogs = true
	return a
}

// askGateways returns the answers of this host's gateways, except of those that have answered.
func (e *Env) askGateways(ctx context.Context, q *requests.Question, answered []requests.Gateway) requests.Answer {
	ctx, cancel := context.WithTimeout(ctx, gatewayPatience)
	defer cancel()
	var own *gatewayRequests
	if e.requests != nil {
		own = e.requests.Load()
	}
	var names []string
	if own != nil {
		names = append(names, own.Name())
	}
	files, _ := os.ReadDir(e.Config.Run) // without it, no other gateway runs here
	prefix := e.gatewaySockets()
	for _, f := range files {
		if name, ok := strings.CutPrefix(strings.TrimSuffix(f.Name(), ".sock"), prefix); ok {
			names = append(names, name)
		}
	}
	names = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(name string) bool {
		return slices.ContainsFunc(answered, func(g requests.Gateway) bool { return g.Name == name })
	})
	return askEach(names, func(name string) requests.Answer {
		if own != nil && name == own.Name() {
			return own.answer(q)
		}
		return askGateway(ctx, filepath.Join(e.Config.Run, prefix+name+".sock"), q)
	})
}

// askGateway also removes the socket of a gateway that was killed.
func askGateway(ctx context.Context, socket string, q *requests.Question) requests.Answer {
	hostname, _ := os.Hostname()
	p := peer{"a gateway on " + hostname,
		rpc.ClientOptions{Address: "unix:" + socket, Service: gatewayService, Generation: gatewayService}}
	a, err := askRequests(ctx, p, q)
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, os.ErrNotExist) {
		if info, err := os.Lstat(socket); err == nil && time.Since(info.ModTime()) > time.Minute { // or it starts
			_ = os.Remove(socket)
		}
	} else if err != nil {
		return silent(p.name, err)
	}
	return a
}

// shareRequests lets the other processes of this host ask the gateway of this process, until stop
// returns. The gateway also serves without its socket.
func (e *Env) shareRequests(log *gatewayRequests) (stop func()) {
	if e.requests != nil {
		e.requests.Store(log)
	}
	e.Host.removeDeadSockets(context.Background(), e.gatewaySockets())
	address := "unix:" + filepath.Join(e.Host.Run, e.gatewaySockets()+log.Name()+".sock")
	server := rpc.NewServer(rpc.ServerOptions{Logger: e.Log})
	err := server.Register(rpc.Service{ID: gatewayService, Generation: gatewayService,
		Handler: func(_ context.Context, c *rpc.Call) error { return replyRequests(c, log.answer) }})
	if err != nil {
		panic(err) // the server is new
	}
	l, err := rpc.Listen(context.Background(), address)
	if err != nil {
		e.Log.Warn("ostor trace may miss this gateway", logkey.Error, err)
		return func() {}
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) }) // until Close
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = server.Close(ctx) // a question that is cut off is asked again
		serving.Wait()
		removeSocket(address)
	}
}
