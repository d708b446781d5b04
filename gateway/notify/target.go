package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"ostor/gateway/account"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// connection sends messages to one target. Several goroutines use it at the same time.
type connection interface {
	// send returns nil after the target has acknowledged the message, fault.Invalid when the target
	// refuses it for good, and [tooLarge]. After any other error, the connection is closed.
	send(ctx context.Context, m *message) error
	// close ends the connection, also while messages are being sent.
	close()
}

// message is what a target gets.
type message struct {
	key  string // bucket and key of the object. Messages with the same key stay in order
	id   string // no other event has it, and it stays when the event is sent again
	body []byte
}

// idField names the id of a message in protocols that have no place of their own for it.
const idField = "message-id"

// tooLarge says that a message is above a limit of the broker. The event waits until the
// administrator raises the limit, and the events of other keys go on.
type tooLarge struct{ cause error }

func (e tooLarge) Error() string { return "the event is too large for the broker: " + e.cause.Error() }

func isTooLarge(err error) bool {
	_, ok := errors.AsType[tooLarge](err)
	return ok
}

// address is a target as its URL describes it.
type address struct {
	tls    *tls.Config // nil = no TLS. It names no server: each host is checked against its own name
	user   string
	secret string
	hosts  []string // with ports
	path   string   // without the slash at its beginning
	query  url.Values
	url    string // as it was given
}

// protocol is a way to reach targets.
type protocol struct {
	port, tlsPort string
	path          string   // what the path is; "" = it may be missing
	parameters    []string // that the query may have
	oneOf         []string // of which the query has exactly one
	users         bool     // a secret is the password of a user
	hosts         bool     // there may be several, with commas between them

	check func(a *address) error // see Check
	open  func(ctx context.Context, a *address) (connection, error)
}

// protocols are selected by the scheme of the URL. With an s at its end, they use TLS.
var protocols = map[string]*protocol{
	"http": {port: "80", tlsPort: "443", check: checkWebhook, open: openWebhook},
	"kafka": {port: "9092", tlsPort: "9093", path: "topic", parameters: []string{"sasl"}, users: true, hosts: true,
		check: checkKafka, open: openKafka},
	"nats": {port: "4222", tlsPort: "4222", path: "subject", parameters: []string{"jetstream"}, hosts: true,
		check: checkNATS, open: openNATS},
	"amqp": {port: "5672", tlsPort: "5671", parameters: []string{"exchange", "key"}, users: true, hosts: true,
		check: checkAMQP, open: openAMQP},
	"mqtt": {port: "1883", tlsPort: "8883", path: "topic", users: true, hosts: true, check: checkMQTT, open: openMQTT},
	"redis": {port: "6379", tlsPort: "6379", oneOf: []string{"list", "stream", "channel"}, check: checkRedis,
		open: openRedis},
}

// isWebhook reports whether the query of the URL belongs to the receiver.
func (a *address) isWebhook() bool { return strings.HasPrefix(a.url, "http") }

// isOn reports whether a parameter has a value, and that value does not say no.
func (a *address) isOn(name string) bool {
	on, err := parse.Bool(a.query.Get(name))
	return on || err != nil && a.query.Get(name) != ""
}

// parseTarget returns how to reach a target.
func parseTarget(t *account.Target) (*protocol, *address, error) {
	bad := func(format string, args ...any) (*protocol, *address, error) {
		return nil, nil, fault.New(fault.Invalid, "event target: "+format, args...)
	}
	// net/url knows only one host.
	scheme, rest, _ := strings.Cut(t.URL, "://")
	authority, _, _ := strings.Cut(rest, "/")
	authority, _, _ = strings.Cut(authority, "?")
	first, others, several := strings.Cut(authority, ",")
	u, err := url.Parse(strings.Replace(t.URL, authority, first, 1))
	if err != nil || u.Hostname() == "" || u.Fragment != "" {
		return bad("the URL is malformed: write PROTOCOL://USER@HOST:PORT/PATH, and give a password as the secret")
	}
	p := protocols[scheme]
	secure := false
	if p == nil {
		p = protocols[strings.TrimSuffix(scheme, "s")]
		secure = true
	}
	if p == nil {
		return bad("%q is no protocol: want %s, with an s at its end for TLS", scheme,
			strings.Join(slices.Sorted(maps.Keys(protocols)), ", "))
	}
	if _, has := u.User.Password(); has {
		return bad("the URL has a password, which everybody could see: give it as the secret")
	}
	a := &address{user: u.User.Username(), secret: t.Secret, path: strings.TrimPrefix(u.Path, "/"), query: u.Query(),
		url: t.URL}
	if p.path != "" && a.path == "" {
		return bad("the URL needs a %s: %s://HOST/%s", p.path, scheme, strings.ToUpper(p.path))
	}
	if p.users && a.user == "" && a.secret != "" {
		return bad("the secret needs a user: %s://USER@HOST/", scheme)
	}
	if several && !p.hosts {
		return bad("the URL has several hosts")
	}
	port := p.port
	if secure {
		port = p.tlsPort
		a.tls = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	others = strings.ReplaceAll(others, "%25", "%") // before the zone of an IPv6 address
	for _, host := range append([]string{u.Host}, strings.Split(others, ",")...) {
		if host == "" {
			continue
		}
		name, own, err := net.SplitHostPort(host)
		if err != nil {
			name = strings.Trim(host, "[]")
		}
		a.hosts = append(a.hosts, net.JoinHostPort(name, cmp.Or(own, port)))
	}
	if a.isWebhook() {
		return p, a, nil
	}
	selected := 0
	for name := range a.query {
		switch {
		case slices.Contains(p.oneOf, name) && a.query.Get(name) != "":
			selected++
		case slices.Contains(p.oneOf, name):
			return bad("the parameter %s needs a value: %[1]s=NAME", name)
		case !slices.Contains(p.parameters, name):
			return bad("%s has no parameter %q; it has %s", scheme, name,
				cmp.Or(strings.Join(slices.Concat(p.parameters, p.oneOf), ", "), "none"))
		}
	}
	if len(p.oneOf) > 0 && selected != 1 {
		return bad("the URL needs one of the parameters %s", strings.Join(p.oneOf, ", "))
	}
	return p, a, nil
}

// open connects to a target.
func open(ctx context.Context, t *account.Target) (connection, error) {
	if t.Lost != nil {
		return nil, t.Lost
	}
	p, a, err := parseTarget(t)
	if err != nil {
		return nil, err
	}
	return p.open(ctx, a)
}
