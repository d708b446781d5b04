//go:build linux

package worstday

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/promise"
	"ostor/internal/testkit/must"
)

// vaultFaults lists the faults of Vault that TestPromise causes with a mock. Package e2e tests the
// real Vault.
var vaultFaults = []fault{
	vaultFault("Vault is sealed", "Vault does not work", "is unsealed", func(w http.ResponseWriter) {
		http.Error(w, `{"errors":["Vault is sealed"]}`, http.StatusServiceUnavailable)
	}),
	vaultFault("Vault is unreachable", "Vault does not work", "whether Vault runs",
		func(http.ResponseWriter) { panic(http.ErrAbortHandler) }),
}

// vaultFault returns a fault during which a mock of Vault answers with fail. The status must
// contain the text "says", and its advice must contain the text "advice".
func vaultFault(name, says, advice string, fail func(http.ResponseWriter)) fault {
	return fault{
		Row: promise.Row{Fault: name, State: promise.Down, Says: says, Within: soon, Alert: "OstorKMSProblem",
			Check: "kms-fails"},
		prepare: func(s *store) {
			fails := &s.peer.fails
			vault := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if fails.Load() {
					fail(w)
					return
				}
				fmt.Fprintf(w, `{"data":{"plaintext":%q,"ciphertext":"vault:v1:sealed"}}`,
					base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 32))))
			}))
			s.Cleanup(vault.Close)
			const exitOK = 0
			s.run("umask 077; echo token >token", exitOK)
			s.upWith("--kms " + vault.URL + "/v1/transit --kms-token $PWD/token")
			s.put("a", 0) // With no objects, this only creates the bucket.
		},
		cause: func(s *store) {
			s.peer.fails.Store(true)
			if err := s.putWithKMS(); harness.Status(err) != http.StatusServiceUnavailable {
				s.Errorf("an upload with SSE-KMS: got %v, want 503", err)
			}
		},
		follow: func(s *store, a promise.Advice) {
			a.Says(advice)
			s.peer.fails.Store(false)
			must.Succeed(s, s.putWithKMS())
		},
	}
}

func (s *store) putWithKMS() error {
	_, err := s.SDK().PutObject(s.Context(), &awss3.PutObjectInput{Bucket: new(bucket), Key: new("secret"),
		Body: strings.NewReader("secret"), ServerSideEncryption: types.ServerSideEncryptionAwsKms}, harness.NoRetries)
	return err
}
