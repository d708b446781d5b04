//go:build linux

package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sts"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// kubernetes is a real API server of Kubernetes, with its etcd.
type kubernetes struct {
	t       *testing.T
	url, ca string
}

const (
	// kubernetesIssuer is the issuer in the API server's tokens. Nobody can reach this address,
	// just as the issuer of a real cluster cannot be reached from outside.
	kubernetesIssuer = "https://kubernetes.invalid"

	// kubernetesAdmin is the bearer token with which the test manages the API server.
	kubernetesAdmin = "token-of-the-administrator"
)

// startKubernetes starts etcd and an API server that issues tokens for service accounts, and waits
// until the API server is ready. It skips the test if these programs are not installed.
func startKubernetes(t *testing.T) *kubernetes {
	t.Helper()
	bin := os.Getenv("OSTOR_KUBERNETES")
	if bin == "" {
		t.Skip("needs the API server of Kubernetes: run `make kubernetes`")
	}

	// The API server signs its tokens with this key.
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	keyFile := secretFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})))
	etcd := "http://" + harness.FreeAddress(t)
	peers := "http://" + harness.FreeAddress(t)
	address := harness.FreeAddress(t)
	_, port, _ := net.SplitHostPort(address)
	startProgram(t, bin+"/etcd", "--data-dir", filepath.Join(dir, "etcd"), "--listen-client-urls", etcd,
		"--advertise-client-urls", etcd, "--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers,
		"--initial-cluster", "default="+peers)
	// The jwks_uri that the API server announces has the external host name. That name is neither
	// the issuer nor the address at which ostor reaches the server.
	startProgram(t, bin+"/kube-apiserver", "--etcd-servers", etcd, "--bind-address", "127.0.0.1", "--secure-port", port,
		"--advertise-address", "127.0.0.1", "--external-hostname", "localhost", "--endpoint-reconciler-type", "none",
		"--service-cluster-ip-range", "127.1.0.0/24", "--cert-dir", dir, "--authorization-mode", "RBAC",
		"--token-auth-file", secretFile(t, kubernetesAdmin+",admin,1,system:masters\n"),
		"--service-account-issuer", kubernetesIssuer, "--service-account-key-file", keyFile,
		"--service-account-signing-key-file", keyFile)
	k := &kubernetes{t: t, url: "https://" + address, ca: filepath.Join(dir, "apiserver.crt")}
	rig.Wait.Every(200*time.Millisecond).Until(t, "the API server", func() bool {
		_, ok := k.ask("GET", "/readyz", "")
		return ok
	})
	return k
}

// ask sends a request to the API server as its administrator. It returns the body of the reply or
// the text of the error, and reports whether the request has succeeded.
func (k *kubernetes) ask(method, path, body string) (reply string, ok bool) {
	roots := x509.NewCertPool()
	// The API server writes its certificate file when it starts. Until then this read and the
	// request fail, and the caller retries.
	certificates, _ := os.ReadFile(k.ca)
	roots.AppendCertsFromPEM(certificates)
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: roots}}}
	r, err := http.NewRequestWithContext(k.t.Context(), method, k.url+path, strings.NewReader(body))
	if err != nil {
		return err.Error(), false
	}
	r.Header = http.Header{"Authorization": {"Bearer " + kubernetesAdmin}, "Content-Type": {"application/json"}}
	resp, err := client.Do(r)
	if err != nil {
		return err.Error(), false
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return string(b), err == nil && resp.StatusCode < 300
}

// token creates a service account of Kubernetes unless it exists, and returns a token for the
// account. audiences is a JSON array.
func (k *kubernetes) token(account, audiences string) string {
	k.t.Helper()
	const accounts = "/api/v1/namespaces/kube-public/serviceaccounts"
	// The result is ignored, because the request fails if the account exists already.
	k.ask("POST", accounts, `{"metadata":{"name":"`+account+`"}}`)
	reply, ok := k.ask("POST", accounts+"/"+account+"/token", `{"spec":{"audiences":`+audiences+`}}`)
	var made struct{ Status struct{ Token string } }
	if !ok || json.Unmarshal([]byte(reply), &made) != nil {
		k.t.Fatalf("no token for %s: %s", account, reply)
	}
	return made.Status.Token
}

// secretFile writes a file that only its owner can read, and returns its path.
func secretFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestKubernetes exchanges the tokens of Kubernetes service accounts for temporary keys.
func TestKubernetes(t *testing.T) {
	k := startKubernetes(t)
	flags := []string{"--oidc-issuer", kubernetesIssuer, "--oidc-url", k.url, "--oidc-ca", k.ca}
	// ostor needs a token of its own to ask the API server for its public keys.
	own := secretFile(t, k.token("ostor", "[]"))
	s := serve(t, append(flags, "--oidc-token", own)...)
	s.store.CreateUser("shop@example.com")

	// Trust the tokens of the service account "shop" for the audience "ostor". The second word of
	// the command's output is the ARN of the role that they may assume.
	role := strings.Fields(s.store.Run("ostor-s3-admin", "add-trust", "-e", "shop@example.com",
		"--issuer", kubernetesIssuer, "--audience", "ostor", "--claim", "kubernetes.io.serviceaccount.name=shop"))[1]

	// want is the expected error code, or empty if the exchange must succeed.
	for _, tc := range []struct{ endpoint, account, audiences, want string }{
		{s.endpoint, "shop", `["ostor"]`, ""},
		{s.endpoint, "shop", `[]`, "InvalidIdentityToken"},
		{s.endpoint, "blog", `["ostor"]`, "AccessDenied"},
		// This second gateway has no token of its own, so the API server does not answer it.
		{startGateway(t, s.store, flags...).Endpoint, "shop", `["ostor"]`, "IDPCommunicationError"},
	} {
		token := k.token(tc.account, tc.audiences)
		client := sts.New(sts.Options{BaseEndpoint: &tc.endpoint, Region: "us-east-1", RetryMaxAttempts: 1})
		out, err := client.AssumeRoleWithWebIdentity(t.Context(), &sts.AssumeRoleWithWebIdentityInput{
			RoleArn: &role, RoleSessionName: &tc.account, WebIdentityToken: &token})
		switch {
		case tc.want != "":
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%+v: %v", tc, err)
			}
		case err != nil:
			t.Errorf("%+v: %v", tc, err)
		case *out.SubjectFromWebIdentityToken != "system:serviceaccount:kube-public:shop":
			t.Errorf("the keys are for %s", *out.SubjectFromWebIdentityToken)
		}
	}
}
