package nginxconf

import (
	_ "embed" // for the embedded template
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// Site is what a configuration of nginx depends on.
type Site struct {
	Domain    string
	Websites  []string // domains of websites
	Port      uint16
	SSL       bool
	Cert, Key string
	FastCGI   bool
	IPv6      bool // also listen on IPv6; set by Create
	// Gateways has the address of each gateway, as host:port. The function Create sets the field.
	Gateways []string
	// Timeout is how long nginx waits for a gateway that holds a request. The function Create sets
	// the field.
	Timeout string

	Console string // domain of the web console; "" = nginx doesn't serve it
	// ConsoleAddress is the address of the web console, as host:port. The function Create sets the
	// field.
	ConsoleAddress string
}

// url returns where clients reach S3.
func (s *Site) url() string {
	scheme := "http://"
	standard := uint16(80)
	if s.SSL {
		scheme = "https://"
		standard = 443
	}
	if s.Port == standard {
		return scheme + s.Domain
	}
	return scheme + net.JoinHostPort(s.Domain, strconv.Itoa(int(s.Port)))
}

// withConsole sets s.ConsoleAddress from address, the value of this host's setting console.
func (s *Site) withConsole(address string) error {
	host, port, err := net.SplitHostPort(address)
	// The console's address is needed only with --console-domain, so only then is an unknown
	// address an error.
	known := err == nil && port != "0"
	if !known && s.Console == "" {
		return nil
	}
	if !known {
		return fault.New(fault.Invalid, "--console-domain needs the address of the console: put "+
			"console: 127.0.0.1:9001 into /etc/ostor/ostor.yaml, and run systemctl restart ostor-agentd")
	}
	// nginx reaches a console that listens on all addresses over the loopback interface.
	ip := net.ParseIP(host)
	isWildcard := ip != nil && ip.IsUnspecified()
	if host == "" || isWildcard {
		host = "127.0.0.1"
	}
	s.ConsoleAddress = net.JoinHostPort(host, port)
	if !isAddress(s.ConsoleAddress) {
		return ValueError{fault.New(fault.Invalid, "--console %q is no address, such as 127.0.0.1:9001", address)}
	}
	return nil
}

//go:embed ostor-s3.conf.tmpl
var siteText string

var siteTemplate = template.Must(template.New("ostor-s3.conf").Parse(siteText))

// label is a part of a domain between two dots.
const label = `[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?`

var (
	domainName = regexp.MustCompile(`^` + label + `(\.` + label + `)*$`)
	hostName   = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*\.?$`) // names of containers can have underscores
	socketName = regexp.MustCompile(`^unix:/[\w/.@+-]+$`)
)

// isAddress reports whether nginx reads address as one host and one port.
func isAddress(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return false
	}
	// Only an IPv6 address may stand in brackets.
	if strings.HasPrefix(address, "[") {
		return strings.Contains(host, ":") && net.ParseIP(host) != nil
	}
	return hostName.MatchString(host)
}

// checkGateways refuses what nginx would not read as the address of one server. An address may lack
// the port, because nginx then uses port 80.
func checkGateways(gateways []string) error {
	for _, g := range gateways {
		if !isAddress(g) && !isAddress(g+":80") && !socketName.MatchString(g) {
			return fault.New(fault.Invalid, "--gateway %q is no address, such as 127.0.0.1:9000", g)
		}
	}
	return nil
}

// isBelow reports whether a name is in a domain. Case does not matter.
func isBelow(name, domain string) bool {
	return strings.HasSuffix(strings.ToLower(name), "."+strings.ToLower(domain))
}

// check refuses values that nginx would misread, and certificates that clients would refuse. It
// makes the names of files absolute.
func (s *Site) check() (err error) {
	// Check the domains, the port, and that the flags for HTTPS fit together.
	for _, d := range s.Websites {
		if !domainName.MatchString(d) {
			return fault.New(fault.Invalid, "--website-domain %q is no domain, such as web.mydomain.com", d)
		}
		if isBelow(s.Console, d) {
			return fault.New(fault.Invalid, "--console-domain %s must not be below %s, where websites are",
				s.Console, d)
		}
	}
	isConsoleInDomain := strings.EqualFold(s.Console, s.Domain) || isBelow(s.Console, s.Domain)
	switch {
	case s.Console != "" && !domainName.MatchString(s.Console):
		return fault.New(fault.Invalid, "--console-domain %q is no domain, such as console.mydomain.com", s.Console)
	case s.Console != "" && isConsoleInDomain:
		return fault.New(fault.Invalid, "--console-domain %s must not be below %s, where buckets are", s.Console,
			s.Domain)
	case !domainName.MatchString(s.Domain):
		return fault.New(fault.Invalid, "-D %q is no domain, such as s3.mydomain.com", s.Domain)
	case s.Port == 0:
		return fault.New(fault.Invalid, "-p 0 is no port")
	case !s.SSL && s.Cert+s.Key != "":
		return fault.New(fault.Invalid, "--ssl-cert and --ssl-key need --ssl")
	case !s.SSL:
		return nil
	case s.Cert == "" || s.Key == "":
		return fault.New(fault.Invalid, "--ssl needs --ssl-cert and --ssl-key")
	}

	// Check that the certificate covers all names. To test for the wildcard of a domain, verify
	// some name below that domain.
	pair, err := parse.KeyPair(s.Cert, s.Key)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "--ssl-cert and --ssl-key")
	}
	if s.Console != "" {
		if err := pair.Leaf.VerifyHostname(s.Console); err != nil {
			return fault.Wrap(fault.Invalid, err, "--ssl-cert must be for %s too", s.Console)
		}
	}
	for _, name := range []string{s.Domain, "bucket." + s.Domain} {
		if err := pair.Leaf.VerifyHostname(name); err != nil {
			return fault.Wrap(fault.Invalid, err, "--ssl-cert must be for %s and *.%[1]s", s.Domain)
		}
	}
	for _, d := range s.Websites {
		if err := pair.Leaf.VerifyHostname("bucket." + d); err != nil {
			return fault.Wrap(fault.Invalid, err, "--ssl-cert must be for *.%s", d)
		}
	}

	// Make the names absolute, because nginx would look for a relative one in its own directory.
	for _, file := range []*string{&s.Cert, &s.Key} {
		*file, err = filepath.Abs(*file)
		if err != nil {
			return err
		}
		// Refuse a name with characters that are special to nginx, or that cannot be printed in one
		// line.
		if strings.ContainsAny(*file, `"\$`) || escape.Line(*file) != *file {
			return fault.New(fault.Invalid, "nginx does not understand the name %q: choose another one", *file)
		}
	}
	return nil
}

// render returns the text of the configuration.
func (s *Site) render() (string, error) {
	var b strings.Builder
	err := siteTemplate.Execute(&b, s)
	return b.String(), err
}

// hasIPv6 reports whether nginx can listen on IPv6 here.
func hasIPv6() bool {
	l, err := net.Listen("tcp6", "[::]:0")
	return err == nil && l.Close() == nil
}

// upstream matches the list of gateways in a configuration, and gatewayLine matches one gateway.
var (
	upstream    = regexp.MustCompile(`(?m)^upstream ostor_s3 \{\n(?:.*\n)*?\}\n`)
	gatewayLine = regexp.MustCompile(`^\s*server\s+([^\s;]+)`)
)

// replaceGateways updates the list of gateways by adding and removing lines. The line of a gateway
// that stays is kept as it is, with any parameters that an administrator has added.
func replaceGateways(text string, gateways []string) (string, error) {
	at := upstream.FindStringIndex(text)
	if at == nil {
		return "", fault.New(
			fault.NotFound,
			"there is no list \"upstream ostor_s3 {\": run ostor configure-nginx create",
		)
	}

	// Keep all lines of the block, except those of gateways that are gone. If a line names a
	// gateway, m[1] is its address. The list "missing" ends up with the gateways that have no line
	// yet.
	var lines []string
	missing := slices.Clone(gateways)
	insertAt := 1 // New gateways go after the last listed one, or else after the block's first line.
	for line := range strings.Lines(text[at[0]:at[1]]) {
		m := gatewayLine.FindStringSubmatch(line)
		if m == nil || slices.Contains(gateways, m[1]) {
			lines = append(lines, line)
		}
		if m != nil {
			insertAt = len(lines)
			missing = slices.DeleteFunc(missing, func(g string) bool { return g == m[1] })
		}
	}

	// Add a line for each gateway that the block lacks.
	for i, g := range missing {
		missing[i] = "    server " + g + ";\n"
	}
	return text[:at[0]] + strings.Join(slices.Insert(lines, insertAt, missing...), "") + text[at[1]:], nil
}
