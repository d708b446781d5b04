package daemon

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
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
	"ostor/internal/text/parse"
)

// RestoredKMSFile is where a restore puts the file of --kms. It is used unless --kms is set.
const RestoredKMSFile = "control/kms.keys"

// KMS returns the URL or the file of the key management service, "" for none.
func (e *Env) KMS() string {
	if e.Config.KMS != "" || e.Path == "" {
		return e.Config.KMS
	}
	restored := filepath.Join(e.Path, RestoredKMSFile)
	if _, err := os.Stat(restored); err != nil {
		return ""
	}
	return restored
}

// ReadKMSFile returns the content of a file with KMS keys, for backups.
func ReadKMSFile(name string) ([]byte, error) {
	b, err := parse.ReadFile(name, parse.KMSLimit)
	if wrong, lasts := errors.AsType[settingsError](wrongSettings(fault.Wrap(fault.Invalid, err, ""))); lasts {
		return nil, wrong
	}
	return b, err
}

// kms returns the key management service, nil for none.
func (e *Env) kms() (kms.Service, error) {
	name, token := e.KMS(), e.Config.KMSToken
	switch {
	case name == "":
		return nil, nil
	case !strings.HasPrefix(name, "http://") && !strings.HasPrefix(name, "https://"):
		keys := kms.File{Path: name}
		if _, inStore := NameBelow(e.Path, name); inStore { // requests wait for the mount in any case
			return keys, fault.Wrap(fault.Invalid, keys.Check(), "--kms")
		}
		return keyFile{keys}, fault.Wrap(fault.Invalid, unlessHung(e.Log, "kms", stall.Do(name, keys.Check)), "--kms")
	case token == "":
		return nil, fault.New(fault.Invalid, "--kms %s needs --kms-token", name)
	}
	err := unlessHung(e.Log, "kms-token", stall.Do(token, func() error { return checkToken(token) }))
	return kms.Vault{URL: name, TokenFile: token}, fault.Wrap(fault.Invalid, err, "--kms-token")
}

// keyFile is a file with keys that is unavailable while its file system hangs.
type keyFile struct{ kms.File }

func (f keyFile) NewKey(ctx context.Context, name string) (kms.Outer, error) {
	return stall.Call(f.Path, func() (kms.Outer, error) { return f.File.NewKey(ctx, name) })
}

func (f keyFile) Open(ctx context.Context, name string, sealed []byte) (sse.Key, error) {
	sealed = bytes.Clone(sealed) // the call may outlast its request
	return stall.Call(f.Path, func() (sse.Key, error) { return f.File.Open(ctx, name, sealed) })
}

// checkToken refuses only what cannot be a file with a token. An agent of Vault may write the file
// later, and objects without SSE-KMS do not need it.
func checkToken(file string) error {
	if info, err := os.Stat(file); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		return nil // it may block
	}
	if _, err := parse.ReadFile(file, parse.SecretLimit); errors.Is(err, fault.TooLarge) ||
		errors.Is(err, syscall.EISDIR) {
		return err
	}
	return nil
}

// kmsMonitor shows the state of a gateway's key management service: as a metric, and to [alarms].
type kmsMonitor struct {
	watch *kms.Watch // nil = the gateway has no service
	away  discovery.GatewayProblem

	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newKMSMonitor(e *Env) (*kmsMonitor, error) {
	m := &kmsMonitor{away: discovery.VaultAway, cancel: func() {}}
	service, err := e.kms()
	if _, ok := service.(kms.Vault); !ok {
		m.away = discovery.KeyFileUnusable
	}
	if service != nil {
		m.watch = kms.NewWatch(service, e.Log)
	}
	return m, err
}

// service returns what the gateway uses, nil for none.
func (m *kmsMonitor) service() kms.Service {
	if m.watch == nil {
		return nil
	}
	return m.watch
}

// start renews the token until stop. It does not depend on the mount.
func (m *kmsMonitor) start() {
	if m.watch == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.running.Go(func() { m.watch.Run(ctx) })
}

func (m *kmsMonitor) stop() {
	m.cancel()
	m.running.Wait()
}

// jobs describes the job that checks the service, if there is one.
func (m *kmsMonitor) jobs() []worker.Status {
	if m.watch == nil {
		return nil
	}
	return m.watch.Jobs()
}

// problem returns what is wrong, "" for nothing.
func (m *kmsMonitor) problem() discovery.GatewayProblem {
	if m.watch == nil {
		return ""
	}
	switch m.watch.State() {
	case kms.TokenEnds:
		return discovery.VaultTokenEnds
	case kms.TokenRefused:
		return discovery.VaultTokenRefused
	case kms.Away:
		return m.away
	default:
		return ""
	}
}

// changed gets a value when the problem may be another one.
func (m *kmsMonitor) changed() <-chan struct{} {
	if m.watch == nil {
		return nil
	}
	return m.watch.Changed()
}

// Describe implements prometheus.Collector. It describes nothing, like Metrics.Describe.
func (*kmsMonitor) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m *kmsMonitor) Collect(ch chan<- prometheus.Metric) {
	problems := 0
	if m.problem() != "" {
		problems = 1
	}
	collect(ch, []sample{{name: "ostor_kms_problem", kind: gauge, value: number(problems),
		help: "1 while the keys of SSE-KMS cannot be used, or the token for Vault expires soon: see ostor status"}})
}
