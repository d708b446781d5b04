package trace

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

// defaultCollector is the collector's standard address. It applies if the environment turns on
// OTLP, but names no endpoint.
const defaultCollector = "http://localhost:4318"

// endpoint returns the URL to which spans are sent, or "" if tracing is off. setting is the
// collector from ostor's own settings, which wins over the endpoints in the environment.
func endpoint(setting string, env func(string) string) string {
	exporter := env("OTEL_TRACES_EXPORTER")
	if strings.EqualFold(env("OTEL_SDK_DISABLED"), "true") || exporter == "none" {
		return ""
	}

	// The variable for traces has the whole URL. The other sources have a base URL, without the
	// path.
	base := cmp.Or(setting, env("OTEL_EXPORTER_OTLP_ENDPOINT"))
	if full := env("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"); full != "" && setting == "" {
		return full
	}
	if base == "" && exporter == "otlp" {
		base = defaultCollector
	}
	if base == "" {
		return ""
	}
	return strings.TrimSuffix(base, "/") + "/v1/traces"
}

// CheckCollector returns an error if text is neither empty nor the URL of a collector.
func CheckCollector(text string) error {
	if text == "" {
		return nil
	}
	u, err := url.Parse(text)
	// The agent passes the URL to its services as an argument, where others could see a password.
	if err == nil && u.User != nil {
		return fault.New(fault.Invalid, "the URL of the collector must have no password, because logs and lists of "+
			"processes show it: use OTEL_EXPORTER_OTLP_HEADERS=Authorization=Basic%%20... instead")
	}
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" {
		return fault.New(fault.Invalid, "the collector is %q: want a URL such as %s", text, defaultCollector)
	}
	return nil
}

// client sends spans with OTLP/HTTP. It replaces OpenTelemetry's own client, which would add 7 MB
// of unused gRPC code to our programs.
type client struct {
	url     string
	header  http.Header
	gzip    bool
	timeout time.Duration
	http    *http.Client
	log     *slog.Logger

	ctx    context.Context // cancelled when the tracer closes, which aborts any upload
	cancel context.CancelFunc
	lost   atomic.Int64 // the spans lost since the collector began to fail; 0 while it works
}

var _ otlptrace.Client = (*client)(nil)

// newClient returns a client for the collector at the URL to. It takes its options from the
// environment variables OTEL_EXPORTER_OTLP_*.
func newClient(to string, env func(string) string, log *slog.Logger) (*client, error) {
	// A variable for traces wins over the general one.
	setting := func(name string) string {
		return cmp.Or(env("OTEL_EXPORTER_OTLP_TRACES_"+name), env("OTEL_EXPORTER_OTLP_"+name))
	}
	if err := CheckCollector(to); err != nil {
		return nil, err
	}
	if p := setting("PROTOCOL"); p != "" && p != "http/protobuf" {
		return nil, fault.New(fault.Invalid, "OTEL_EXPORTER_OTLP_PROTOCOL is %s: ostor has only http/protobuf, which "+
			"collectors expect at port 4318", p)
	}
	c := &client{url: to, header: http.Header{"Content-Type": {"application/x-protobuf"}}, timeout: 10 * time.Second,
		gzip: setting("COMPRESSION") == "gzip", log: log}

	// The headers are NAME=VALUE pairs, separated by commas, with percent-encoded values.
	for pair := range strings.SplitSeq(setting("HEADERS"), ",") {
		name, value, _ := strings.Cut(pair, "=")
		value, err := url.PathUnescape(strings.TrimSpace(value))
		if err != nil {
			return nil, fault.New(fault.Invalid, "OTEL_EXPORTER_OTLP_HEADERS: want NAME=VALUE,...")
		}
		name = strings.TrimSpace(name)
		if name != "" {
			c.header.Set(name, value)
		}
	}
	if text := setting("TIMEOUT"); text != "" {
		// The limit of 31 bits keeps the duration from overflowing.
		ms, err := strconv.ParseUint(text, 10, 31)
		if err != nil || ms == 0 {
			return nil, fault.New(fault.Invalid, "OTEL_EXPORTER_OTLP_TIMEOUT is %q: want milliseconds", text)
		}
		c.timeout = time.Duration(ms) * time.Millisecond
	}
	security, err := collectorTLS(setting)
	if err != nil {
		return nil, err
	}
	c.http = &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: security,
		MaxConnsPerHost: 1, IdleConnTimeout: time.Minute}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c, nil
}

// collectorTLS reads the certificates for an https collector. setting returns the value of the
// environment variable OTEL_EXPORTER_OTLP_<name>.
func collectorTLS(setting func(string) string) (*tls.Config, error) {
	c := &tls.Config{}
	if file := setting("CERTIFICATE"); file != "" {
		pem, err := parse.PEMFile(file)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "OTEL_EXPORTER_OTLP_CERTIFICATE")
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fault.New(fault.Invalid, "OTEL_EXPORTER_OTLP_CERTIFICATE: %s has no certificate", file)
		}
	}
	if file := setting("CLIENT_CERTIFICATE"); file != "" {
		own, err := parse.KeyPair(file, setting("CLIENT_KEY"))
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and _KEY")
		}
		c.Certificates = []tls.Certificate{own}
	}
	return c, nil
}

// Start implements otlptrace.Client.
func (c *client) Start(context.Context) error { return nil }

// Stop implements otlptrace.Client.
func (c *client) Stop(context.Context) error {
	c.http.CloseIdleConnections()
	return nil
}

// UploadTraces implements otlptrace.Client. It drops the spans that it cannot send. It logs only
// the first of a series of errors, and always returns nil, because the SDK would log every error.
func (c *client) UploadTraces(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	err := c.send(ctx, spans)
	if err == nil {
		if n := c.lost.Swap(0); n > 0 {
			c.log.Info("traces are sent again", "lost_spans", n)
		}
		return nil
	}

	// Count the lost spans. If no others were lost since the collector last worked, this is the
	// first failure of a series.
	n := int64(0)
	for _, r := range spans {
		for _, s := range r.ScopeSpans {
			n += int64(len(s.Spans))
		}
	}
	isFirstFailure := c.lost.Add(n) == n
	if isFirstFailure {
		c.log.Warn("cannot send traces to the collector; they are lost until it answers", logkey.Error, err)
	}
	return nil
}

// send posts spans to the collector. It gives up after the timeout, or when the tracer closes.
func (c *client) send(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	// The collector expects an ExportTraceServiceRequest, but that type's package imports gRPC.
	// TracesData has the same encoding.
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: spans})
	if err != nil {
		return err
	}
	header := c.header
	if c.gzip {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		_, err = z.Write(body)
		if err == nil {
			err = z.Close()
		}
		if err != nil {
			return err
		}
		body = b.Bytes()
		header = header.Clone()
		header.Set("Content-Encoding", "gzip")
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header = header
	answer, err := c.http.Do(r)
	if err != nil {
		return err
	}

	// Drain up to 64 KiB of the body, so that the connection can be reused. A shorter body gives
	// io.EOF, which is no failure.
	_, err = io.CopyN(io.Discard, answer.Body, 64<<10)
	_ = answer.Body.Close()
	if answer.StatusCode/100 != 2 {
		return fmt.Errorf("%s answers %s", c.url, answer.Status)
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
