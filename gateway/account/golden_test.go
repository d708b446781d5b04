package account

import (
	"encoding/json"
	"testing"

	"ostor/gateway/limits"
	"ostor/internal/control"
	"ostor/internal/goldentest"
)

func TestGoldenRecords(t *testing.T) {
	t.Parallel()
	goldentest.Check(t, "group", control.Append(nil, groupKind, goldentest.Full[Group]()))
	goldentest.Check(t, "sessions", control.Append(nil, sessionsKind, goldentest.Full[tokenKeys]()))
	goldentest.Check(t, "event-target", control.Append(nil, targetKind, goldentest.Full[targetRecord]()))
	goldentest.Check(t, "defaults", control.Append(nil, defaultsKind, goldentest.Full[limits.Defaults]()))
}

// TestGoldenToken checks the fields of a session token, and how its key is derived.
func TestGoldenToken(t *testing.T) {
	t.Parallel()
	key, salt, s := make([]byte, KeyBytes), make([]byte, saltBytes), goldentest.Full[session]()
	s.Policy = json.RawMessage(`{"Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}}`)
	s.Proof = proofOf("secret")
	fields, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	aead, err := tokenCipher(key, salt)
	if err != nil {
		t.Fatal(err)
	}
	token := aead.Seal(append([]byte{tokenVersion}, salt...), make([]byte, nonceBytes), fields, []byte("ASIA"))
	goldentest.Check(t, "token", token)
	if got := openSession([][]byte{key}, token, "ASIA"); got == nil || got.Secret != s.Secret {
		t.Errorf("the token opens as %+v", got)
	}
}
