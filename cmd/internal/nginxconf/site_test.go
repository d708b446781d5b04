package nginxconf

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// TestReplaceGateways checks that an update of the gateways keeps what an administrator has changed
// in the list.
func TestReplaceGateways(t *testing.T) {
	t.Parallel()
	const before = "# x\nupstream ostor_s3 {\n    least_conn;\n    server a:1 weight=2;\n    server b:1;\n" +
		"    # server c:1;\n    keepalive 9;\n}\nserver {\n}\n"
	// Each case expects that the text old is replaced by new, and that nothing else changes.
	for _, tc := range []struct {
		gateways []string
		old, new string
	}{
		{[]string{"b:1", "a:1"}, "", ""},
		{[]string{"a:1", "c:1"}, "    server b:1;\n", "    server c:1;\n"},
		{[]string{"c:1"}, "    server a:1 weight=2;\n    server b:1;\n", "    server c:1;\n"},
	} {
		want := strings.Replace(before, tc.old, tc.new, 1)
		if got, err := replaceGateways(before, tc.gateways); err != nil || got != want {
			t.Errorf("%v: got %s, %v", tc.gateways, got, err)
		}
	}
}

// TestAddresses checks the forms of addresses that nginx knows.
func TestAddresses(t *testing.T) {
	t.Parallel()
	if err := checkGateways([]string{"10.0.0.1:9000", "[::1]:9000", "s3_gw.a:80", "gw", "unix:/run/a"}); err != nil {
		t.Error(err)
	}
}

// TestAllowForHolding checks that our own timeouts are raised, and that an administrator's are
// kept.
func TestAllowForHolding(t *testing.T) {
	t.Parallel()
	const read, send = "  proxy_read_timeout ", "  proxy_send_timeout "
	for _, tc := range []struct {
		holdFor  time.Duration
		old, new string
		warnings int
	}{
		{0, read + "300s;\n", read + "300s;\n", 0},
		{50 * time.Second, read + "300s; # x\n", read + "300s; # x\n" + send + "300s;\n", 0},
		{90 * time.Second, read + "300s;\n" + send + "300s;\n", read + "300s;\n" + send + "300s;\n", 0},
		{91 * time.Second, read + "300s;\n" + send + "300s;\n", read + "600s;\n" + send + "600s;\n", 0},
		{10 * time.Minute, "fastcgi_read_timeout 300s;\n",
			"fastcgi_read_timeout 2100s;\nfastcgi_send_timeout 2100s;\n", 0},
		{50 * time.Second, read + "1d;\n" + send + "1h;\n", read + "1d;\n" + send + "1h;\n", 0},
		{50 * time.Second, read + "120;\n" + send + "1m;\n", read + "120;\n" + send + "1m;\n", 2},
		{50 * time.Second, "#" + read + "300s;\n", "#" + read + "300s;\n", 0},
	} {
		// The file has two equal server blocks, so each warning comes twice.
		file := func(lines string) string { return strings.Repeat("server {\n"+lines+"}\n", 2) }
		got, warnings := allowForHolding(file(tc.old), tc.holdFor)
		if got != file(tc.new) || len(warnings) != 2*tc.warnings {
			t.Errorf("%s with %q: got %q, %q", tc.holdFor, tc.old, got, warnings)
		}
	}
}

// TestUpdateEqualsCreate checks that updating a file of release 0.3.0, which has no timeouts for
// sending, gives the same text as creating a new one.
func TestUpdateEqualsCreate(t *testing.T) {
	t.Parallel()
	for _, s := range []Site{{Console: "c"}, {Console: "c", FastCGI: true}} {
		s.Timeout = timeoutFor(0)
		old, err := s.render()
		if err != nil {
			t.Fatal(err)
		}
		old = regexp.MustCompile(`.*_send_timeout.*\n`).ReplaceAllString(old, "")
		s.Timeout = timeoutFor(5 * time.Minute)
		want, err := s.render()
		if got, _ := allowForHolding(old, 5*time.Minute); err != nil || got != want {
			t.Errorf("got %s\nwant %s, %v", got, want, err)
		}
	}
}
