package compat

import (
	"net/http"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/longtest"
)

// TestGatewaySwitches checks that the settings sigv2 and default-cors take effect from flags,
// variables, configuration files and cluster settings. It sends real requests to the gateways.
// Recording a release that has these settings runs the same checks on it.
func TestGatewaySwitches(t *testing.T) {
	longtest.Only(t, "starts many gateways")
	checkSwitches(t, []*version{today(t)})
}

// checkSwitches tests the settings sigv2 and default-cors on each of the versions that has them.
func checkSwitches(t *testing.T, versions []*version) {
	t.Parallel()
	for _, v := range versions {
		t.Run(v.name, func(t *testing.T) {
			if s := newCLISession(t, v); s.has("ostor-s3gw --sigv2") {
				cliSwitches(s)
			}
		})
	}
}

// cliSwitches starts gateways with sigv2 and default-cors set in different ways, and checks which
// setting wins.
func cliSwitches(s *cliSession) {
	s.write("c.yaml", "sigv2: false\n")
	s.write("c.json", `{"default-cors": false}`)
	s.write("c.toml", "sigv2 = false\ndefault-cors = false\n")
	s.write("c.env", "SIGV2=false\n")

	// try runs a command line that starts a gateway, with these environment variables. The gateway
	// must have exactly the features in want: "sigv2", "cors", both or none.
	try := func(variables, line, want string) {
		s.t.Helper()
		// Restore the environment afterwards. The argument is evaluated here, before the variables
		// are added.
		defer func(env []string) { s.store.Env = env }(s.store.Env)
		s.store.Env = append(strings.Fields(variables), s.store.Env...)
		s.vars["FREE"] = harness.FreeAddress(s.t)
		first, stop := s.start(line)
		if strings.HasPrefix(line, "ostor-agentd") {
			s.vars["ENDPOINT"] = "http://" + s.vars["FREE"]
			const services = 3 // a name server, an object server and the gateway
			s.await("ostor-ctl agent-status $DIR", "ACTIVE", services)
		} else {
			// The first line of the output has the gateway's URL, as text or in JSON.
			_, address, _ := strings.Cut(first.stdout, "http://")
			s.vars["ENDPOINT"] = "http://" + address[:strings.IndexAny(address, "\"\n")]
		}
		if got := s.features(); got != want {
			s.t.Errorf("%s %s allows %q, want %q", variables, line, got, want)
		}
		// The log must have no warning about the setting.
		if log := stop(); strings.Contains(strings.ToLower(log), "sigv2") {
			s.t.Errorf("%s %s complains:\n%s", variables, line, log)
		}
	}
	const gateway, serve = "ostor-s3gw $DIR --listen 127.0.0.1:0 ", "ostor serve $DIR --json --listen 127.0.0.1:0 "
	stop := s.serve()
	s.put("/bucket", "")

	// Both features are on by default. A flag wins over a variable, and a variable over a file.
	try("", gateway, "sigv2 cors")
	try("", gateway+"--sigv2=false --default-cors=false", "")
	try("OSTOR_SIGV2=false", gateway, "cors")
	try("OSTOR_DEFAULT_CORS=0", gateway+"--config c.yaml", "")
	try("", gateway+"--config c.json", "sigv2")
	try("", gateway+"--config c.env", "cors")
	try("OSTOR_SIGV2=true", gateway+"--config c.toml", "sigv2")
	try("OSTOR_SIGV2=false", gateway+"--sigv2", "sigv2 cors")
	stop()

	// The programs that contain a gateway take the same settings.
	try("OSTOR_SIGV2=false", serve+"--default-cors=false", "")
	try("", "ostor-agentd $DIR --gateway $FREE --config c.yaml --default-cors=false", "")

	// A flag cannot turn on what the cluster's settings have turned off.
	s.output("ostor-ctl put-settings $DIR ostor.sigv2.enabled=0 ostor.default_cors.enabled=0")
	try("", serve+"--sigv2=true --default-cors=true", "")
}

// features finds out whether the gateway at $ENDPOINT accepts signature version 2, and whether it
// has the default CORS rule. It returns "sigv2", "cors", both with a space between them, or "".
func (s *cliSession) features() string {
	s.t.Helper()
	var on []string
	if status, body := s.send(http.MethodGet, "/bucket", ""); status == http.StatusOK {
		on = append(on, "sigv2")
	} else if !strings.Contains(body, "InvalidRequest") {
		s.t.Errorf("a request with signature version 2: %d %s", status, body)
	}
	preflight := http.Header{"Origin": {"https://a.example"}, "Access-Control-Request-Method": {"GET"}}
	if status, body := s.request(http.MethodOptions, "/bucket", "", preflight); status == http.StatusOK {
		on = append(on, "cors")
	} else if status != http.StatusForbidden {
		s.t.Errorf("a preflight request: %d %s", status, body)
	}
	return strings.Join(on, " ")
}
