package daemon

import (
	"slices"
	"testing"

	"ostor/discovery/agent"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/observe/metrics"
)

// TestGatewayOfAgent checks that an agent passes its settings of gateways on to them.
func TestGatewayOfAgent(t *testing.T) {
	t.Parallel()
	id := cluster.NewServiceID(cluster.TypeGateway, 1)
	r := &runner{
		env: &Env{Path: "/mnt", Config: Config{Region: "eu-1", AccessLog: "/var/log/s3", Traces: "http://c:4318",
			Websites: []string{"web.example.com"}, SigV2: new(false)}},
		metrics: metrics.NewChildren(""),
	}
	args, err := r.args(agent.Start{Service: id, Gateway: configuration.Gateway{ID: id, Address: "127.0.0.1:9000"}})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"--region": "eu-1", "--access-log": "/var/log/s3",
		"--listen": "127.0.0.1:9000", "--website-domain": "web.example.com", "--traces": "http://c:4318"} {
		if i := slices.Index(args, name); i < 0 || args[i+1] != want {
			t.Errorf("%q lacks %s %s", args, name, want)
		}
	}
	if v := r.variables(); !slices.Contains(v, "OSTOR_SIGV2=false") || !slices.Contains(v, "OSTOR_DEFAULT_CORS=true") {
		t.Errorf("the variables are %q", v)
	}
}
