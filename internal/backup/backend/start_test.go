package backend_test

import (
	"testing"

	"ostor"
	"ostor/internal/backup/backend"
	"ostor/internal/s3client"
)

// Package ostor imports this package, so only an external test can import it.
func init() {
	backend.StartStore = func(t *testing.T) (string, s3client.Keys) {
		t.Helper()
		s, err := ostor.Start(t.Context(), ostor.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close() })
		return s.Endpoint, s3client.Keys{AccessKey: s.AccessKey, SecretKey: s.SecretKey}
	}
}
