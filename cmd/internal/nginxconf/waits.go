package nginxconf

import (
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"ostor/internal/base/hold"
)

const (
	// This package only writes timeouts that are multiples of timeoutStep. Any other timeout was
	// written by an administrator.
	timeoutStep = 300 * time.Second
	// serveTime is how long a gateway may take for a request, not counting the time for which it
	// holds the request.
	serveTime = 30 * time.Second
	// A worker_connections below fewConnections causes a warning, because each held request takes
	// two connections.
	fewConnections = 4096
)

// longestSilence returns the longest time for which a gateway may neither read a request's body nor
// reply.
func longestSilence(holdFor time.Duration) time.Duration {
	return hold.StallFactor*holdFor + serveTime
}

// timeoutFor returns the timeout that nginx needs for gateways with this value of hold-for. It is
// rounded up to a multiple of timeoutStep.
func timeoutFor(holdFor time.Duration) string {
	return fmt.Sprintf("%.0fs", (longestSilence(holdFor) + timeoutStep - 1).Truncate(timeoutStep).Seconds())
}

var (
	serverBlock = regexp.MustCompile(`(?m)^server \{\n(?:.*\n)*?\}\n`)
	// timeoutLine has the groups indent, module, direction and value.
	timeoutLine = regexp.MustCompile(`(?m)^([ \t]*)(proxy|fastcgi)_(read|send)_timeout\s+([^\s;]+);.*\n`)
)

// allowForHolding makes the timeouts in a configuration long enough for requests that gateways
// hold. It raises the timeouts that this package has written, and adds missing timeouts for
// sending. It does not change an administrator's timeout, but returns a warning if that is too
// short.
func allowForHolding(text string, holdFor time.Duration) (_ string, warnings []string) {
	if holdFor == 0 {
		return text, nil
	}
	enough := timeoutFor(holdFor)
	// Visit each timeout line of each server block. The module is proxy or fastcgi, and the
	// direction is read or send.
	text = serverBlock.ReplaceAllStringFunc(text, func(server string) string {
		return timeoutLine.ReplaceAllStringFunc(server, func(line string) string {
			m := timeoutLine.FindStringSubmatch(line)
			indent := m[1]
			module := m[2]
			direction := m[3]
			value := m[4]
			switch d, ok := parseTime(value); {
			case !ok || d >= longestSilence(holdFor):
				// The timeout is long enough, or has a form that parseTime does not know.
			case d%timeoutStep == 0:
				// This package writes only multiples of timeoutStep, so the timeout is its own.
				// Raise it.
				line = strings.Replace(line, value, enough, 1)
			default:
				warnings = append(warnings, fmt.Sprintf("%s_%s_timeout %s can cut requests that gateways hold "+
					"(hold-for): write %s", module, direction, value, enough))
			}
			// Add a timeout for sending if the server block has none.
			if send := module + "_send_timeout"; !strings.Contains(server, send) {
				line += indent + send + " " + enough + ";\n"
			}
			return line
		})
	})
	return text, warnings
}

// parseTime parses the usual forms of a time in nginx's configuration. A number without a unit
// means seconds.
func parseTime(s string) (time.Duration, bool) {
	if _, err := strconv.Atoi(s); err == nil {
		s += "s"
	}
	d, err := time.ParseDuration(s)
	return d, err == nil
}

var connectionsLine = regexp.MustCompile(`(?m)^[^#\n]*\bworker_connections\s+(\d+)`)

// checkConnections returns a warning if held requests would soon take all connections of nginx. The
// limit is in nginx.conf, which belongs to the administrator.
func checkConnections(holdFor time.Duration) []string {
	nginx, err := findNginx()
	if err != nil || holdFor == 0 {
		return nil
	}
	// nginx -T prints the whole configuration, with all included files.
	all, err := exec.Command(nginx, "-T").Output()
	if err != nil {
		return nil // If nginx refuses its configuration, install reports that.
	}
	n := 512 // the default of nginx
	if m := connectionsLine.FindSubmatch(all); m != nil {
		// Atoi cannot fail, because nginx has accepted the number.
		n, _ = strconv.Atoi(string(m[1]))
	}
	if n >= fewConnections {
		return nil
	}
	return []string{fmt.Sprintf("nginx has %d connections for each worker, and a request that waits for a takeover "+
		"takes two: put worker_connections 16384 and worker_rlimit_nofile 32768 into nginx.conf", n)}
}
