package account

import (
	"encoding/json"
	"testing"

	"ostor/gateway/limits"
	"ostor/gateway/s3"
	"ostor/internal/control"
	"ostor/internal/testkit/goldentest"
)

// TestGoldenRecords compares each kind of record, with all its fields set, with a golden file.
func TestGoldenRecords(t *testing.T) {
	t.Parallel()
	goldentest.Check(t, "group", control.Append(nil, groupKind, goldentest.Full[Group]()))
	goldentest.Check(t, "entity", control.Append(nil, entityKind, goldentest.Full[entityRecord]()))
	user := goldentest.Full[userRecord]()
	goldentest.Check(t, "user-5", user.encode())
	user.Roles = nil // without roles, the record has version 4
	goldentest.Check(t, "user-4", user.encode())
	goldentest.Check(t, "sessions", control.Append(nil, sessionsKind, goldentest.Full[tokenKeys]()))
	goldentest.Check(t, "sign-outs", control.Append(nil, signOutsKind, goldentest.Full[signOuts]()))
	goldentest.Check(t, "event-target", control.Append(nil, targetKind, goldentest.Full[targetRecord]()))
	goldentest.Check(t, "defaults", control.Append(nil, defaultsKind, goldentest.Full[limits.Defaults]()))
}

// TestGoldenToken checks the fields of a session token, and how its key is derived. It begins with
// all fields set, and clears them step by step, to get the older forms of the token.
func TestGoldenToken(t *testing.T) {
	t.Parallel()
	s := goldentest.Full[session]()
	checkToken(t, "token-2", s)
	s.Tags = nil
	s.SourceIdentity = ""
	checkToken(t, "token-after", s)
	s.After = 0
	s.ParentCreated = 0
	checkToken(t, "token-signed-in", s)
	s.SignedIn = 0
	checkToken(t, "token-role", s)
	s.Name = ""
	checkToken(t, "token-issued", s)
	// Release 0.2.0 made tokens without Issued and Web.
	s.Issued = 0
	s.Web = s3.WebIdentity{}
	checkToken(t, "token", s)
}

// checkToken compares the token of a session with a golden file, and checks that it can be
// decrypted only as its own version.
func checkToken(t *testing.T, name string, s *session) {
	t.Helper()
	key := make([]byte, KeyBytes)
	salt := make([]byte, saltBytes)
	s.Policy = json.RawMessage(`{"Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}}`)
	s.Proof = proofOf("secret")
	fields, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	aead, err := tokenCipher(key, salt, s.version())
	if err != nil {
		t.Fatal(err)
	}
	// Build the token as CreateSession does, but with a key and a salt of zeros. The text "ASIA"
	// stands in for the temporary access key, to which the token is bound.
	token := aead.Seal(append([]byte{s.version()}, salt...), make([]byte, nonceBytes), fields, []byte("ASIA"))
	goldentest.Check(t, name, token)
	if got := openSession([][]byte{key}, token, "ASIA"); got == nil || got.Secret != s.Secret ||
		got.Issued != s.Issued || got.Web != s.Web {
		t.Errorf("the token opens as %+v", got)
	}

	// Changing the version byte must break the token. An older gateway accepts version 1, and would
	// ignore the tags. The XOR swaps the two versions.
	token[0] ^= tokenVersion ^ roleTokenVersion
	if openSession([][]byte{key}, token, "ASIA") != nil {
		t.Errorf("%s opens as version %d", name, token[0])
	}
}
