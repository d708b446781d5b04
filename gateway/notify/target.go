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
	// send returns nil after the target has acknowledged the message. It returns fault.Invalid if
	// the target refuses the message for good, and [tooLarge] if the message exceeds a limit. After
	// any other error, the caller closes the connection.
	send(ctx context.Context, m *message) error
	// close ends the connection, also while messages are being sent.
	close()
}

// message is what a target gets.
type message struct {
	key  string // "bucket/key" of the object; messages with the same key stay in order
	id   string // unique to the event, and the same when the event is sent again
	body []byte
}

// idField is the name of the header or field that carries a message's id, in protocols that have no
// standard one.
const idField = "message-id"

// tooLarge says that a message is above a limit of the broker. The event waits until the broker's
// administrator raises the limit, and the events of other keys go on.
type tooLarge struct{ cause error }

func (e tooLarge) Error() string { return "the event is too large for the broker: " + e.cause.Error() }

func isTooLarge(err error) bool {
	_, ok := errors.AsType[tooLarge](err)
	return ok
}

// address is a target as its URL describes it.
type address struct {
	tls    *tls.Config // nil without TLS; has no server name, so each host's own name is verified
	user   string
	secret string
	hosts  []string // each as host:port
	path   string   // without the slash at its beginning
	query  url.Values
	url    string // the whole URL as it was given
}

// protocol is a way to reach targets.
type protocol struct {
	port, tlsPort string
	path          string   // what the URL's path names, such as "topic"; "" if the path is optional
	parameters    []string // the optional parameters of the URL's query
	oneOf         []string // the query must have exactly one of these parameters
	// The field "users" says that a secret is a password, so that it needs a user in the URL.
	users bool
	hosts bool // the URL may have several hosts, separated by commas

	check func(a *address) error // the protocol's own part of Check
	open  func(ctx context.Context, a *address) (connection, error)
}

// protocols maps the scheme of a URL to its protocol. A scheme with an added s, such as kafkas,
// means the same protocol with TLS.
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

// isWebhook reports whether the target is an HTTP endpoint. The query of its URL is meant for the
// receiver, and not for ostor.
func (a *address) isWebhook() bool { return strings.HasPrefix(a.url, "http") }

// isOn reports whether a boolean parameter of the URL is set. Any value counts as true, unless it
// is empty or means false.
func (a *address) isOn(name string) bool {
	value := a.query.Get(name)
	on, err := parse.Bool(value)
	return on || (err != nil && value != "")
}

// parseTarget parses the URL of a target. It returns the protocol that the scheme names, and the
// hosts, credentials and parameters with which to connect.
func parseTarget(t *account.Target) (*protocol, *address, error) {
	bad := func(format string, args ...any) (*protocol, *address, error) {
		return nil, nil, fault.New(fault.Invalid, "event target: "+format, args...)
	}

	// net/url can parse only one host, so take the other hosts out of the URL first.
	scheme, rest, _ := strings.Cut(t.URL, "://")
	authority, _, _ := strings.Cut(rest, "/")
	authority, _, _ = strings.Cut(authority, "?")
	first, others, several := strings.Cut(authority, ",")
	u, err := url.Parse(strings.Replace(t.URL, authority, first, 1))
	if err != nil || u.Hostname() == "" || u.Fragment != "" {
		return bad("the URL is malformed: write PROTOCOL://USER@HOST:PORT/PATH, and give a password as the secret")
	}

	// Find the protocol. A scheme that names none may be a protocol with an "s" at its end, for
	// TLS.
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

	// Check the user, the path and the number of hosts.
	if _, has := u.User.Password(); has {
		return bad("the URL has a password, which everybody could see: give it as the secret")
	}
	a := &address{user: u.User.Username(), secret: t.Secret, path: strings.TrimPrefix(u.Path, "/"), query: u.Query(),
		url: t.URL}
	// p.path says what the path must name, such as "topic". It is empty if the path is optional.
	if p.path != "" && a.path == "" {
		return bad("the URL needs a %s: %s://HOST/%s", p.path, scheme, strings.ToUpper(p.path))
	}
	// With p.users, the protocol takes the secret as the password of a user.
	if p.users && a.user == "" && a.secret != "" {
		return bad("the secret needs a user: %s://USER@HOST/", scheme)
	}
	if several && !p.hosts {
		return bad("the URL has several hosts")
	}

	// Give the default port to each host that has none.
	port := p.port
	if secure {
		port = p.tlsPort
		a.tls = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	others = strings.ReplaceAll(others, "%25", "%") // a URL escapes the % before the zone of an IPv6 address
	for _, host := range append([]string{u.Host}, strings.Split(others, ",")...) {
		if host == "" {
			continue
		}
		name, ownPort, err := net.SplitHostPort(host)
		if err != nil {
			name = strings.Trim(host, "[]")
		}
		a.hosts = append(a.hosts, net.JoinHostPort(name, cmp.Or(ownPort, port)))
	}

	// Check the parameters. Those of a webhook are the receiver's business.
	if a.isWebhook() {
		return p, a, nil
	}
	// The URL must have exactly one of the parameters in p.oneOf, if the protocol has any.
	// "selected" counts them.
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
