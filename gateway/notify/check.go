package notify

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"ostor/gateway/account"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Check validates a new target. It returns fault.Invalid if the target could never work, or if a
// part of its URL would be ignored. Targets that are already stored are not checked.
func Check(t *account.Target) error {
	p, a, err := parseTarget(t)
	if err != nil {
		return err
	}
	for _, check := range []func(*address) error{checkHosts, checkParameters, p.check} {
		if err := check(a); err != nil {
			return fault.Wrap(fault.Invalid, err, "event target")
		}
	}
	return nil
}

// checkHosts checks the names and ports of a target's hosts. Its errors do not quote a wrong host,
// because that text may be a piece of a password.
func checkHosts(a *address) error {
	for i, host := range a.hosts {
		name, port, _ := net.SplitHostPort(host)
		_, err := netip.ParseAddr(name)
		isIP := err == nil
		badName := !isIP && strings.ContainsAny(name, "@:;[]% \t")
		if name == "" || badName {
			return fmt.Errorf("host %d of the URL is malformed: write USER@HOST:PORT,HOST:PORT", i+1)
		}
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return fmt.Errorf("the port of host %d is no number from 1 to 65535", i+1)
		}
	}
	return nil
}

// checkParameters checks that the query of a broker's URL is well-formed. Each parameter must
// appear only once, and must have a value.
func checkParameters(a *address) error {
	if a.isWebhook() {
		return nil
	}
	if strings.Contains(a.url, "#") {
		return errors.New("a # ends a URL: write %23")
	}
	_, query, _ := strings.Cut(a.url, "?")
	if _, err := url.ParseQuery(query); err != nil {
		return fmt.Errorf("the parameters of the URL: %w", err)
	}
	for name, values := range a.query {
		if len(values) > 1 {
			return fmt.Errorf("the URL has the parameter %s twice", name)
		}
		// A parameter without "=" appears in the query as its bare name.
		if slices.Contains(strings.Split(query, "&"), name) {
			return fmt.Errorf("the parameter %s needs a value: %[1]s=VALUE", name)
		}
	}
	return nil
}

// checkWebhook checks that the target's secret can be sent in an HTTP header.
func checkWebhook(a *address) error {
	// A tab is the only control character that a header may have.
	if strings.ContainsFunc(strings.ReplaceAll(a.secret, "\t", ""), unicode.IsControl) {
		return errors.New("the secret has a line break or another control character, which no HTTP header can carry")
	}
	return nil
}

var kafkaTopic = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// checkKafka checks the topic, which is the path of the URL, and the method of login.
func checkKafka(a *address) error {
	if !kafkaTopic.MatchString(a.path) {
		return errors.New("a topic of Kafka has up to 249 letters, digits or characters of ._-")
	}
	if a.user == "" && a.query.Get("sasl") != "" {
		return errors.New("sasl needs a user: kafka://USER@HOST/TOPIC")
	}
	_, err := kafkaLogin(a)
	return err
}

// checkNATS checks the subject, which is the path of the URL, and the parameter jetstream.
func checkNATS(a *address) error {
	for word := range strings.SplitSeq(a.path, ".") {
		if word == "" || word == "*" || word == ">" || strings.ContainsAny(word, " \t\r\n") {
			return errors.New("a subject of NATS has words with dots between them, and no spaces or wildcards")
		}
	}
	if text := a.query.Get("jetstream"); text != "" {
		if _, err := parse.Bool(text); err != nil {
			return fmt.Errorf("jetstream: %w", err)
		}
	}
	return nil
}

// checkAMQP checks the lengths of the virtual host, which is the path of the URL, and of the
// exchange and the routing key.
func checkAMQP(a *address) error {
	if max(len(a.path), len(a.query.Get("exchange")), len(a.query.Get("key"))) > 255 {
		return errors.New("virtual host, exchange and key have up to 255 bytes each")
	}
	return nil
}

// checkMQTT checks the topic, which is the path of the URL.
func checkMQTT(a *address) error {
	if strings.ContainsAny(a.path, "+#\x00") || !utf8.ValidString(a.path) {
		return errors.New("a topic of MQTT is UTF-8 without the wildcards + and #")
	}
	return nil
}

// checkRedis checks the number of the database in the URL.
func checkRedis(a *address) error {
	_, err := redisDatabase(a)
	return err
}
