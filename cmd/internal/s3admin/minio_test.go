package s3admin

import (
	"archive/zip"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
)

// minioExport zips the test data of an IAM export from that year's MinIO, and returns the file's
// path.
func minioExport(t *testing.T, year string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "myminio-iam-info.zip")
	f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	z := zip.NewWriter(f)
	if err := errors.Join(z.AddFS(os.DirFS("../../../migrate/iam/testdata/"+year)), z.Close(), f.Close()); err != nil {
		t.Fatal(err)
	}
	return name
}

// minioClient is an S3 client with keys that were imported from MinIO.
type minioClient struct {
	*s3api.Client
	t *testing.T
}

func (s *server) minioClient(t *testing.T, accessKey, secret string) minioClient {
	return minioClient{s.client(accessKey, secret), t}
}

// try sends a request such as "PUT photos/a". The method is PUT, GET, DELETE, LIST, or MAKE to
// create a bucket. It returns the S3 error code, or "" for a success. For LIST without a bucket, it
// returns the names of the buckets.
func (c minioClient) try(request string) string {
	c.t.Helper()
	method, resource, _ := strings.Cut(request, " ")
	bucket, key, _ := strings.Cut(resource, "/")
	var err error
	switch {
	case method == "PUT":
		err = c.PutObject(c.t.Context(), s3api.Object{Bucket: bucket, Key: key}, []byte("x"), nil)
	case method == "GET":
		_, err = c.GetObject(c.t.Context(), s3api.Object{Bucket: bucket, Key: key}, nil)
	case method == "DELETE":
		err = c.DeleteObject(c.t.Context(), bucket, key, nil)
	case method == "MAKE":
		const objectLock = false
		err = c.CreateBucket(c.t.Context(), bucket, objectLock)
	case bucket != "":
		_, err = c.ListObjects(c.t.Context(), bucket, s3api.KeyRange{Prefix: key, Limit: 1000})
	default:
		var out s3api.BucketPage
		// List the first page of all buckets, with no prefix and no token.
		out, err = c.ListBuckets(c.t.Context(), "", "", 100)
		if err == nil {
			var names []string
			for _, b := range out.Buckets {
				names = append(names, b.Name)
			}
			return strings.Join(names, " ")
		}
	}
	if code := s3client.Code(err); code != "" {
		return code
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// TestImportMinIOUsers imports the users of a MinIO server, and checks that their keys have the
// same rights afterwards. The expected answers are those that MinIO gives.
func TestImportMinIOUsers(t *testing.T) {
	s := startServer(t)
	s.useProfile(t)
	s.store(t, "photos", "home", "other")
	// admin runs a command of ostor admin. Only the import may fail, and its error is then appended
	// to the output.
	admin := func(args ...string) string {
		t.Helper()
		out, err := s.run(append(args, "--mount", s.dir, "--run-dir", s.runDir)...)
		if err != nil && args[0] != "import-minio-users" {
			t.Fatalf("%s: %v", args, err)
		}
		if err != nil {
			out += "Error: " + err.Error()
		}
		return out
	}

	// Give another account the access key "ops", which a user of the export has too.
	admin("create-user", "-e", "else@example.com")
	admin("gen-access-key", "-e", "else@example.com", "-k", "ops")
	importArgs := []string{"import-minio-users", "-e", "admin@ostor.local", "-f", minioExport(t, "2025"), "--root",
		"minioadmin"}

	// The dry run changes nothing, and predicts the report of the import.
	users := admin("query-users", "-a", "--json")
	planned := admin(append(importArgs, "--dry-run")...)
	if now := admin("query-users", "-a", "--json"); now != users {
		t.Errorf("a dry run has changed the users: %s", now)
	}
	report := admin(importArgs...)
	t.Log(report)
	if !strings.HasSuffix(planned, report) {
		t.Errorf("the dry run has announced this:\n%s", planned)
	}
	for _, text := range []string{
		"user ops: user else@example.com has the access key ops already", "group former: it is disabled",
		"service account AKALICE0000000000004: it expired on 2025-01-01", "policy old-project: no user or group has it",
		"were left out: AKLDAP00000000000001, because users of LDAP",
		"user Backup/Job=1: the export does not have the policy missing", "Error: 1 of them were not imported",
	} {
		if !strings.Contains(report, text) {
			t.Errorf("the report does not say %q", text)
		}
	}
	if strings.Contains(report, "secret-") {
		t.Error("the report has secrets")
	}

	// Send requests with each key. The answer "" means success.
	const denied, unknown = "AccessDenied", "InvalidAccessKeyId"
	for _, tc := range []struct {
		key, secret string
		answers     map[string]string
	}{
		{"alice", "alice-secret-1", map[string]string{"PUT photos/a": "", "GET photos/a": "",
			"LIST ": "home new other photos", "MAKE new": "", "DELETE other/dir/a": ""}},
		{"reader", "reader secret with spaces", map[string]string{"GET photos/dir/a": "", "PUT photos/b": denied,
			"LIST photos": denied, "LIST ": "home new other photos"}},
		{"dora", "dora-secret-1", map[string]string{"PUT photos/c": "", "LIST photos": "", "GET home/dir/a": denied,
			"LIST other": denied, "LIST ": "photos", "MAKE another": denied}},
		{"eve", "eve-secret-12", map[string]string{"GET photos/dir/a": unknown}},
		{"gus", "gus-secret-12", map[string]string{"GET photos/dir/a": unknown}}, // one of their groups is disabled
		{"frank", "frank-secret-1", map[string]string{"PUT home/frank/a": "", "LIST home/frank/": "",
			"LIST home": denied, "PUT home/alice/a": denied, "LIST ": denied}},
		{"ops", "ops-secret-12", map[string]string{"GET photos/dir/a": "SignatureDoesNotMatch"}},
		{"ops", "minio-secret", map[string]string{"GET photos/dir/a": denied, "MAKE mine": ""}},
		{"Backup/Job=1", "backup-secret-1", map[string]string{"PUT photos/d": "", "GET photos/d": denied}},
		{"AKALICE0000000000001", "secret-of-the-first-account", map[string]string{"PUT photos/e": "",
			"GET home/dir/a": ""}},
		{"AKALICE0000000000002", "secret-of-the-second-account", map[string]string{"GET photos/e": "",
			"LIST photos": "", "PUT photos/f": denied, "GET home/dir/a": denied, "LIST ": "photos"}},
		{"AKALICE0000000000003", "secret-of-the-third-account", map[string]string{"GET photos/e": unknown}},
		{"AKALICE0000000000004", "secret-of-the-fourth-account", map[string]string{"GET photos/e": unknown}},
		{"AKEVE000000000000001", "secret-of-eves-account", map[string]string{"GET photos/e": unknown}},
		{"AKROOT00000000000001", "secret-of-the-root-account", map[string]string{"PUT photos/g": "",
			"MAKE backups": ""}},
		{"AKROOT00000000000002", "secret-of-the-other-root-account", map[string]string{"GET photos/g": "",
			"PUT photos/h": denied}},
	} {
		c := s.minioClient(t, tc.key, tc.secret)
		requests := []string{}
		for r := range tc.answers {
			requests = append(requests, r)
		}
		// Sort in reverse alphabetical order, so that PUT and MAKE run before LIST and GET.
		slices.SortFunc(requests, func(a, b string) int { return strings.Compare(b, a) })
		for _, r := range requests {
			if got := c.try(r); got != tc.answers[r] {
				t.Errorf("%s: %s: %q, want %q", tc.key, r, got, tc.answers[r])
			}
		}
	}

	// The same import again changes nothing, with or without --update.
	users = admin("query-users", "-a", "--json")
	groups := admin("list-groups", "--json")
	if again := admin(importArgs...); !strings.Contains(again, "new") || admin("query-users", "-a", "--json") != users {
		t.Errorf("the import has changed something again: %s", again)
	}
	// With a profile, the command works through the S3 endpoint.
	again, err := s.run(append(importArgs, "--update", "--profile", "shop")...)
	if admin("query-users", "-a", "--json") != users || !strings.Contains(again, "service accounts") {
		t.Errorf("the update has changed something: %s, %v", again, err)
	}

	// A later change in ostor is reported by the next import, and undone only by --update.
	admin("disable-user", "-e", "alice")
	admin("rm-policy", "-e", "alice", "-n", "AKALICE0000000000002")
	disabled := admin("query-users", "-a", "--json")
	if again := admin(importArgs...); !strings.Contains(again, "user alice: ostor has another") {
		t.Errorf("a difference is not in the report: %s", again)
	}
	if now := admin("query-users", "-a", "--json"); now != disabled {
		t.Errorf("the import has undone a change: %s", now)
	}
	admin(append(importArgs, "--update")...)
	if now := admin("query-users", "-a", "--json"); now != users {
		t.Errorf("after the update: %s, want %s", now, users)
	}
	if now := admin("list-groups", "--json"); now != groups {
		t.Errorf("the groups are now %s, want %s", now, groups)
	}
	if got := admin("query-policy", "-e", "alice", "-n", "AKALICE0000000000002"); !strings.Contains(got, "photos") {
		t.Errorf("the policy of the account: %s", got)
	}
	if got := admin("query-users", "-k", "AKALICE0000000000001"); !strings.Contains(got, "alice") {
		t.Errorf("who has the key: %s", got)
	}

	// Only system accounts can import users. A key that only has rights for buckets cannot.
	t.Setenv("AWS_ACCESS_KEY_ID", "AKROOT00000000000001")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret-of-the-root-account")
	if out, err := s.run(append(importArgs, "--endpoint-url", s.Endpoint)...); !errors.Is(err, fault.Denied) {
		t.Errorf("a member has imported users: %s, %v", out, err)
	}
}
