package s3admin

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"ostor"
	"ostor/gateway/admin"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
	"ostor/internal/testkit/testhttp"
)

// server is a running server and its directories.
type server struct {
	*ostor.Server
	dir, runDir string
	options     ostor.Options
	admin       aws.Credentials // the keys in the profile "shop"; see useProfile
	restarted   bool            // true once restart has been called
}

// startServer starts a new store with two name servers in this process. It stops at the end of the
// test.
func startServer(t *testing.T) *server {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	c := storetest.Config(t)
	c.Names = 2
	s := &server{dir: dir, runDir: c.Run, options: ostor.Options{Dir: dir, Config: &c}}
	var err error
	s.Server, err = ostor.Start(t.Context(), s.options)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// restart stops the server and starts it again. It writes the profile anew, because the endpoint
// may have changed.
func (s *server) restart(t *testing.T) {
	t.Helper()
	err := s.Close()
	if err == nil {
		s.Server, err = ostor.Start(t.Context(), s.options)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.restarted = true
	s.writeProfile(t)
}

// run runs ostor-s3-admin, and returns its output. The standard input has the secret key
// "minio-secret", for commands that import a key.
func (s *server) run(args ...string) (string, error) {
	cmd := rootCommand(open)
	cmd.SilenceErrors = true
	cmd.SilenceUsage = true
	var out bytes.Buffer
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetIn(strings.NewReader("minio-secret\n"))
	cmd.SetArgs(args)
	err := cmd.Execute()
	return out.String(), err
}

// useProfile creates the system account "admin", and puts its keys into the AWS profile "shop".
func (s *server) useProfile(t *testing.T) {
	t.Helper()
	out, err := s.run("create-user", "-e", "admin", "-S", "--mount", s.dir, "--run-dir", s.runDir)
	if err != nil {
		t.Fatal(err)
	}
	field := func(name string) string {
		_, rest, _ := strings.Cut(out, name+":")
		value, _, _ := strings.Cut(rest, "\n")
		return value
	}
	s.admin = aws.Credentials{AccessKeyID: field("S3AccessKeyId"), SecretAccessKey: field("S3SecretAccessKey")}
	s.writeProfile(t)
}

// writeProfile makes the AWS profile "shop" point to the server, with the keys in s.admin.
func (s *server) writeProfile(t *testing.T) {
	t.Helper()
	profile := filepath.Join(t.TempDir(), "config")
	text := fmt.Appendf(nil, "[profile shop]\nendpoint_url = %s\naws_access_key_id = %s\naws_secret_access_key = %s\n",
		s.Endpoint, s.admin.AccessKeyID, s.admin.SecretAccessKey)
	if err := os.WriteFile(profile, text, 0o600); err != nil {
		t.Fatal(err)
	}
	// Clear AWS_CA_BUNDLE, so that the AWS SDK behaves as on most machines, where it is not set.
	t.Setenv("AWS_CA_BUNDLE", "")
	t.Setenv("AWS_CONFIG_FILE", profile)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "none"))
}

// store creates buckets in the first account, each with the 5-byte object dir/a.
func (s *server) store(t *testing.T, buckets ...string) {
	t.Helper()
	client := s.client(s.AccessKey, s.SecretKey)
	const objectLock = false
	for _, name := range buckets {
		must.Succeed(t, client.CreateBucket(t.Context(), name, objectLock))
		must.Succeed(t, client.PutObject(t.Context(), s3api.Object{Bucket: name, Key: "dir/a"}, []byte("12345"), nil))
	}
}

// client returns an S3 client for the server that signs with the given keys.
func (s *server) client(accessKey, secret string) *s3api.Client {
	return &s3api.Client{Endpoint: s.Endpoint, Send: testhttp.Client.Do,
		Keys: s3client.Keys{AccessKey: accessKey, SecretKey: secret}}
}

// TestServer runs each command on a real server: through the directory of the cluster, and through
// the endpoint with a profile. Both must print the same.
func TestServer(t *testing.T) {
	s := startServer(t)
	s.useProfile(t)
	s.store(t, "bucket1", "bucket2")
	byMount := []string{"--mount", s.dir, "--run-dir", s.runDir}
	byEndpoint := []string{"--profile", "shop"}
	for _, tc := range []struct {
		args string
		want string // part of the output
	}{
		{"list-all-buckets", "Total 2 buckets\nbucket1"},
		{"list-all-buckets -e " + ostor.FirstUser, "bucket2"},
		{"list-all-buckets -X", "<Name>bucket1</Name><Owner>"},
		{"list-all-buckets --json", `"totalBytes":5`},
		{"query-bucket-info -b bucket1", ": FULL_CONTROL"},
		{"query-bucket-info -b bucket1 --json", `"objects":1`},
		{"set-quotas -b bucket1 -s 0.5 --objects 7", "version: '1'\nsize: '0.5'\nobjects: '7'\ntype: 'bucket'\n"},
		{"query-quotas -b bucket1", "size: '0.5'"},
		{"rm-quotas -b bucket1", "successfully removed quotas"},
		{"set-quotas -o user -s 1024", "size: '1024'\ntype: 'user'\n"},
		{"query-quotas -o user --json", `{"quotaBytes":1024000000000,"quotaObjects":0}`},
		{"rm-quotas -o user", "successfully removed quotas"},
		{"set-limits -e admin -t ops -L get=3600 -L put=1",
			"ops:default=0.00ops/s\nops:get=3600.00ops/s\nops:put=1.00ops/s\n"},
		{"set-limits -e admin -t bandwidth -L out=100", "bandwidth:out=100kbs/s\n"},
		{"query-limits -e admin", "ops:get=3600.00ops/s"},
		{"rm-limits -e admin", "successfully removed limits"},
		{"query-user-info -e admin", "user email=admin"},
		{"list-user-accounts -e admin", "S3AccessKeyId"},
		{"query-users -X", "<Email>admin</Email>"},
		{"query-users --json", `"UserEmail":"admin"`},
		{"disable-user -e " + ostor.FirstUser, ""},
		{"enable-user -e " + ostor.FirstUser, ""},
	} {
		var outputs []string
		for _, how := range [][]string{byMount, byEndpoint} {
			out, err := s.run(append(strings.Fields(tc.args), how...)...)
			if err != nil || !strings.Contains(out, tc.want) {
				t.Errorf("%s %s: %v\n%s\nwant %s", tc.args, how[0], err, out, tc.want)
			}
			outputs = append(outputs, out)
		}
		// query-user-info prints secret keys, which an endpoint does not send.
		if tc.args != "query-user-info -e admin" && outputs[0] != outputs[1] {
			t.Errorf("%s printed\n%s\nand through the endpoint\n%s", tc.args, outputs[0], outputs[1])
		}
	}

	// These commands cannot be repeated, so each way gets its own key set and its own bucket.
	for i, how := range [][]string{byMount, byEndpoint} {
		name := []string{"first", "second"}[i]
		for _, tc := range []struct{ args, want string }{
			{"create-account -e admin -n " + name, "AccountName:" + name + "\nFlags:system\nKeyPair[0]:S3AccessKeyId:"},
			{"gen-access-key -e admin -n " + name + " -k own-" + name + " --expires 24h",
				"secret access key=***"},
			{"query-account-info -e admin -n " + name, "KeyPair[1]:S3AccessKeyId:own-" + name},
			{"revoke-access-key -e admin -k own-" + name, "access key id=own-" + name},
			{"delete-account -e admin -n " + name, "Deleted account"},
			{"change-bucket-owner -e admin -b bucket" + fmt.Sprint(i+1), "New owner"},
			{"delete-bucket -b bucket" + fmt.Sprint(i+1), "1 objects"},
		} {
			if out, err := s.run(append(strings.Fields(tc.args), how...)...); err != nil ||
				!strings.Contains(out, tc.want) {
				t.Errorf("%s %s: %v\n%s", tc.args, how[0], err, out)
			}
		}
		if out, err := s.run(append([]string{"query-bucket-info", "-b", "bucket1"}, how...)...); err == nil {
			t.Errorf("the deleted bucket: %s", out)
		}
	}

	// A wrong profile, volume or endpoint is an error.
	if _, err := s.run("list-all-buckets", "--profile", "none"); err == nil {
		t.Error("a profile that does not exist")
	}
	if _, err := s.run("list-all-buckets", "--profile", "shop", "-V", "0100000000000099"); err == nil {
		t.Error("another volume")
	}
	const nobody = "http://127.0.0.1:1"
	_, err := s.run("list-all-buckets", "--profile", "shop", "--endpoint-url", nobody)
	if err == nil || !strings.Contains(err.Error(), "cannot reach "+nobody) {
		t.Errorf("an endpoint that does not answer: %v", err)
	}
}

// TestPublishedBuckets checks that buckets are printed exactly as in the published sample output.
func TestPublishedBuckets(t *testing.T) {
	t.Parallel()
	bucket := func(name, created, versioning string, size int64) admin.Bucket {
		at, err := time.Parse(timeForm, created)
		if err != nil {
			t.Fatal(err)
		}
		return admin.Bucket{Name: name, Owner: "968d1a79968d1a79", Created: at, Versioning: versioning,
			Usage: &admin.Usage{TotalBytes: size}}
	}
	var b bytes.Buffer
	if err := writeBuckets(&b, []admin.Bucket{bucket("bucket1", "2015-08-18T09:32:35.000Z", "none", 1024),
		bucket("bucket2", "2015-08-18T09:18:20.000Z", "enabled", 0),
		bucket("bucket3", "2015-08-18T09:22:15.000Z", "suspended", 1024000)},
		admin.Names{"968d1a79968d1a79": {Account: "a@example.com"}}); err != nil {
		t.Fatal(err)
	}
	want := `bucket1    968d1a79968d1a79  2015-08-18T09:32:35.000Z        none                  1024  a@example.com
bucket2    968d1a79968d1a79  2015-08-18T09:18:20.000Z     enabled                     0  a@example.com
bucket3    968d1a79968d1a79  2015-08-18T09:22:15.000Z   suspended               1024000  a@example.com
`
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
	b.Reset()
	one := bucket("bucket1", "2017-12-21T12:42:46.000Z", "none", 0)
	one.Owner = "d339edcf885eeafc"
	one.ACL = []admin.Grant{{Grantee: "d339edcf885eeafc", Permission: "FULL_CONTROL"}}
	if err := writeBucketInfo(&b, &one); err != nil {
		t.Fatal(err)
	}
	want = "bucket1  d339edcf885eeafc  2017-12-21T12:42:46.000Z  none        0\n\nACL: d339edcf885eeafc: FULL_CONTROL\n"
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}
