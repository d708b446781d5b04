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
	// timeoutStep divides the timeouts that this package writes. Others are an administrator's.
	timeoutStep = 300 * time.Second
	// serveTime is how long a gateway may take for a request, besides holding it.
	serveTime = 30 * time.Second
	// fewConnections is too few for each worker of nginx: a held request takes two.
	fewConnections = 4096
)

// longestSilence returns for how long a gateway may neither read a body nor reply.
func longestSilence(holdFor time.Duration) time.Duration {
	return hold.StallFactor*holdFor + serveTime
}

// timeoutFor returns the timeout of nginx for gateways with this setting.
func timeoutFor(holdFor time.Duration) string {
	return fmt.Sprintf("%.0fs", (longestSilence(holdFor) + timeoutStep - 1).Truncate(timeoutStep).Seconds())
}

var (
	serverBlock = regexp.MustCompile(`(?m)^server \{\n(?:.*\n)*?\}\n`)
	// timeoutLine has the groups indent, module, direction and value.
	timeoutLine = regexp.MustCompile(`(?m)^([ \t]*)(proxy|fastcgi)_(read|send)_timeout\s+([^\s;]+);.*\n`)
)

// allowForHolding raises the timeouts that this package has written and that are too short, and
// adds those for sending. It returns a warning for each timeout of an administrator that is too
// short.
func allowForHolding(text string, holdFor time.Duration) (_ string, warnings []string) {
	if holdFor == 0 {
		return text, nil
	}
	enough := timeoutFor(holdFor)
	return serverBlock.ReplaceAllStringFunc(text, func(server string) string {
		return timeoutLine.ReplaceAllStringFunc(server, func(line string) string {
			m := timeoutLine.FindStringSubmatch(line)
			indent, module, direction, value := m[1], m[2], m[3], m[4]
			switch d, ok := parseTime(value); {
			case !ok || d >= longestSilence(holdFor):
			case d%timeoutStep == 0:
				line = strings.Replace(line, value, enough, 1)
			default:
				warnings = append(warnings, fmt.Sprintf("%s_%s_timeout %s can cut requests that gateways hold "+
					"(hold-for): write %s", module, direction, value, enough))
			}
			if send := module + "_send_timeout"; !strings.Contains(server, send) {
				line += indent + send + " " + enough + ";\n"
			}
			return line
		})
	}), warnings
}

// parseTime reads the usual times of nginx, which has seconds without a unit.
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
	all, err := exec.Command(nginx, "-T").Output()
	if err != nil {
		return nil // install reports what nginx refuses
	}
	n := 512 // the default of nginx
	if m := connectionsLine.FindSubmatch(all); m != nil {
		n, _ = strconv.Atoi(string(m[1])) // nginx has accepted the number
	}
	if n >= fewConnections {
		return nil
	}
	return []string{fmt.Sprintf("nginx has %d connections for each worker, and a request that waits for a takeover "+
		"takes two: put worker_connections 16384 and worker_rlimit_nofile 32768 into nginx.conf", n)}
}
