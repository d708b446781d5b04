package hosts

import (
	"crypto/x509"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/discovery/cfgd"
	"ostor/internal/fault"
	"ostor/internal/mounts"
)

// The tests in integration/packages run the commands under systemd. The tests here cover the cases
// that the machines of those tests cannot provide, such as several networks or wrong clocks.

// TestLikelyNetworks checks which of a host's networks are offered for the cluster, with and
// without the addresses of peers.
func TestLikelyNetworks(t *testing.T) {
	t.Parallel()
	// The column "has" lists the host's addresses as INTERFACE=ADDRESS, and "want" has those that
	// must be offered.
	for _, c := range []struct{ has, peers, want string }{
		{"lo=127.0.0.1/8", "", ""},
		{"eth0=10.0.0.1/24 docker0=172.17.0.1/16 virbr0=192.168.122.1/24", "", "10.0.0.1 on eth0"},
		{"eth0=10.0.0.1/24 eth0=10.0.0.10/24 eth0=fd00::1/64", "", "10.0.0.1 on eth0"},
		{"eth0=10.0.0.1/24 br-lan=fd00::1/64", "", "10.0.0.1 on eth0, fd00::1 on br-lan"},
		{"eth0=192.0.2.2/24 eth1=10.0.0.2/24", "10.0.0.1:2531", "10.0.0.2 on eth1"},
		{"eth0=192.0.2.2/24 eth0=fd00::2/64", "[fd00::1]:2531", "fd00::2 on eth0"},
		{"eth0=192.0.2.2/24 eth1=10.0.1.2/24", "10.0.0.1:2531", "192.0.2.2 on eth0, 10.0.1.2 on eth1"},
	} {
		var all []Network
		for text := range strings.FieldsSeq(c.has) {
			name, prefix, _ := strings.Cut(text, "=")
			all = append(all, Network{name, netip.MustParsePrefix(prefix)})
		}
		if got := listOf(likely(all, strings.Fields(c.peers))); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// TestSafetyOfMount checks that an unsafe mount is refused unless the operator accepts it, that
// requirements which ostor cannot check become notes, and that the acceptance is saved only if the
// mount needs it.
func TestSafetyOfMount(t *testing.T) {
	t.Parallel()
	soft, _ := mounts.HazardByID("nfs-soft")
	unsafe := mounts.FileSystem{Basis: mounts.Tested, Hazards: []mounts.Hazard{soft}}
	// refusal is a part of the expected error, or "<nil>" for no error. note is a part of the
	// expected notes, or "" for none.
	for _, c := range []struct {
		system      mounts.FileSystem
		accept      bool
		refusal     string
		note        string
		keepsAccept bool
	}{
		// The wanted refusal "<nil>" is the text of no error.
		{mounts.FileSystem{Basis: mounts.Tested}, true, "<nil>", "", false},
		{mounts.FileSystem{Basis: mounts.Read}, false, "<nil>", "untested on the file system some-type", false},
		{mounts.FileSystem{Basis: mounts.Tested, Unseen: "sync"}, false, "<nil>", "needs: sync", false},
		{unsafe, false, "mount it with hard\nto use the mount as it is, add --accept-unsafe-mount", "", false},
		{unsafe, true, "<nil>", "", true},
	} {
		s := &Setup{site: &site{Settings: daemon.Config{AcceptUnsafeMount: c.accept}}}
		verdict := mounts.Verdict{Type: "some-type", FileSystem: c.system}
		err := s.checkSafety(verdict)
		if err == nil {
			s.chooseForMount(verdict)
		}
		notes := strings.Join(s.Notes, "\n")
		if !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%+v: got the error %v", c, err)
		}
		hasUnwantedNotes := c.note == "" && notes != ""
		if !strings.Contains(notes, c.note) || hasUnwantedNotes {
			t.Errorf("%+v: got the notes %q", c, notes)
		}
		if s.chosen.AcceptUnsafeMount != c.keepsAccept {
			t.Errorf("%+v: the host's settings get accept-unsafe-mount: %t", c, s.chosen.AcceptUnsafeMount)
		}
	}
}

// TestClocks checks that a skew of more than 10 s is refused, and that an expired certificate
// counts as a sign of wrong clocks.
func TestClocks(t *testing.T) {
	t.Parallel()
	// A certificate that is not valid yet gives the same error as one that has expired.
	early := fault.Wrap(fault.Unavailable, x509.CertificateInvalidError{Reason: x509.Expired}, "connect")
	for want, got := range map[string]error{
		"<nil>":                     judgeProbe("host1", cfgd.Probe{Skew: 10 * time.Second}, nil),
		"differ by 11s: set the":    judgeProbe("host1", cfgd.Probe{Skew: 11 * time.Second}, nil),
		"differ by more than a day": judgeProbe("host1", cfgd.Probe{}, early),
	} {
		if !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}

// TestEndpoints checks how the addresses of S3 and the console are chosen from a flag, the
// operator's settings and an earlier choice. want has both addresses, or a part of the error.
func TestEndpoints(t *testing.T) {
	t.Parallel()
	everywhere := defaults{Gateway: "0.0.0.0:9000", Console: "0.0.0.0:9001"}
	typed := map[string]string{"gateway": "s3.yaml", "console": "web.yaml"}
	for _, c := range []struct {
		flags     HostOptions
		set, old  defaults // the effective settings, and those of an earlier run
		overrides map[string]string
		want      string
	}{
		{want: "[fd00::1]:9000 [fd00::1]:9001"},
		{flags: HostOptions{Listen: ":443"}, want: ":443 :9001"},
		{flags: HostOptions{Listen: "7000", Console: "none"}, want: "[fd00::1]:7000 none"},
		{flags: HostOptions{Listen: "10.0.0.1"}, want: "want ADDRESS:PORT"},
		{flags: HostOptions{Listen: "http://host:9000"}, want: "want ADDRESS:PORT"},
		{set: everywhere, overrides: typed, want: "0.0.0.0:9000 0.0.0.0:9001"},
		{flags: HostOptions{Listen: "7000"}, set: everywhere, old: everywhere, want: "[fd00::1]:7000 [fd00::1]:7001"},
		{flags: HostOptions{Listen: "7000"}, set: everywhere, overrides: typed, want: "the setting gateway wins"},
		{flags: HostOptions{Console: "7001"}, set: everywhere, overrides: typed, want: "the setting console wins"},
		{flags: HostOptions{Listen: "7000"}, set: everywhere, old: everywhere, overrides: typed, want: "it in s3.yaml"},
		{flags: HostOptions{Console: "7001"}, set: everywhere, old: everywhere, overrides: typed,
			want: "it in web.yaml"},
		// The operator has set gateway to an empty list, which wins too.
		{flags: HostOptions{Listen: ":7000"}, overrides: typed, want: "the setting gateway wins"},
		{overrides: typed, want: "[fd00::1]:9000 none"},
	} {
		s := &Setup{site: &site{Settings: daemon.Defaults()}, HostOptions: c.flags}
		s.Address = "fd00::1"
		s.Settings.Gateways = strings.Fields(c.set.Gateway)
		s.Settings.Console = c.set.Console
		s.old = c.old
		s.overrides = c.overrides
		err := s.chooseListen()
		if err == nil {
			err = s.chooseConsole()
		}
		got := s.Listen + " " + s.Console
		if err != nil {
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("%+v: got the error %v", c, err)
			}
		} else if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
