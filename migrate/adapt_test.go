package migrate

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// TestAdaptLifecycle checks the conversion of Ceph's and MinIO's lifecycle rules. No rule may lose
// a condition.
func TestAdaptLifecycle(t *testing.T) {
	t.Parallel()
	const (
		prefix = "<Prefix> a&amp;</Prefix>"
		tag    = "<Tag><Key>k</Key><Value>v</Value></Tag>"
		blank  = "<Tag><Key> </Key><Value></Value></Tag>"
		days   = "<Expiration><Days>3</Days></Expiration>"
		all    = "<ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>"
		marker = "<DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>"
	)
	rule := func(body string) string { return "<Rule><Status>Enabled</Status>" + body + "</Rule>" }
	filter := func(body string) string { return "<Filter>" + body + "</Filter>" }
	kept := rule(filter(prefix) + days)

	// An empty want means that no configuration is left.
	for _, tc := range []struct{ name, rules, want string }{
		{"as Amazon", kept, kept},
		{"without And", rule(filter(prefix+tag) + days), rule(filter("<And>"+prefix+tag+"</And>") + days)},
		{"only prefixes", rule(prefix + days), rule(prefix + days)},
		{"mixed", kept + rule(prefix+days), kept + rule(days+filter(prefix))},
		{"no filter", rule(days) + rule(prefix+days), rule(days+filter("")) + rule(days+filter(prefix))},
		{"unknown condition", rule(filter("<ArchiveZone/>") + days),
			rule(filter("<ArchiveZone></ArchiveZone>") + days)},
		{"all versions", rule(filter(prefix) + "<Expiration><Days>3</Days>" + all + "</Expiration>"), kept},
		{"markers", rule(filter(prefix)+days+marker) + "<ExpiryUpdatedAt>2025-01-01</ExpiryUpdatedAt>", kept},
		{"no other action", kept + rule(filter("")+marker) + rule("<Expiration>"+all+"</Expiration>"), kept},
		{"no other rule", rule(marker), ""},
		{"empty Filter of 2021", rule(filter("") + prefix + days), kept},
		{"empty Prefix in it", rule(filter("<Prefix/>") + prefix + days), kept},
		{"empty Prefix beside it", rule(filter(prefix) + "<Prefix/>" + days), kept},
		{"two conditions", rule(filter(tag) + prefix + days), rule(filter(tag) + prefix + days)},
		{"parts that are not set", rule(filter(prefix+"<And/><Tag><Key/><Value/></Tag>") + days +
			"<Transition/><NoncurrentVersionExpiration/>"), kept},
		{"blank key", rule(filter(blank) + days), rule(filter(blank) + days)},
		{"blank prefix", rule(filter("<And><Prefix> </Prefix></And>") + days),
			rule(filter("<Prefix> </Prefix>") + days)},
		{"And of one", rule(filter("<And>"+tag+"</And>") + days), rule(filter(tag) + days)},
		{"markers stay", rule(filter(prefix) + "<Expiration><Days>3</Days><ExpiredObjectDeleteMarker>false" +
			"</ExpiredObjectDeleteMarker></Expiration>"), kept},
	} {
		got := adapt("lifecycle", []byte(`<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">`+
			"\n"+tc.rules+"</LifecycleConfiguration>"))
		if tc.want != "" {
			tc.want = "<LifecycleConfiguration>" + tc.want + "</LifecycleConfiguration>"
		}
		if string(got) != tc.want {
			t.Errorf("%s:\n got %s\nwant %s", tc.name, got, tc.want)
		}
	}
}

// TestAdaptPublicAccessBlock checks that the root element BlockPublicAccessBlockConfiguration of
// Ceph 16 gets Amazon's name, which lacks the first word.
func TestAdaptPublicAccessBlock(t *testing.T) {
	t.Parallel()
	const body = "PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></"
	got := adapt("publicAccessBlock", []byte("<Block"+body+"BlockPublicAccessBlockConfiguration>"))
	if want := "<" + body + "PublicAccessBlockConfiguration>"; string(got) != want {
		t.Errorf("got %s", got)
	}
}

// TestRefusedConfigurations: a configuration that the target refuses does not stop a migration, and
// a finding says what is left out.
func TestRefusedConfigurations(t *testing.T) {
	t.Parallel()
	// The source has a lifecycle and an object-lock configuration, and the target refuses both.
	has := func(r *http.Request) bool { return r.URL.Query().Has("lifecycle") || r.URL.Query().Has("object-lock") }
	from := storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if has(r) {
			fmt.Fprint(w, "<C><Rule><Unknown/></Rule></C>")
		} else {
			fmt.Fprint(w, "<C/>")
		}
	}))
	to := storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if has(r) && r.Method == http.MethodPut {
			w.WriteHeader(http.StatusBadRequest)
		}
		fmt.Fprint(w, "<C/>")
	}))
	said := ""
	m := Migration{From: from, To: to, checked: true, Found: func(f Finding) { said += f.String() + "\n" }}
	if err := m.prepare(t.Context(), "b"); err != nil {
		t.Fatal(err)
	}
	if err := m.configure(t.Context(), "b"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"b: object-lock: the default for new objects is left out",
		"b: lifecycle: the whole configuration is left out"} {
		if !strings.Contains(said, want) {
			t.Errorf("%q lacks %q", said, want)
		}
	}
}
