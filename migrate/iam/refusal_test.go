package iam

import (
	"bytes"
	"strings"
	"testing"
)

// TestRefusedInExport checks that the import leaves out or disables the keys that MinIO refuses, as
// far as an export shows that. The tests of package driveimport check the other reasons, and try
// the keys.
func TestRefusedInExport(t *testing.T) {
	t.Parallel()
	const secret = `"secretKey":"some-secret"`
	b := pack(t, "policies.json", "{}", "new.json", `{"a":1}`, "stsgroup_mappings.json", "{}",
		"users.json", `{"alice":{`+secret+`},"admin":{`+secret+`},"source":{`+secret+`}}`,
		"svcaccts.json", `{"of-2023":{"parent":"alice",`+secret+`,"claims":null,"description":""},`+
			`"ended":{"parent":"alice",`+secret+`,"claims":{"exp":1600000000}}}`)
	e, err := Read(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}

	// The running MinIO accepts the secret key that the export has for the user "alice". For the
	// user "source", it accepts another secret key than the export has.
	e.Accepted("alice", "some-secret")
	e.Accepted("source", "another-secret")
	r, err := Check(t.Context(), e, Options{Root: "admin"}, "owner@example.com")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"user admin: it was left out", "service account ended: it expired on 2020-09-13",
		"service accounts: the export of this release does not say when they expire",
		"file new.json: this ostor does not know", "user source: it is imported as disabled"}
	if len(r.Notes) != len(want) || r.Users != (Count{New: 2}) || r.Accounts != (Count{New: 1}) {
		t.Fatalf("got %+v", r)
	}
	for at, n := range r.Notes {
		if got := n.Subject + ": " + n.Text; !strings.HasPrefix(got, want[at]) {
			t.Errorf("got %q, want %q", got, want[at])
		}
	}
}
