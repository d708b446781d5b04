package config

import (
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"ostor/daemon"
	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// textKind is what a setting of type string names.
type textKind struct {
	read     func(text string) (string, error) // gets a text that is not empty
	example  string
	optional bool // "off" and its like switch it off
}

// textKinds has the settings that are more than a word.
var textKinds = map[string]textKind{
	"local-dir":          {parse.Path, "/var/lib/ostor/local", false},
	"run-dir":            {parse.Path, "/run/ostor", false},
	"cluster-key":        {parse.Path, "/etc/ostor/cluster.key", false},
	"backup-dir":         {sidePath, "/backup/ostor", false},
	"backup-key-file":    {sidePath, "/etc/ostor/backup.key", false},
	"backup-rate":        {rate, "50MiB", false},
	"root-user-file":     {parse.Path, "/etc/ostor/root-user", false},
	"root-password-file": {parse.Path, "/etc/ostor/root-password", false},
	"metrics-token":      {sidePath, "/etc/ostor/metrics-token", false},
	"kms-token":          {sidePath, "/etc/ostor/vault-token", false},
	"oidc-token":         {sidePath, "/etc/ostor/oidc-token", false},
	"oidc-ca":            {sidePath, "/etc/ostor/oidc-ca.pem", false},
	"sign-on":            {sidePath, "/etc/ostor/sign-on.yaml", true},
	"tls-cert":           {parse.Path, "/etc/ostor/cert.pem", false},
	"tls-key":            {parse.Path, "/etc/ostor/key.pem", false},
	"tls-ca":             {parse.Path, "/etc/ostor/ca.pem", false},
	"https-cert":         {parse.Path, "/etc/ostor/cert.pem", false},
	"https-key":          {parse.Path, "/etc/ostor/key.pem", false},
	"kms":                {sidePath, "https://vault:8200/v1/transit", true},
	"access-log":         {sidePath, "/var/log/ostor/access.log", true},
	"listen":             {address, "127.0.0.1:9000", false},
	"metrics":            {address, "127.0.0.1:9100", true},
	"console":            {address, "127.0.0.1:9001", true},
	"audit-webhook":      {webhook, "https://logs.example.com/ostor", true},
	"backup-keep":        {age, "30d", true},
}

var inQuotes = regexp.MustCompile(`^["'“„‘].*["'”“’]$`)

// text reads a setting of type string.
func (l *loader) text(name string, v value) (string, error) {
	text := parse.Line(v.text)
	if inQuotes.MatchString(text) {
		l.warnings = append(l.warnings, warning{"quotes are a part of the value", v.where(name),
			"remove them, unless you mean that; docker --env-file keeps quotes, and YAML knows only straight ones"})
	}
	kind, special := textKinds[name]
	switch {
	case name == "root-password" || text == "":
		return text, nil
	case !special:
		return parse.Trim(text), nil
	case name == "backup-keep" && parse.Trim(text) == "0": // see age
	case kind.optional && parse.IsOff(text) && name == "console":
		return daemon.NoConsole, nil
	case kind.optional && parse.IsOff(text):
		l.config.KeepAllBackups = l.config.KeepAllBackups || name == "backup-keep"
		l.config.NoAccessLog = l.config.NoAccessLog || name == "access-log"
		return "", nil
	}
	read, err := kind.read(v.text)
	if kind.optional && isOn(text) || strings.EqualFold(text, "true") || strings.EqualFold(text, "false") {
		err = fault.New(fault.Invalid, "%q does not fit, because this is not a switch; write a value such as %s", text,
			kind.example)
	}
	if err != nil && !l.uses(name) {
		return text, nil
	}
	if d, err := parse.Duration(text); name == "backup-keep" && err == nil && d < time.Hour {
		l.note(name, v, "each backup removes nearly all older ones", minutesAdvice)
	}
	if name == "backup-dir" && parse.IsOff(text) {
		l.note(name, v, "this word names a directory, and does not switch backups off",
			"to make no backups, remove the setting")
	}
	return read, err
}

func isOn(text string) bool {
	return slices.Contains([]string{"true", "yes", "on", "1"}, strings.ToLower(parse.Trim(text)))
}

// sidePath reads a path that serving does not need, so its file system may hang.
func sidePath(text string) (string, error) {
	path, err := stall.Call(text, func() (string, error) { return parse.Path(text) })
	if errors.Is(err, stall.ErrNoAnswer) {
		return parse.CleanPath(text)
	}
	return path, err
}

// address reads where a server listens. Only the attempt shows whether it can listen there.
func address(text string) (string, error) {
	text = parse.Trim(text)
	if port, err := parse.Whole[uint16](text); err == nil {
		return "", fault.New(fault.Invalid, "%q is only a port; write 127.0.0.1:%d for this host, or 0.0.0.0:%[2]d "+
			"for the network", text, port)
	}
	if strings.Contains(text, "://") && !strings.HasPrefix(text, "unix:") {
		return "", fault.New(fault.Invalid, "%q is a URL; write only host and port, such as 127.0.0.1:9000", text)
	}
	return text, nil
}

// webhook reads a URL that may contain a secret.
func webhook(text string) (string, error) {
	text = parse.Trim(text)
	if u, err := url.Parse(text); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", fault.New(fault.Invalid, "this is not a URL; write one such as https://logs.example.com/ostor")
	}
	return text, nil
}

// age reads how old backups become.
func age(text string) (string, error) {
	if text = parse.Trim(text); text == "0" {
		return "", fault.New(fault.Invalid, `"0" may mean that all backups stay, or none; write never, or 0s`)
	}
	_, err := parse.Past(text, time.Now())
	return text, err
}

func rate(text string) (string, error) {
	_, err := parse.Rate(text)
	return parse.Trim(text), err
}

// list reads a setting that has several values. A single text has commas between them.
func (l *loader) list(name string, v value) (list []string, err error) {
	if !v.isList {
		v.items = strings.Split(v.text, ",")
	}
	for _, item := range v.items {
		if item = parse.Trim(item); item == "" { // such as after a last comma
			continue
		}
		if (name == "domain" || name == "website-domain") && l.uses(name) {
			if err := checkDomain(item); err != nil {
				return nil, err
			}
		}
		list = append(list, item)
	}
	return list, nil
}

var hostName = regexp.MustCompile(`^\.*[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*\.*$`)

// checkDomain refuses a domain that the Host header of no request could match.
func checkDomain(domain string) error {
	switch base, wildcard := strings.CutPrefix(domain, "*."); {
	case wildcard:
		return fault.New(fault.Invalid, "%q has a wildcard; write only the part after the bucket, %q", domain, base)
	case !hostName.MatchString(domain) || strings.EqualFold(domain, "true") || strings.EqualFold(domain, "false"):
		return fault.New(fault.Invalid, "%q is not a domain; write one such as s3.example.com, without a scheme or a "+
			"port, and an international one in its form xn--", domain)
	}
	return nil
}
