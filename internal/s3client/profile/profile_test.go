package profile

import (
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"ostor/internal/s3client"
)

const (
	head   = "[profile vault]\n"
	server = "endpoint_url = http://127.0.0.1:1\n"
	keys   = "aws_access_key_id = id\naws_secret_access_key = hush\n"
	usual  = head + server + "region = eu-1\n" + keys
)

// setUp writes the configuration file and the credentials file. It clears the AWS variables of the
// environment, and sets the given ones.
func setUp(t *testing.T, config, credentials string, variables ...string) {
	t.Helper()
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
			os.Unsetenv(name)
		}
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	texts := map[string]string{"AWS_CONFIG_FILE": config, "AWS_SHARED_CREDENTIALS_FILE": credentials}
	for variable, text := range texts {
		name := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(variable, name)
	}
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
}

// describe loads a profile, and returns the URL of the object files/k, the region and the keys,
// with a full stop after them. If anything fails, it returns the text of the error.
func describe(t *testing.T, name string) string {
	t.Helper()
	p, err := Load(t.Context(), name)
	if err != nil {
		return err.Error()
	}
	c, err := p.Client(t.Context(), func(*http.Transport) {})
	if err != nil {
		return err.Error()
	}
	// Send nothing, but return the description of the request as an error.
	c.Send = func(r *http.Request) (*http.Response, error) {
		k, _ := p.Keys(t.Context())
		return nil, fmt.Errorf("%s %s %s %s.", r.URL, c.Region, k.AccessKey, k.SecretKey) //nolint:staticcheck // an end
	}
	_, err = c.Do(t.Context(), s3client.Request{Method: "GET", Bucket: "files", Key: "k"}) //nolint:bodyclose // none
	return err.Error()
}

// TestFilesAsPeopleSaveThem loads a profile in many encodings and layouts. The rows in the second
// part have mistakes, whose errors must not contain the secret key "hush".
func TestFilesAsPeopleSaveThem(t *testing.T) {
	const want = "http://127.0.0.1:1/files/k eu-1 id hush."
	// The function "with" returns the usual profile after replacements. Its arguments are pairs of
	// an old and a new text.
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(usual) }
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\uFEFF"+with("\n", "\r\n"))))
	for name, tc := range map[string]struct{ config, credentials, want string }{
		"usual":           {usual, "", want},
		"byte order mark": {"\uFEFF" + usual, "", want},
		"two files":       {with(keys, ""), "\uFEFF[vault]\n" + keys, want},
		"joined files":    {"[default]\n\uFEFF" + usual, "", want},
		"UTF-16":          {string(wide), "", want},
		"CRLF":            {with("\n", "\r\n"), "", want},
		"comments":        {with("\n", " # why\n"), "", want},
		// Put each value in quotes. The second pair keeps a quote out of the section's header.
		"quotes":         {with("= ", `= "`, "]\n", "]\n", "\n", "\"\n"), "", want},
		"indented":       {with("\n", "\n  "), "", want},
		"settings of s3": {with(server, "s3 =\n  max_concurrent_requests = 2\n"+server), "", want},
		"services":       {with(server, "services = s\n") + "[services s]\ns3 =\n  " + server, "", want},
		"slash":          {with(":1", ":1/"), "", want},
		"path":           {with(":1", ":1/s3/"), "", ":1/s3/files/k "},
		"# in a secret":  {with("hush", "a#b;c$d"), "", " a#b;c$d."},
		"# first":        {with("hush", "#a;b"), "", " #a;b."},
		"Amazon":         {with(server, ""), "", "https://files.s3.eu-1.amazonaws.com/k "},
		"China":          {with(server, "", "eu-1", "cn-north-1"), "", "//files.s3.cn-north-1.amazonaws.com.cn/k "},
		"FIPS, dual stack": {with(server, "use_fips_endpoint = true\nuse_dualstack_endpoint = true\n"), "",
			"https://files.s3-fips.dualstack.eu-1.amazonaws.com/k "},
		"process": {with(keys, `credential_process = echo '{"Version":1,"AccessKeyId":"id","SecretAccessKey":"hush"}'`),
			"", want},

		"no scheme":         {with("http://", ""), "", "must be a URL"},
		"joined lines":      {with("region = eu-1", " hush"), "", "must be a URL"},
		"nested endpoint":   {with(server, "s3 =\n  "+server), "", "file:3 has no effect"},
		"misspelt endpoint": {with("endpoint_url", "endpoint-url"), "", "file:2 has no effect"},
		"without 'profile'": {"[vault]\n" + server, "[vault]\n" + keys, "file:2 has no effect"},
		"missing services":  {with(server, "services = s\n"), "", "[services s]"},
		"missing profile":   {with("vault", "other"), "[default]\n" + keys, `"vault" does not exist`},
		"half a key":        {with("aws_access_key_id = id\n", ""), "", "only one of"},
		"missing CA bundle": {usual + "ca_bundle = /nowhere.pem\n", "", "/nowhere.pem"},
		"bad CA bundle":     {usual + "ca_bundle = /dev/null\n", "", "ca_bundle: /dev/null has no certificate"},
		"odd process":       {with(keys, "credential_process = echo hush"), "", "did not print the JSON"},
	} {
		t.Run(name, func(t *testing.T) {
			setUp(t, tc.config, tc.credentials)
			got := describe(t, "vault")
			isError := !strings.HasPrefix(got, "http")
			leaksSecret := isError && strings.Contains(got, "hush")
			if !strings.Contains(got, tc.want) || leaksSecret {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

// TestNamedProfileComesFirst checks that a named profile takes precedence over the environment
// variables, and that these apply if no profile is named.
func TestNamedProfileComesFirst(t *testing.T) {
	for _, region := range []string{"AWS_DEFAULT_REGION", "AWS_REGION"} {
		setUp(t, usual, "", region+"=us-2", "AWS_ENDPOINT_URL=http://127.0.0.1:2", "AWS_ACCESS_KEY_ID=a",
			"AWS_SECRET_ACCESS_KEY=b\r")
		// Each wanted text has the URL of an object, the region, the access key and the secret key.
		for name, want := range map[string]string{"vault": "http://127.0.0.1:1/files/k eu-1 id hush.",
			"": "http://127.0.0.1:2/files/k us-2 a b."} {
			if got := describe(t, name); got != want {
				t.Errorf("profile %q: got %q, want %q", name, got, want)
			}
		}
	}
}

// TestUnreadableFile checks that a configuration file which cannot be read is an error, because it
// may have had an endpoint. It is no error if the environment has the keys and the endpoint.
func TestUnreadableFile(t *testing.T) {
	// The configuration file cannot be read, because its path names a directory.
	setUp(t, "", "[vault]\n"+keys, "AWS_CONFIG_FILE="+t.TempDir(), "AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=b")
	for _, name := range []string{"vault", ""} {
		if got := describe(t, name); !strings.Contains(got, "is a directory") {
			t.Errorf("profile %q: got %q", name, got)
		}
	}
	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:2")
	if got := describe(t, ""); !strings.HasPrefix(got, "http://127.0.0.1:2/") {
		t.Errorf("the variables say everything, but got %q", got)
	}
}

// TestCutSecretIsExplained checks that the error for a wrong signature has a hint if a comment
// follows the secret key in the profile's file. The hint names the line, but not the secret.
func TestCutSecretIsExplained(t *testing.T) {
	setUp(t, strings.Replace(usual, "hush", "hush #hush", 1), "")
	p, err := Load(t.Context(), "vault")
	if err != nil {
		t.Fatal(err)
	}
	refusal := &s3client.Refusal{Code: "SignatureDoesNotMatch"}
	if err := p.Explain(refusal); !errors.Is(err, refusal) || !strings.Contains(err.Error(), "file:5 ends before") ||
		strings.Contains(err.Error(), "hush") {
		t.Errorf("got %v", err)
	}
}

// TestCABundle checks that a private CA is trusted, whether the profile or AWS_CA_BUNDLE names it.
// The server's 404 shows that the TLS handshake has succeeded.
func TestCABundle(t *testing.T) {
	s := httptest.NewTLSServer(http.NotFoundHandler())
	defer s.Close()
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	if err := os.WriteFile(bundle, append([]byte("\uFEFF"), text...), 0o600); err != nil {
		t.Fatal(err)
	}
	config := head + keys + "endpoint_url = " + s.URL + "\n"
	// Each case is an extra line for the profile, and the environment variables to set.
	for line, variables := range map[string][]string{"ca_bundle = " + bundle: nil, "": {"AWS_CA_BUNDLE=" + bundle}} {
		setUp(t, config+line, "", variables...)
		p, err := Load(t.Context(), "vault")
		if err != nil {
			t.Fatal(err)
		}
		c, err := p.Client(t.Context(), func(*http.Transport) {})
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.Do(t.Context(), s3client.Request{Method: "GET", Bucket: "b"}) //nolint:bodyclose // refused
		if !s3client.HasStatus(err, http.StatusNotFound) {
			t.Errorf("%q: %v", line, err)
		}
	}
}

// TestEndlessFiles checks that each file that the SDK would read has a size limit.
func TestEndlessFiles(t *testing.T) {
	for _, variables := range []string{"AWS_CONFIG_FILE=/dev/zero", "AWS_SHARED_CREDENTIALS_FILE=/dev/zero",
		"AWS_CA_BUNDLE=/dev/zero", "AWS_WEB_IDENTITY_TOKEN_FILE=/dev/zero AWS_ROLE_ARN=role"} {
		setUp(t, "[default]\n"+server+"region = eu-1\n", "", strings.Fields(variables)...)
		c, err := SDKConfig(t.Context(), "")
		if err == nil {
			_, err = c.Credentials.Retrieve(t.Context())
		}
		if err == nil || !strings.Contains(err.Error(), "/dev/zero is larger than") {
			t.Errorf("%s: got %v", variables, err)
		}
	}
}

// TestEndlessValue checks that a value which continues over very many lines is refused.
func TestEndlessValue(t *testing.T) {
	setUp(t, usual+strings.Repeat(" more\n", 500_000), "")
	if _, err := Load(t.Context(), "vault"); err == nil || !strings.Contains(err.Error(), "1000 indented lines") {
		t.Errorf("got %v", err)
	}
}
