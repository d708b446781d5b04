// Package fanout carries a question of ostor trace to all gateways of a store, and merges their
// answers.
//
// A question reaches a gateway in two steps. The process that has the question calls one process on
// each host: the host's agent, or else one of the host's servers. The called process asks the
// gateways of its host, through their sockets in the run directory. So tracing needs no setting and
// no further port.
//
// # Goroutines
//
// A call that asks hosts or gateways waits for the goroutines that it starts to ask them.
// [Host.Share] runs one goroutine until its function stop is called. [HostCache] reads the mount in
// at most one goroutine. Nothing waits for that goroutine, because a mount can hang.
package fanout

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/requests"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// How long a gateway and a host may take to answer, and how long a list of hosts is used.
const (
	gatewayTimeout = 2 * time.Second
	hostTimeout    = 3 * time.Second
	hostsAge       = 5 * time.Second
)

// gatewayService is used both as the service id and as the generation in RPC calls to a gateway's
// socket, which serves nothing else.
const gatewayService = 1

// Host is the host of this process.
type Host struct {
	Name  func() string               // returns the name of the host, for messages
	Run   string                      // the run directory, in which the gateways have their sockets
	Store string                      // the path of the store
	TLS   func() (*tls.Config, error) // returns the configuration for calls to other hosts

	// Own points to the gateway of this process, once Share was called. Own is nil in a process
	// that runs no gateway.
	Own *atomic.Pointer[Gateway]

	// Logs are access logs that are searched even if their gateway does not run at the moment.
	Logs []requests.LogFile
}

// AskAll asks all gateways on the given hosts and on this host, and merges their answers.
func (h Host) AskAll(ctx context.Context, hosts Hosts, q *requests.Question) requests.Answer {
	q.Hosts = len(hosts.running)
	a := askEach(hosts.running, func(peers []peer) requests.Answer { return h.askHost(ctx, peers, q) })
	if q.Query.Log {
		for _, name := range hosts.stopped {
			a.Unlogged = append(a.Unlogged, name+": it does not run, so its access log is not searched")
		}
	}
	// Ask this host too. If it runs nothing but a gateway, it is not in the list of hosts.
	own := h.askThisHost(ctx, q, a.Gateways)
	a.Merge(&own)
	return a
}

// Reply answers the RPC call REQUESTS with the requests that the gateways of this host have seen.
func (h Host) Reply(ctx context.Context, c *rpc.Call) error {
	return replyRequests(c, func(q *requests.Question) requests.Answer { return h.askThisHost(ctx, q, nil) })
}

// askEach calls ask concurrently for each element of all, and merges the answers.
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
	name string // the name of the process's host
	rpc.ClientOptions
}

// askHost tries the processes of one host in order, and returns the first answer that it gets.
func (h Host) askHost(ctx context.Context, peers []peer, q *requests.Question) requests.Answer {
	ctx, cancel := context.WithTimeout(ctx, hostTimeout)
	defer cancel()
	security, err := h.TLS()
	if err != nil {
		return requests.Answer{Silent: []string{err.Error()}}
	}
	for _, p := range peers {
		p.TLS = security
		var a requests.Answer
		a, err = askRequests(ctx, p, q)
		if err == nil {
			return a
		}
	}

	// All peers are on the same host, so the first one has its name. err is the last failure.
	return silent(peers[0].name, err)
}

// silent returns an answer that only says why the named host or gateway could not be asked.
func silent(name string, err error) requests.Answer {
	switch {
	case errors.Is(err, fault.NotSupported):
		return requests.Answer{Silent: []string{name + ": its version of ostor does not show requests"}}
	case errors.Is(err, context.DeadlineExceeded):
		return requests.Answer{Silent: []string{name + ": no answer"}}
	}
	return requests.Answer{Silent: []string{name + ": " + err.Error()}}
}

// askRequests sends a question to a process with the RPC call REQUESTS, and returns its answer.
func askRequests(ctx context.Context, p peer, q *requests.Question) (a requests.Answer, _ error) {
	question, err := json.Marshal(q)
	if err != nil {
		return a, err
	}
	c := rpc.NewClient(p.ClientOptions)
	defer func() { _ = c.Close() }()
	var b bytes.Buffer
	const unknownSize = -1
	if _, err := c.Download(ctx, wire.OpRequests, question, &b, unknownSize, nil); err != nil {
		return a, cmp.Or(ctx.Err(), err)
	}
	if err := json.Unmarshal(b.Bytes(), &a); err != nil {
		return a, err
	}

	// An older release knows nothing of access logs, so its answer needs adjusting.
	if !a.KnowsLogs {
		a.FromOlderVersion(p.name, &q.Query)
	}
	return a, nil
}

// replyRequests serves the RPC call REQUESTS. It decodes the question, and sends the result of
// answer as JSON.
func replyRequests(c *rpc.Call, answer func(*requests.Question) requests.Answer) error {
	var q requests.Question
	if err := json.Unmarshal(c.Request, &q); err != nil {
		return fault.Wrap(fault.Invalid, err, "the question for requests")
	}
	return json.NewEncoder(c).Encode(answer(&q))
}

// SocketPrefix returns the prefix of the socket names of this store's gateways. A run directory may
// contain the sockets of several stores.
func (h Host) SocketPrefix() string { return "gw-" + StoreTag(h.Store) + "-" }

// StoreTag returns a short hash of a store's path. File names contain it, to keep several stores on
// one host apart.
func StoreTag(dir string) string {
	path, _ := filepath.Abs(dir) // do not resolve symbolic links, because the mount may hang
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(path)))
}

// askThisHost returns the merged answers of this host's gateways, except for the gateways that have
// answered already. If the query asks for a search of the access logs, the result also has the next
// page of matching requests from each access log of this host.
func (h Host) askThisHost(ctx context.Context, q *requests.Question, answered []requests.Gateway) requests.Answer {
	a := h.askGateways(ctx, q, answered)
	if q.Query.Log {
		a = h.searchLogs(ctx, q, &a)
	}
	a.KnowsLogs = true
	return a
}

// askGateways returns the answers of this host's gateways. It skips the gateways that have answered
// already.
func (h Host) askGateways(ctx context.Context, q *requests.Question, answered []requests.Gateway) requests.Answer {
	ctx, cancel := context.WithTimeout(ctx, gatewayTimeout)
	defer cancel()

	// Collect the names of the gateways: the one in this process, and those with a socket.
	var own *Gateway
	if h.Own != nil {
		own = h.Own.Load()
	}
	var names []string
	if own != nil {
		names = append(names, own.Name())
	}
	files, _ := os.ReadDir(h.Run) // without a run directory, no other gateway runs here
	prefix := h.SocketPrefix()
	for _, f := range files {
		if name, ok := strings.CutPrefix(strings.TrimSuffix(f.Name(), ".sock"), prefix); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	names = slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(answered, func(g requests.Gateway) bool { return g.Name == name })
	})

	// The gateway of this process is asked directly, without its socket.
	return askEach(names, func(name string) requests.Answer {
		if own != nil && name == own.Name() {
			return own.answer(q)
		}
		return h.askGateway(ctx, filepath.Join(h.Run, prefix+name+".sock"), q)
	})
}

// askGateway asks the gateway at a socket. If nobody listens there, the gateway was killed, and
// askGateway removes its socket.
func (h Host) askGateway(ctx context.Context, socket string, q *requests.Question) requests.Answer {
	p := peer{"a gateway on " + h.Name(),
		rpc.ClientOptions{Address: "unix:" + socket, Service: gatewayService, Generation: gatewayService}}
	a, err := askRequests(ctx, p, q)
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, os.ErrNotExist) {
		// Remove the socket only if it is old. The gateway of a new one may be just starting.
		if info, err := os.Lstat(socket); err == nil && time.Since(info.ModTime()) > time.Minute {
			_ = os.Remove(socket)
		}
	} else if err != nil {
		return silent(p.name, err)
	}
	return a
}

// Share opens a socket at which the other processes of this host can ask the gateway of this
// process, until stop is called. If the socket cannot be opened, Share only logs a warning.
func (h Host) Share(g *Gateway, log *slog.Logger) (stop func()) {
	if h.Own != nil {
		h.Own.Store(g)
	}
	socket := filepath.Join(h.Run, h.SocketPrefix()+g.Name()+".sock")
	server := rpc.NewServer(rpc.ServerOptions{Logger: log})
	err := server.Register(rpc.Service{ID: gatewayService, Generation: gatewayService,
		Handler: func(_ context.Context, c *rpc.Call) error { return replyRequests(c, g.answer) }})
	if err != nil {
		panic(err) // cannot happen: a new server has no service with this id
	}
	l, err := rpc.Listen(context.Background(), "unix:"+socket)
	if err != nil {
		log.Warn("ostor trace may miss this gateway", logkey.Error, err)
		return func() {}
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) }) // Serve returns after Close
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = server.Close(ctx) // if this interrupts a question, the caller asks again
		serving.Wait()
		_ = os.Remove(socket) // if this fails, askGateway removes the dead socket later
	}
}

// searchLogs searches each access log of this host for the next page of requests that match q. It
// returns these requests together with the parameter "gateways", which is the merged answer of this
// host's gateways.
func (h Host) searchLogs(ctx context.Context, q *requests.Question, gateways *requests.Answer) requests.Answer {
	// Search each log once, even if several gateways share it.
	files := slices.Concat(gateways.Files, h.Logs)
	slices.SortFunc(files, func(a, b requests.LogFile) int { return strings.Compare(a.Name, b.Name) })
	files = slices.CompactFunc(files, func(a, b requests.LogFile) bool { return a.Name == b.Name })
	a := askEach(files, func(file requests.LogFile) requests.Answer {
		page, err := stall.Call(file.Path, func() (requests.Answer, error) { return accesslog.Search(ctx, file, q) })

		// Report a log that cannot be searched, unless its file does not exist and no running
		// gateway writes to that file.
		neverHadGateway := errors.Is(err, fs.ErrNotExist) && !slices.Contains(gateways.Files, file)
		if err != nil && !neverHadGateway {
			page.Unlogged = []string{file.Host + ": its access log can't be searched: " + err.Error()}
		}
		return page
	})

	// Add what the gateways have answered from their memory to what was found in the logs.
	a.Merge(gateways)
	// The gateways have put the paths of their access logs into the field Files, only so that this
	// function can search the logs. The process that has asked this host does not need the paths.
	a.Files = nil
	return a
}
