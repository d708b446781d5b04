package sso

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"go.yaml.in/yaml/v3"

	"ostor/gateway/account"
	"ostor/internal/base/outbound"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/text/parse"
	"ostor/internal/text/yamldoc"
)

// Config is the content of the operator's file. docs/reference/sign-on.md describes it.
type Config struct {
	Name       string // the identity provider's name, as the button for signing in shows it
	Issuer     string
	ClientID   string
	SecretFile string // "" for a public client, which has no secret
	CAFile     string // the file of trusted certificate authorities; "" means those of the system
	ConsoleURL string // as browsers spell it, without a trailing slash
	Scopes     []string

	NameClaim   string // the claim that gives new users their name
	CreateUsers bool
	SessionTime time.Duration
	Rules       []Rule
}

// Load reads and checks the operator's file, and the files that it names. It sends no request to
// the identity provider. Errors are fault.Invalid.
func Load(file string) (*Config, error) {
	text, err := parse.TextFile(file, parse.SignOnLimit)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "")
	}
	c, err := parseConfig(file, text)
	if err != nil {
		return nil, err
	}
	// Read the files with the client secret and the certificate authority, to report mistakes now.
	_, err = c.secret()
	if err == nil {
		_, err = c.client()
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "%s", file)
	}
	return c, nil
}

// parseConfig parses the text of the operator's file. file is its path, from whose directory
// relative paths in the text start.
func parseConfig(file string, text []byte) (*Config, error) {
	// Text that was copied from a web page may have no-break spaces.
	root, err := yamldoc.Parse(bytes.ReplaceAll(text, []byte("\u00a0"), []byte(" ")))
	if err == nil && root == nil {
		err = errors.New("the file is empty; it needs issuer, client-id, console-url and rules")
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "%s", file)
	}
	// path parses a path in the file, and makes a relative path start from the file's directory.
	path := func(name string) (string, error) {
		name, err := parse.Path(name)
		if !filepath.IsAbs(name) {
			name = filepath.Join(filepath.Dir(file), name)
		}
		return name, err
	}
	c := &Config{Name: "your company account", Scopes: []string{"profile", "email"}, NameClaim: "preferred_username",
		SessionTime: 12 * time.Hour}
	r := reader{&yamldoc.Reader{Key: fieldName, Text: refuseCurlyQuotes}}
	// The four names at the end of this call are the required fields.
	r.object(root, yamldoc.Fields{
		"name":               r.text(&c.Name),
		"issuer":             yamldoc.Value(r.Reader, &c.Issuer, issuerURL),
		"client-id":          r.text(&c.ClientID),
		"client-secret-file": yamldoc.Value(r.Reader, &c.SecretFile, path),
		"ca-file":            yamldoc.Value(r.Reader, &c.CAFile, path),
		"console-url":        yamldoc.Value(r.Reader, &c.ConsoleURL, consoleURL),
		"scopes":             r.list(&c.Scopes),
		"name-claim":         r.text(&c.NameClaim),
		"create-users":       yamldoc.Value(r.Reader, &c.CreateUsers, parse.Bool),
		"session-time":       yamldoc.Value(r.Reader, &c.SessionTime, sessionTime),
		"rules":              func(n *yaml.Node) { c.Rules = r.rules(n) },
	}, "issuer", "client-id", "console-url", "rules")

	// Scopes may be separated by spaces or commas, and must include openid.
	c.Scopes = strings.Fields(strings.ReplaceAll(strings.Join(c.Scopes, " "), ",", " "))
	if !slices.Contains(c.Scopes, oidc.ScopeOpenID) {
		c.Scopes = slices.Insert(c.Scopes, 0, oidc.ScopeOpenID)
	}
	return c, r.Err(file)
}

// reader reads the parts of the file. It refuses unknown keys, so that a condition with a typing
// error is not silently left out.
type reader struct{ *yamldoc.Reader }

// rules reads the list of rules. A rule that names an existing user must match exactly one subject.
func (r reader) rules(n *yaml.Node) (rules []Rule) {
	if n.Kind != yaml.SequenceNode || len(n.Content) == 0 {
		r.Fail(n.Line, `want a list of rules, each of which begins with "- when:"`)
		return nil
	}
	for _, item := range yamldoc.Items(n) {
		var rule Rule
		// Read the fields of the rule. The last two arguments name the required ones.
		r.object(item, yamldoc.Fields{
			"when":     func(n *yaml.Node) { rule.When = r.conditions(n) },
			"account":  r.text(&rule.Account),
			"member":   r.text(&rule.Member),
			"groups":   r.list(&rule.Groups),
			"policies": r.list(&rule.Policies),
			"own-keys": yamldoc.Value(r.Reader, &rule.OwnKeys, parse.Bool),
			"role":     r.roles(&rule.AdminRoles),
		}, "when", "account")
		sub := rule.When["sub"]
		namesOnePerson := len(sub) == 1 && !strings.ContainsAny(sub[0], "*?")
		if rule.Member != "" && !namesOnePerson {
			r.Fail(item.Line, "a rule with member must name one person; write when: {sub: THEIR-SUBJECT}")
		}
		rules = append(rules, rule)
	}
	return rules
}

// conditions reads the "when" of a rule, and returns the patterns for each claim.
func (r reader) conditions(n *yaml.Node) map[string][]string {
	if n.Kind != yaml.MappingNode || len(n.Content) == 0 {
		r.Fail(n.Line, `when needs claims, such as {groups: staff}; {sub: "*"} admits all users of the identity `+
			`provider`)
		return nil
	}
	when := map[string][]string{}
	// The content of a YAML mapping has its keys and values in turn.
	for pair := range slices.Chunk(n.Content, 2) {
		var patterns []string
		name := parse.Trim(pair[0].Value)
		value := yamldoc.Target(pair[1])
		if !yamldoc.IsNull(value) {
			// Read the claim's value, a text or a list of texts, into patterns.
			r.list(&patterns)(value)
		}
		if len(patterns) == 0 {
			r.Fail(pair[0].Line, "the claim %.40q has no value", name)
		} else if when[name] != nil {
			r.Fail(pair[0].Line, "the claim %.40q is there twice; write a list, of which one value must match", name)
		}
		when[name] = patterns
	}
	return when
}

// object reads a YAML mapping. It reports a missing required key only if the mapping has no other
// mistake. Otherwise a misspelt key would be reported twice, as unknown and as missing.
func (r reader) object(n *yaml.Node, fields yamldoc.Fields, required ...string) {
	before := r.Mistakes()
	r.Object(n, fields)
	if r.Mistakes() > before {
		return
	}
	// The content of a YAML mapping has its keys and values in turn.
	for pair := range slices.Chunk(n.Content, 2) {
		required = slices.DeleteFunc(required, func(key string) bool { return key == fieldName(pair[0].Value) })
	}
	for _, key := range required {
		r.Fail(n.Line, "%s is missing", key)
	}
}

// text returns a function that reads a YAML value into *to, as a text.
func (r reader) text(to *string) func(*yaml.Node) {
	return yamldoc.Value(r.Reader, to, func(text string) (string, error) { return text, nil })
}

// list returns a function that reads a YAML list of texts, or a single text, into *to.
func (r reader) list(to *[]string) func(*yaml.Node) {
	return yamldoc.List(r.Reader, to, func(n *yaml.Node) (item string) {
		r.text(&item)(n)
		return item
	})
}

// roles returns a function that reads the roles of an administrator into *to.
func (r reader) roles(to *[]adminpolicy.Role) func(*yaml.Node) {
	return func(n *yaml.Node) {
		var texts []string
		r.list(&texts)(n)
		roles, err := adminpolicy.ParseRoles(texts...)
		if err != nil {
			r.Fail(n.Line, "%v", err)
		}
		*to = roles
	}
}

// fieldName returns the standard spelling of a key in the file, so that Client_ID means client-id.
func fieldName(key string) string {
	return strings.ReplaceAll(strings.ToLower(parse.Trim(key)), "_", "-")
}

func refuseCurlyQuotes(text string) (string, error) {
	if strings.IndexAny(text, "“„‘") == 0 {
		return "", errors.New("the value is in curly quotes; YAML knows only straight ones")
	}
	return text, nil
}

// issuerURL validates the address of an issuer. It also accepts the address of the issuer's
// discovery document, and returns the issuer without a trailing slash.
func issuerURL(address string) (string, error) {
	if outbound.SafeURL(address) == nil || strings.ContainsAny(address, "?#") {
		return "", errors.New("the issuer must be an https URL, such as https://login.example.com/realms/staff")
	}
	return strings.TrimSuffix(strings.TrimSuffix(address, "/.well-known/openid-configuration"), "/"), nil
}

// consoleURL validates the address of the console, and returns it as browsers spell it: with the
// host in lower case, and without a default port. It drops a trailing slash or [CallbackPath].
func consoleURL(address string) (string, error) {
	ports := map[string]string{"http": ":80", "https": ":443"}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.User != nil || ports[u.Scheme] == "" || strings.ContainsAny(address, "?#") {
		return "", errors.New("console-url must be the address in the browser, such as https://console.example.com")
	}
	u.Host = strings.TrimSuffix(strings.ToLower(u.Host), ports[u.Scheme])
	return strings.TrimSuffix(strings.TrimRight(u.String(), "/"), CallbackPath), nil
}

func sessionTime(written string) (time.Duration, error) {
	d, err := parse.Duration(written)
	inRange := 5*time.Minute <= d && d <= account.MaxSession
	if err == nil && !inRange {
		err = fmt.Errorf("session-time is %s; want 5m to %.0fh", written, account.MaxSession.Hours())
	}
	return d, err
}
