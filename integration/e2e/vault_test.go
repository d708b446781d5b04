//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/testhttp"
)

// vault is a real HashiCorp Vault. It has a transit engine, and the policy for ostor from
// docs/reference/encryption.md.
type vault struct {
	t         *testing.T
	url       string
	root      string // the root token
	unseal    string // the body of a request that unseals the Vault
	tokenFile string // the file from which ostor reads its token
}

// vaultAnswer has all fields that the test reads from Vault's replies.
type vaultAnswer struct {
	Keys []string
	Root string `json:"root_token"`
	Auth struct {
		Token string `json:"client_token"`
	}
	Data struct {
		Left int64 `json:"ttl"` // the remaining lifetime of a token, in seconds
	}
}

// startVault starts a Vault that keeps its data in memory, and initialises and unseals it. It
// creates the transit key "s3" and the policy "ostor", which denies the key "forbidden".
func startVault(t *testing.T) *vault {
	t.Helper()
	bin := os.Getenv("OSTOR_VAULT")
	if bin == "" {
		t.Skip("needs a HashiCorp Vault: run `make vault`")
	}
	address := harness.FreeAddress(t)
	dir := t.TempDir()
	v := &vault{t: t, url: "http://" + address, tokenFile: filepath.Join(dir, "token")}
	config := filepath.Join(dir, "vault.json")
	if err := os.WriteFile(config, fmt.Appendf(nil, `{"storage": {"inmem": {}}, "disable_mlock": true,
		"disable_clustering": true, "listener": {"tcp": {"address": %q, "tls_disable": true}}}`, address),
		0o600); err != nil {
		t.Fatal(err)
	}
	startProgram(t, bin+"/vault", "server", "-config", config).Ready(t, "Vault server started", rig.Timeout)
	first := v.ask("sys/init", `{"secret_shares":1,"secret_threshold":1}`)
	v.root = first.Root
	v.unseal = `{"key":"` + first.Keys[0] + `"}`
	v.ask("sys/unseal", v.unseal)
	v.ask("sys/mounts/transit", `{"type":"transit"}`)
	v.ask("transit/keys/s3", `{}`)
	v.ask("sys/policies/acl/ostor", `{"policy":"`+
		`path \"transit/datakey/plaintext/*\" {capabilities=[\"update\"]} `+
		`path \"transit/decrypt/*\" {capabilities=[\"update\"]} `+
		`path \"transit/datakey/plaintext/forbidden\" {capabilities=[\"deny\"]}"}`)
	return v
}

// ask posts a request to Vault with the root token. The request must succeed.
func (v *vault) ask(path, body string) (answer vaultAnswer) {
	v.t.Helper()
	r, err := http.NewRequestWithContext(v.t.Context(), http.MethodPost, v.url+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		v.t.Fatal(err)
	}
	r.Header.Set("X-Vault-Token", v.root)
	resp, err := testhttp.Client.Do(r)
	if err != nil {
		v.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(resp.Body)
	if err == nil && len(b) > 0 {
		err = json.Unmarshal(b, &answer)
	}
	if err != nil || resp.StatusCode >= 300 {
		v.t.Fatalf("%s: %s %s, %v", path, resp.Status, b, err)
	}
	return answer
}

// newToken creates a token with the policy "ostor". options has further fields for the JSON
// request.
func (v *vault) newToken(options string) string {
	v.t.Helper()
	return v.ask("auth/token/create", `{"policies":["ostor"],`+options+`}`).Auth.Token
}

// use gives ostor a token, by replacing its token file. It returns the JSON body with which
// requests to Vault name that token.
func (v *vault) use(token string) string {
	v.t.Helper()
	if err := os.WriteFile(v.tokenFile+".new", []byte(token+"\n"), 0o600); err != nil {
		v.t.Fatal(err)
	}
	if err := os.Rename(v.tokenFile+".new", v.tokenFile); err != nil {
		v.t.Fatal(err)
	}
	return `{"token":"` + token + `"}`
}

// vaultUser is a client of an ostor that keeps its KMS keys in a Vault. It uses the bucket "box".
type vaultUser struct {
	*remote
	t *testing.T
}

// put uploads an object with SSE-KMS. An empty kmsKey selects the default key. The upload must fail
// with an error that contains wantError, or succeed if wantError is empty.
func (s vaultUser) put(key, kmsKey, wantError string) {
	s.t.Helper()
	in := &awss3.PutObjectInput{Bucket: aws.String("box"), Key: &key, Body: strings.NewReader("secret " + key),
		ServerSideEncryption: types.ServerSideEncryptionAwsKms}
	if kmsKey != "" {
		in.SSEKMSKeyId = &kmsKey
	}
	_, err := newSDK(s.remote).c.PutObject(s.t.Context(), in, func(o *awss3.Options) { o.Retryer = aws.NopRetryer{} })
	asExpected := err == nil
	if wantError != "" {
		asExpected = err != nil && strings.Contains(err.Error(), wantError)
	}
	if !asExpected {
		s.t.Fatalf("upload of %s: %v, want %q", key, err, wantError)
	}
}

// read downloads an object that put has uploaded, and checks its content.
func (s vaultUser) read(key string) {
	s.t.Helper()
	got, err := newSDK(s.remote).c.GetObject(s.t.Context(), &awss3.GetObjectInput{Bucket: aws.String("box"), Key: &key})
	if err != nil {
		s.t.Fatalf("%s: %v", key, err)
	}
	defer func() { _ = got.Body.Close() }()
	if b, err := io.ReadAll(got.Body); err != nil || string(b) != "secret "+key {
		s.t.Errorf("%s: %q, %v", key, b, err)
	}
}

// awaitStatus waits until ostor-ctl status reports a problem with Vault that contains want. If want
// is empty, it waits until no problem mentions Vault.
func (s vaultUser) awaitStatus(want string) {
	s.t.Helper()
	rig.Wait.For(s.t, "the status", func() error {
		// The command fails whenever it reports a problem, so its error is ignored.
		out, _ := s.store.Command("ostor-ctl", "status", s.store.Dir).Output()
		// The status has a summary, and then the problems. Each of these begins with "* ".
		head, problems, _ := strings.Cut(string(out), "\n* ")
		mentionsVault := strings.Contains(problems, "Vault")
		wantProblem := want != ""
		if head != "" && strings.Contains(problems, want) && mentionsVault == wantProblem {
			return nil
		}
		return fmt.Errorf("it does not say %q:\n%s", want, out)
	})
}

// TestVault uses a real Vault as the KMS. It checks missing and forbidden keys, a rotation, revoked
// and renewed tokens, and a sealed Vault.
func TestVault(t *testing.T) {
	v := startVault(t)
	token := v.use(v.newToken(`"period":"1h"`))
	flags := []string{"--kms", v.url + "/v1/transit", "--kms-token", v.tokenFile}
	s := vaultUser{serve(t, flags...), t}
	newSDK(s.remote).makeBucket(t, "box")

	// Uploads must work with an existing key, also after its rotation, and with no other key.
	const defaultKey, noError, noProblem = "", "", ""
	s.put("first", defaultKey, noError)
	s.put("none", "none", "KMS.NotFoundException")
	s.put("none", "none.", "KMS.NotFoundException")
	s.put("none", "forbidden", "AccessDenied")
	v.ask("transit/keys/s3/rotate", `{}`)
	s.put("second", "alias/s3", noError)
	s.awaitStatus(noProblem)

	// With a revoked token, uploads must fail, and the status and the log must say why. The log
	// must not have the token itself, which begins with "hvs.".
	v.ask("auth/token/revoke", token)
	s.put("none", defaultKey, "StatusCode: 503")
	s.awaitStatus("Vault refuses the token of host")
	log := s.store.Server.Log()
	if !strings.Contains(log, v.tokenFile+" has expired") || strings.Contains(log, "hvs.") {
		t.Errorf("the log must name the file of the token, and not the token:\n%s", log)
	}

	// Shorten a token from an hour to 10 minutes. The gateway must renew it at once, because more
	// than a third of its lifetime is gone.
	token = v.newToken(`"ttl":"1h"`)
	v.ask("auth/token/renew", `{"token":"`+token+`","increment":"10m"}`)
	// The result of v.use is the JSON body that names the token in a request to Vault.
	token = v.use(token)
	rig.Wait.Until(t, "the gateway to renew its token", func() bool {
		// More than 600 seconds, or 10 minutes, can only be left after a renewal.
		return v.ask("auth/token/lookup", token).Data.Left > 600
	})
	s.awaitStatus(noProblem)

	// A sealed Vault is an outage.
	v.ask("sys/seal", "")
	s.put("none", defaultKey, "StatusCode: 503")
	s.awaitStatus("Vault does not work for host")
	v.ask("sys/unseal", v.unseal)

	// A token must also work without Vault's policy "default". Even with such a token, Vault's
	// refusal of a key must not count as an outage.
	v.use(v.newToken(`"no_default_policy":true`))
	s.put("none", "forbidden", "AccessDenied")
	s.awaitStatus(noProblem)

	// A new gateway has no cached keys, so it must ask Vault to decrypt the keys of both objects.
	s.endpoint = startGateway(t, s.store, flags...).Endpoint
	s.read("first")
	s.read("second")
}
