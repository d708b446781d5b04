package stored

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/testkit/goldentest"
	"ostor/internal/testkit/must"
)

// own, shared and preset return a value that comes from the host, from the cluster and from the
// default.
func own(value string) Running    { return Running{value, settings.FromHost} }
func shared(value string) Running { return Running{value, settings.FromCluster} }
func preset(value string) Running { return Running{value, settings.FromDefault} }

// newStore returns a store in which the cluster has the given values. Each map in hosts is the
// report of one host, and the hosts are called h1, h2 and so on.
func newStore(t *testing.T, values map[string]string, hosts ...map[string]Running) *Store {
	t.Helper()
	fsys, err := fsbackend.NewOS(t.TempDir())
	must.Succeed(t, err)
	_, err = discovery.SettingsChange{Set: values}.Publish(fsys)
	must.Succeed(t, err)
	for i, running := range hosts {
		r := Report{Host: cluster.HostID(i + 1), Name: fmt.Sprint("h", i+1), Settings: running}
		must.Succeed(t, fsys.MkdirAll(hostDir(r.Host)))
		must.Succeed(t, r.Publish(fsys, time.Now()))
	}
	return &Store{FS: fsys, ByCommand: true}
}

// TestCompareHosts checks which hosts count as different in a setting, and which need a restart.
func TestCompareHosts(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		// "what" names the test case, "name" is the setting, and "cluster" is the value that the
		// cluster has set.
		what, name, cluster string
		hosts               []Running // the values with which h1, h2 and so on run
		differ              string    // "{value [hosts] [hosts with their own value]}" for each group
		wait                string    // the hosts that need a restart
	}{
		{"equal", "profile", "", []Running{preset("auto"), own("auto")}, "", ""},
		{"one host has its own", "profile", "", []Running{own("fast"), preset("auto"), preset("auto")},
			"{auto [h2 h3] []}{fast [h1] [h1]}", ""},
		{"a restart is under way", "profile", "fast", []Running{shared("fast"), preset("auto")}, "", "h2"},
		{"a restart cannot help", "profile", "fast", []Running{own("safe"), preset("auto")},
			"{safe [h1] [h1]}{fast [h2] []}", "h2"},
		{"it was unset", "profile", "", []Running{shared("fast"), preset("auto")}, "", "h1"},
		{"set to its default", "profile", "auto", []Running{preset("auto")}, "", ""},
		{"a new host lacks it", "backup-dir", "", []Running{own("/b"), own("/b"), preset("")},
			"{/b [h1 h2] [h1 h2]}{ [h3] []}", ""},
		{"each has its address", "metrics", "9110", []Running{own("10.0.0.1:9111"), shared("9110")}, "", ""},
		{"off is none", "metrics", "off", []Running{own(""), shared("off")}, "", ""},
		{"another order", "domain", "", []Running{own("a,b"), own("b,a")}, "", ""},
		{"a key in another place", "backup-key-file", "", []Running{own("/a"), own("/b")}, "", ""},
		{"a secret is missing", "audit-token", "", []Running{own(settings.Hidden), preset("")},
			"{set [h1] [h1]}{ [h2] []}", ""},
		{"hosts may differ", "memory", "", []Running{own("1024MiB"), preset("0")}, "", ""},
		{"it reloads", "log", "debug", []Running{preset("info")}, "", ""},
	} {
		var hosts []map[string]Running
		for _, running := range tc.hosts {
			// With backup-every, the settings for backups must be equal too.
			hosts = append(hosts, map[string]Running{tc.name: running, "backup-every": own("1h")})
		}
		state, err := Read(newStore(t, map[string]string{tc.name: tc.cluster}, hosts...).FS)
		must.Succeed(t, err)
		differ := ""
		for _, d := range state.Differences() {
			for _, g := range d.Groups {
				differ += fmt.Sprintf("{%s %s %s}", g.Value, g.Hosts.Names(), g.Own.Names())
			}
		}
		if wait := strings.Join(state.Restart().Hosts.Names(), " "); differ != tc.differ || wait != tc.wait {
			t.Errorf("%s: %q differ and %q wait, want %q and %q", tc.what, differ, wait, tc.differ, tc.wait)
		}
	}
}

// TestEqualGroupsFollowTheNames checks that ostor status describes a difference between two hosts
// in the same words, whichever of them has the lower id.
func TestEqualGroupsFollowTheNames(t *testing.T) {
	t.Parallel()
	store := newStore(t, nil, map[string]Running{"profile": own("fast")}, map[string]Running{"profile": own("safe")})
	state, err := ReadHosts(store.FS, discovery.Settings{}, []cluster.HostID{2, 1})
	must.Succeed(t, err)
	if got := state.Differences()[0].Groups[0].Hosts.Names(); got[0] != "h1" {
		t.Errorf("the first group has the hosts %v, want h1", got)
	}
}

// TestBackupsByTimer checks that hosts may differ in backup-dir if no agent makes backups, as when
// one host makes them with the systemd timer of the packages.
func TestBackupsByTimer(t *testing.T) {
	t.Parallel()
	never := settings.Get("backup-every").DefaultValue().Text
	state, err := Read(newStore(t, nil, map[string]Running{"backup-dir": own("/b"), "backup-every": own(never)},
		map[string]Running{"backup-dir": preset(""), "backup-every": preset(never)}).FS)
	must.Succeed(t, err)
	if got := state.Differences(); len(got) > 0 {
		t.Errorf("the hosts differ in %s, although no agent makes backups", got[0].Setting.Name)
	}
}

// TestHostWithoutGateway checks that a host without a gateway may differ in a setting that only
// gateways use, such as region.
func TestHostWithoutGateway(t *testing.T) {
	t.Parallel()
	// The hosts 1 and 2 differ in both region and profile. Host 2 has no gateway.
	state, err := Read(newStore(t, nil, map[string]Running{"region": own("eu"), "profile": own("fast")},
		map[string]Running{"region": preset(""), "profile": preset("auto")}).FS)
	must.Succeed(t, err)
	state.WithoutGateway = []cluster.HostID{2}
	if got := state.Differences(); len(got) != 1 || got[0].Setting.Name != "profile" {
		t.Errorf("got %+v, want only the profile", got)
	}
}

// TestCheck checks which changes of the cluster's settings Store.Check accepts, and how it explains
// a refusal.
func TestCheck(t *testing.T) {
	t.Parallel()
	type set = map[string]string
	store := newStore(t, set{"backup-dir": "/b", "https-cert": "/c", "https-key": "/k"}, map[string]Running{
		"console": preset("10.0.0.1:9001"), "backup-every": own("1h"), "backup-dir": shared("/b")})
	store.Listen = "10.0.0.1:9000"
	for _, tc := range []struct {
		change Change
		want   string // a part of the error; "" = none
	}{
		{Change{Set: set{"METRICS": "9110", "sigv2": "off", "backup_every": "1m"}}, ""},
		{Change{Unset: []string{"https-cert", "https-key"}}, ""},
		{Change{Set: set{"metrics": "9001", "console": "9002"}}, ""},
		{Change{}, "at least one"},
		{Change{Set: set{"metrcs": "9110"}}, "did you mean metrics?"},
		{Change{Set: set{"metrics": "9110"}, Unset: []string{"metrics"}}, "named twice"},
		{Change{Set: set{"metrics": "9000"}}, "in use for S3"},
		{Change{Set: set{"metrics": "9001"}}, "in use for console"},
		{Change{Set: set{"metrics": "9110", "console": "9110"}}, "in use for"},
		{Change{Unset: []string{"https-key"}}, "https-cert needs https-key"},
		{Change{Unset: []string{"backup-dir"}}, "host h1 has its own backup-every"},
		{Change{Set: set{"backup-every": "1h"}, Unset: []string{"backup-dir"}}, "backup-every needs backup-dir"},
		{Change{Unset: []string{"run-dir"}}, "each host has its own"},
	} {
		_, err := store.Check(tc.change)
		if tc.want == "" {
			if err != nil {
				t.Errorf("%+v: %v", tc.change, err)
			}
		} else if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: got %v, want %q", tc.change, err, tc.want)
		}
	}
}

// TestKeyIsNotEnough checks that the management API, for which an access key is enough, cannot
// change dangerous settings. Those are the settings that could make a host send its files
// elsewhere, or lose its backups and logs.
func TestKeyIsNotEnough(t *testing.T) {
	t.Parallel()
	store := newStore(t, nil)
	store.ByCommand = false
	for _, name := range []string{"kms", "kms-token", "oidc-url", "oidc-token", "audit-webhook", "traces", "sign-on",
		"access-log", "access-log-size", "backup-dir", "backup-keep", "backup-key-file", "backup-profile", "https-key",
		"trusted-proxy"} {
		for _, c := range []Change{{Set: map[string]string{name: "/x"}}, {Unset: []string{strings.ToUpper(name)}}} {
			if _, err := store.Check(c); !errors.Is(err, fault.Denied) {
				t.Errorf("%+v: got %v, want fault.Denied", c, err)
			}
		}
	}
}

// TestLongValue checks that the cluster can set a long value for its hosts: longer than earlier
// releases allow for one entry of the settings file. It also checks that the values for hosts do
// not appear among the settings with the scope Cluster.
func TestLongValue(t *testing.T) {
	t.Parallel()
	long := "/" + strings.Repeat("ü", 400)
	store := newStore(t, map[string]string{"backup-dir": long})
	// Change another setting. The long value must survive that.
	s, err := discovery.PutSettings(store.FS, discovery.Setting{Key: discovery.SettingSigV2, Value: "0"})
	must.Succeed(t, err)
	if got := s.ForHosts(); len(got) != 1 || got["backup-dir"] != long || len(s.All()) != len(discovery.KnownSettings) {
		t.Errorf("got %q for hosts, and %d settings of the cluster", got, len(s.All()))
	}
	s, err = discovery.SettingsChange{Set: map[string]string{"backup-dir": "/b"}}.Publish(store.FS)
	if got := s.ForHosts()["backup-dir"]; err != nil || got != "/b" {
		t.Errorf("after a shorter value: got %q, %v", got, err)
	}
}

// TestReplaceReport checks that the newest report counts, also after the clock went back.
func TestReplaceReport(t *testing.T) {
	t.Parallel()
	fsys := newStore(t, nil, map[string]Running{"region": own("first")}).FS
	second := &Report{Host: 1, Name: "h1", Settings: map[string]Running{"region": own("second")}}
	must.Succeed(t, second.Publish(fsys, time.Now().Add(-time.Hour)))
	if got, err := readReport(fsys, 1); err != nil || !reflect.DeepEqual(got, second) {
		t.Errorf("got %+v, %v; want %+v", got, err, second)
	}
	must.Succeed(t, Withdraw(fsys, 1))
	if names, err := fsys.List(hostDir(1)); err != nil || len(names) > 0 {
		t.Errorf("after Withdraw the directory has %q, %v", names, err)
	}
}

var sample = &Report{Host: 0x1234, Name: "host1", Variables: []string{"AWS_ACCESS_KEY_ID"},
	Settings: map[string]Running{"metrics": shared("9110"), "profile": own("fast"), "region": preset("")}}

// TestGoldenReport checks that the encoding of a report matches its golden file.
func TestGoldenReport(t *testing.T) {
	t.Parallel()
	goldentest.Check(t, "host-settings", sample.Append(nil))
}

// FuzzDecodeReport checks that DecodeReport never panics, and that a report that it accepts can be
// encoded and decoded again.
func FuzzDecodeReport(f *testing.F) {
	f.Add(sample.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := DecodeReport(b)
		if err != nil {
			return
		}
		if again, err := DecodeReport(r.Append(nil)); err != nil || again.Host != r.Host {
			t.Errorf("%+v became %+v, %v", r, again, err)
		}
	})
}
