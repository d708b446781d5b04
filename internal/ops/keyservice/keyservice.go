// Package keyservice opens the key management service that the settings name for SSE-KMS, and
// watches it for the operator. The protocols are in gateway/kms.
//
// A [Monitor] runs one goroutine from Start to Stop.
package keyservice

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/gateway/kms"
	"ostor/gateway/sse"
	"ostor/internal/base/stall"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/observe/metrics"
	"ostor/internal/text/parse"
)

// Options name a key management service.
type Options struct {
	Name      string // the URL of Vault's transit engine, or a file with keys; "" = no service
	TokenFile string // the file with the token for Vault
	InStore   bool   // the file with keys is on the mount
	Log       *slog.Logger
}

// Open checks the settings of a key management service, and returns the service. It returns nil if
// the settings name none.
func Open(o Options) (kms.Service, error) {
	name := o.Name
	token := o.TokenFile
	switch {
	case name == "":
		return nil, nil
	case !strings.HasPrefix(name, "http://") && !strings.HasPrefix(name, "https://"):
		// A name that is no URL is a file with keys.
		keys := kms.File{Path: name}
		// A file on the mount needs no protection against hangs, because requests wait for the
		// mount in any case.
		if o.InStore {
			return keys, fault.Wrap(fault.Invalid, keys.Check(), "--kms")
		}
		// If the file system of the file hangs, only log a warning, so that the gateway still
		// starts.
		err := stall.Optional(o.Log, "kms", stall.Do(name, keys.Check))
		return keyFile{keys}, fault.Wrap(fault.Invalid, err, "--kms")
	case token == "":
		return nil, fault.New(fault.Invalid, "--kms %s needs --kms-token", name)
	}

	// The service is Vault. If the check of its token file hangs, only log a warning.
	err := stall.Optional(o.Log, "kms-token", stall.Do(token, func() error { return checkToken(token) }))
	return kms.Vault{URL: name, TokenFile: token}, fault.Wrap(fault.Invalid, err, "--kms-token")
}

// keyFile is a file with keys whose calls fail, and do not block, while its file system hangs.
type keyFile struct{ kms.File }

func (f keyFile) NewKey(ctx context.Context, name string) (kms.Outer, error) {
	return stall.Call(f.Path, func() (kms.Outer, error) { return f.File.NewKey(ctx, name) })
}

func (f keyFile) Open(ctx context.Context, name string, sealed []byte) (sse.Key, error) {
	// Copy the encrypted key, because a call that hangs may outlast the request that owns the
	// bytes.
	sealed = bytes.Clone(sealed)
	return stall.Call(f.Path, func() (sse.Key, error) { return f.File.Open(ctx, name, sealed) })
}

// checkToken returns an error only if the path cannot be a token file, because it is too large or a
// directory. A missing file is accepted: an agent of Vault may write it later, and objects without
// SSE-KMS do not need it.
func checkToken(file string) error {
	if info, err := os.Stat(file); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		return nil // Reading a named pipe could block.
	}
	_, err := parse.ReadFile(file, parse.SecretLimit)
	if errors.Is(err, fault.TooLarge) || errors.Is(err, syscall.EISDIR) {
		return err
	}
	return nil
}

// Monitor shows the state of a gateway's key management service, as a metric and as a problem for
// ostor status.
type Monitor struct {
	watch         *kms.Watch               // nil if the gateway has no key management service
	outageProblem discovery.GatewayProblem // the problem to report while the service cannot be used

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// NewMonitor returns the monitor of a key management service. service may be nil.
func NewMonitor(service kms.Service, log *slog.Logger) *Monitor {
	m := &Monitor{outageProblem: discovery.VaultAway, cancel: func() {}}
	if _, ok := service.(kms.Vault); !ok {
		m.outageProblem = discovery.KeyFileUnusable
	}
	if service != nil {
		m.watch = kms.NewWatch(service, log)
	}
	return m
}

// Service returns the monitored service, which the gateway must use, or nil if there is none.
func (m *Monitor) Service() kms.Service {
	if m.watch == nil {
		return nil
	}
	return m.watch
}

// Start begins to check the service and to renew its token in the background, until Stop. That work
// goes on even if the mount hangs.
func (m *Monitor) Start() {
	if m.watch == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.running.Go(func() { m.watch.Run(ctx) })
}

// Stop ends the goroutine of Start, and waits for it.
func (m *Monitor) Stop() {
	m.cancel()
	m.running.Wait()
}

// Jobs describes the job that checks the service, if there is one.
func (m *Monitor) Jobs() []worker.Status {
	if m.watch == nil {
		return nil
	}
	return m.watch.Jobs()
}

// Problem returns what is wrong with the service, or "" if all is well.
func (m *Monitor) Problem() discovery.GatewayProblem {
	if m.watch == nil {
		return ""
	}
	switch m.watch.State() {
	case kms.TokenEnds:
		return discovery.VaultTokenEnds
	case kms.TokenRefused:
		return discovery.VaultTokenRefused
	case kms.Away:
		return m.outageProblem
	default:
		return ""
	}
}

// Changed returns a channel that receives a value whenever the result of Problem may have changed.
func (m *Monitor) Changed() <-chan struct{} {
	if m.watch == nil {
		return nil
	}
	return m.watch.Changed()
}

// Describe implements prometheus.Collector. It describes no metrics, which makes the monitor an
// unchecked collector.
func (*Monitor) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m *Monitor) Collect(ch chan<- prometheus.Metric) {
	metrics.Collect(ch, nil, metrics.Sample{Name: "ostor_kms_problem", Kind: metrics.Gauge,
		Value: metrics.Flag(m.Problem() != ""),
		Help:  "1 while the keys of SSE-KMS cannot be used, or the token for Vault expires soon: see ostor status"})
}
