package daemon

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"ostor/discovery/agent"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/settings"
)

// TestSettingsOfChildren checks that an agent passes its settings to a child as environment
// variables, and not as arguments.
func TestSettingsOfChildren(t *testing.T) {
	t.Parallel()
	id := cluster.NewServiceID(cluster.TypeGateway, 1)
	r := &runner{
		env: &Env{Path: "/mnt", Config: Config{Region: "eu-1", AccessLog: "/var/log/s3", Traces: "http://c:4318/hush",
			Websites: []string{"a.example", "b.example"}, SigV2: new(false), Cache: 48, RPC: "10.0.0.1:2530"}},
	}
	args, err := r.args(agent.Start{Service: id, Gateway: configuration.Gateway{ID: id, Address: "127.0.0.1:9000"}})
	want := []string{"/mnt", "--local-dir", "", "--run-dir", "", "--listen", "127.0.0.1:9000", "--volume", ""}
	if err != nil || !slices.Equal(args, want) {
		t.Errorf("the arguments are %q, %v; want %q", args, err, want)
	}
	// The variables must also have the settings that were left empty. The child does not get the
	// agent's own RPC address, but the default.
	variables := r.variables()
	for _, want := range []string{"OSTOR_REGION=eu-1", "OSTOR_ACCESS_LOG=/var/log/s3", "OSTOR_CACHE=48MiB",
		"OSTOR_WEBSITE_DOMAIN=a.example,b.example", "OSTOR_TRACES=http://c:4318/hush", "OSTOR_SIGV2=false",
		"OSTOR_DEFAULT_CORS=true", "OSTOR_KMS=", "OSTOR_RPC=unix"} {
		if !slices.Contains(variables, want) {
			t.Errorf("the variables lack %s:\n%s", want, strings.Join(variables, "\n"))
		}
	}
}

// TestFieldsOfSettings checks that the fields of Config match the rows of the table in
// internal/settings.
func TestFieldsOfSettings(t *testing.T) {
	t.Parallel()
	forms := map[string]settings.Form{"string": settings.FormText, "[]string": settings.FormList,
		"bool": settings.FormSwitch, "*bool": settings.FormSwitch, "time.Duration": settings.FormDuration,
		"int": settings.FormNumber, "int64": settings.FormNumber, "uint64": settings.FormNumber}
	fields := map[string]reflect.StructField{}
	for field := range reflect.TypeFor[Config]().Fields() {
		name := field.Tag.Get("mapstructure")
		fields[name] = field
		if name != "-" && settings.Find(name) == nil {
			t.Errorf("Config.%s has no row %q in internal/settings/table.go", field.Name, name)
		}
	}
	for _, s := range settings.Where((*settings.Setting).OfHost) {
		field, found := fields[s.Name]
		if !found {
			t.Errorf("Config has no field with the tag mapstructure:%q", s.Name)
		} else if form, known := forms[field.Type.String()]; !known || form != s.Type.Form {
			t.Errorf("Config.%s is a %s, which does not fit the type of %s", field.Name, field.Type, s.Name)
		}
	}
}

// TestPortAlone checks which host address is added to a setting that has only a port.
func TestPortAlone(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		// The field "member" is the address with which the host has joined. The other two are the
		// values of the settings "rpc" and "listen".
		member, rpc, listen string
		want                string // the addresses of S3 and of the metrics
	}{
		{"10.0.0.2:2530", "unix", "9000", "10.0.0.2:9000 10.0.0.2:9110"},
		{"[fd00::2]:2530", "unix", "0.0.0.0:9000", "0.0.0.0:9000 [fd00::2]:9110"},
		{"", "10.0.0.3:2530", "9000", "10.0.0.3:9000 10.0.0.3:9110"},
		{"", "unix", "192.0.2.1:9000", "192.0.2.1:9000 192.0.2.1:9110"},
		{"", "unix", "9000", "9000 127.0.0.1:9110"},
	} {
		c := Config{Local: t.TempDir(), RPC: tc.rpc, Listen: tc.listen, Metrics: "9110"}
		if tc.member != "" {
			if err := WriteMembership(c.Local, Membership{Address: tc.member}, cfgd.HostKey{}); err != nil {
				t.Fatal(err)
			}
		}
		c.completePorts()
		if got := c.Listen + " " + c.Metrics; got != tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}
