package migrate

import "testing"

// TestAdaptLifecycle converts rules of Ceph and MinIO. No rule may lose a condition.
func TestAdaptLifecycle(t *testing.T) {
	t.Parallel()
	const (
		prefix = "<Prefix> a&amp;</Prefix>"
		tag    = "<Tag><Key>k</Key><Value>v</Value></Tag>"
		days   = "<Expiration><Days>3</Days></Expiration>"
		all    = "<ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>"
		marker = "<DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>"
	)
	rule := func(body string) string { return "<Rule><Status>Enabled</Status>" + body + "</Rule>" }
	filter := func(body string) string { return "<Filter>" + body + "</Filter>" }
	kept := rule(filter(prefix) + days)
	for _, tc := range []struct{ name, rules, want string }{
		{"as Amazon", kept, kept},
		{"without And", rule(filter(prefix+tag) + days), rule(filter("<And>"+prefix+tag+"</And>") + days)},
		{"only prefixes", rule(prefix + days), rule(prefix + days)},
		{"mixed", kept + rule(prefix+days), kept + rule(days+filter(prefix))},
		{"unknown condition", rule(filter("<ArchiveZone/>") + days),
			rule(filter("<ArchiveZone></ArchiveZone>") + days)},
		{"all versions", rule(filter(prefix) + "<Expiration><Days>3</Days>" + all + "</Expiration>"), kept},
		{"markers", rule(filter(prefix)+days+marker) + "<ExpiryUpdatedAt>2025-01-01</ExpiryUpdatedAt>", kept},
		{"no other action", kept + rule(filter("")+marker) + rule("<Expiration>"+all+"</Expiration>"), kept},
		{"no other rule", rule(marker), ""},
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

func TestAdaptPublicAccessBlock(t *testing.T) {
	t.Parallel()
	const body = "PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></"
	got := adapt("publicAccessBlock", []byte("<Block"+body+"BlockPublicAccessBlockConfiguration>"))
	if want := "<" + body + "PublicAccessBlockConfiguration>"; string(got) != want {
		t.Errorf("got %s", got)
	}
}
