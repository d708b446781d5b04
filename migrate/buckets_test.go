package migrate

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
)

// settings is a fake store that serves the configurations of one bucket, by subresource. A document
// such as "403 AccessDenied" is sent as a refusal with that status and error code. puts records the
// documents that were written.
type settings struct {
	docs map[string]string
	puts []string
}

// ServeHTTP stores the document of a PUT, and answers any other request with the stored document or
// refusal. The query, such as "policy=", names the document.
func (s *settings) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimSuffix(r.URL.RawQuery, "=")
	if r.Method == http.MethodPut {
		doc, _ := io.ReadAll(r.Body)
		s.docs[name] = string(doc)
		s.puts = append(s.puts, string(doc))
		return
	}
	doc, ok := s.docs[name]
	if !ok {
		doc = "404"
	}
	number, code, _ := strings.Cut(doc, " ")
	if status, err := strconv.Atoi(number); err == nil {
		w.WriteHeader(status)
		doc = "<Error><Code>" + code + "</Code></Error>"
	}
	fmt.Fprint(w, doc)
}

// TestWaysToSayNone checks that all the replies with which stores say that a bucket lacks a
// configuration are understood.
func TestWaysToSayNone(t *testing.T) {
	t.Parallel()
	docs := map[string]string{}
	s := storeOf(t, &settings{docs: docs})

	// Each case has a subresource and the store's reply to it.
	for _, tc := range [][2]string{
		{"website", "204"}, {"website", "405 MethodNotAllowed"}, {"tagging", "501 NotImplemented"},
		{"encryption", "<ListBucketResult><Name>b</Name></ListBucketResult>"},
		{"ownershipControls", "<OwnershipControls><Rule><ObjectOwnership/></Rule></OwnershipControls>"},
		{"object-lock", "<ObjectLockConfiguration><ObjectLockEnabled/></ObjectLockConfiguration>"},
		{blockName, "<BlockPublicAccessBlockConfiguration><BlockPublicAcls>false</BlockPublicAcls>" +
			"</BlockPublicAccessBlockConfiguration>"},
	} {
		docs[tc[0]] = tc[1]
		if doc, err := s.get(t.Context(), "b", tc[0]); doc != nil || err != nil {
			t.Errorf("%s: %q, %v", tc, doc, err)
		}
	}
	// Each round assigns another reply directly to the store's document "versioning".
	for _, docs["versioning"] = range []string{"501", "<V><Status>Off</Status></V>"} {
		if status, err := s.versioningOf(t.Context(), "b"); status != "" || err != nil {
			t.Errorf("%s: %q, %v", docs["versioning"], status, err)
		}
	}

	// A refusal that concerns the credentials must stay an error.
	docs["policy"] = "400 ExpiredToken"
	if _, err := s.get(t.Context(), "b", "policy"); err == nil {
		t.Error("an expired token counts as a bucket without a policy")
	}
}

// TestPolicyAndBlock checks the order in which a public policy and a public access block are
// copied. The whole block would make the target refuse the policy, so it must come last.
func TestPolicyAndBlock(t *testing.T) {
	t.Parallel()
	const public = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::b/*"}]}`
	block := func(policies bool) string {
		return fmt.Sprintf("<PublicAccessBlockConfiguration><BlockPublicPolicy>%t</BlockPublicPolicy>"+
			"<RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>", policies)
	}

	// In each case, "source" and "target" are the public access blocks of the two buckets, or the
	// refusals that the stores send instead. "want" has the documents that are written to the
	// target, in their order.
	for name, tc := range map[string]struct {
		source, target string
		want           []string
	}{
		"first run":        {block(true), "404", []string{block(false), public, block(true)}},
		"after a kill":     {block(true), block(false), []string{public, block(true)}},
		"set in ostor":     {block(true), "<B><BlockPublicAcls>true</BlockPublicAcls></B>", []string{public}},
		"no block":         {"501", "404", []string{public}},
		"unreadable block": {"403 AccessDenied", "404", nil},
	} {
		to := &settings{docs: map[string]string{blockName: tc.target}}
		m := Migration{To: storeOf(t, to),
			From: storeOf(t, &settings{docs: map[string]string{blockName: tc.source, "policy": public}})}
		if err := m.configure(t.Context(), "b"); err != nil || !slices.Equal(to.puts, tc.want) {
			t.Errorf("%s: %v, %q", name, err, to.puts)
		}
	}
}

// TestBucketOfAnotherOwner checks a migration with an access key that may only list the versions of
// one bucket, and may neither list buckets nor read configurations.
func TestBucketOfAnotherOwner(t *testing.T) {
	t.Parallel()
	from := storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch q := r.URL.Query(); {
		case r.URL.Path == "/missing":
			w.WriteHeader(http.StatusNotFound)
		case r.URL.Path == "/b" && q.Has("versions"):
			fmt.Fprint(w, "<ListVersionsResult><IsTruncated>false</IsTruncated><Version><Key>k</Key><VersionId>v1"+
				"</VersionId><LastModified>2025-01-01T00:00:00Z</LastModified></Version></ListVersionsResult>")
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))

	// Each key of the map lists the buckets that the user names. Its value must be a part of the
	// printed result.
	for buckets, want := range map[string]string{"b b": "[b] <nil>", "": "needs --bucket", "b closed": "403",
		"missing": "has no bucket missing", "b/k": "has no bucket b/k"} {
		m := Migration{From: from, Buckets: strings.Fields(buckets)}
		if got := fmt.Sprint(m.BucketNames(t.Context())); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", buckets, got, want)
		}
	}

	// The version id in the listing must enable versioning at the target, and a single finding must
	// name all unreadable configurations.
	to := &settings{docs: map[string]string{}}
	said := ""
	m := Migration{From: from, To: storeOf(t, to), checked: true, Found: func(f Finding) { said += f.String() + "\n" }}
	ctx := t.Context()
	for _, err := range []error{m.prepare(ctx, "b"), m.configure(ctx, "b"), m.examine(ctx, "b", false)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	isVersioned := strings.Contains(to.docs["versioning"], "Enabled")
	reportsOnce := strings.Count(said, "may not read") == 1
	namesAll := strings.Contains(said, "may not read versioning, object-lock, publicAccessBlock, policy, tagging")
	if !isVersioned || !reportsOnce || !namesAll {
		t.Errorf("the target has %q, and the findings are\n%s", to.docs, said)
	}
}

// TestSizeOfBucketPages lists the buckets of a store that requires max-buckets, and of one that
// refuses it. Both echo the continuation token of the request.
func TestSizeOfBucketPages(t *testing.T) {
	t.Parallel()
	for _, needsSize := range []bool{true, false} {
		got, err := storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			at := r.FormValue("continuation-token")
			more := "<IsTruncated>false</IsTruncated>"
			if r.Form.Has("max-buckets") != needsSize {
				w.WriteHeader(http.StatusBadRequest)
				return
			}
			if at == "" {
				more = "<IsTruncated>true</IsTruncated><NextContinuationToken>2</NextContinuationToken>"
			}
			fmt.Fprintf(w, "<ListAllMyBucketsResult><Buckets><Bucket><Name>b%s</Name></Bucket></Buckets>%s"+
				"<ContinuationToken>%[1]s</ContinuationToken></ListAllMyBucketsResult>", at, more)
		})).buckets(t.Context())
		if err != nil || !slices.Equal(got, []string{"b", "b2"}) {
			t.Errorf("needs the size: %t: %q, %v", needsSize, got, err)
		}
	}
}

// TestDenyOfMinIO checks that a migration from MinIO warns of a Deny in a bucket policy, which
// stops more users in ostor than in MinIO.
func TestDenyOfMinIO(t *testing.T) {
	t.Parallel()
	const deny = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::b/*"}]}`
		// The only grantee in the bucket's ACL shows the kind of store: at MinIO it has no id.
	for grantee, want := range map[string]int{"<Type>CanonicalUser</Type>": 1, "<ID>amazon</ID>": 0} {
		acl := "<P><AccessControlList><Grant><Grantee>" + grantee + "</Grantee></Grant></AccessControlList></P>"
		warnings := 0
		m := Migration{From: storeOf(t, &settings{docs: map[string]string{"acl": acl}}), Found: func(f Finding) {
			warnings += strings.Count(f.Reason, "Deny only to anonymous requests")
		}}
		doc, err := m.translatePolicy(t.Context(), "b", []byte(deny))
		if err != nil || !denies.Match(doc) || warnings != want {
			t.Errorf("%s: got %s, %v and %d warnings, want %d", grantee, doc, err, warnings, want)
		}
	}
}

// TestDryRunOfServer: a dry run names what the real run would change or leave out.
func TestDryRunOfServer(t *testing.T) {
	t.Parallel()
	const (
		acl = "<P><AccessControlList><Grant><Grantee><Type>CanonicalUser</Type></Grantee></Grant>" +
			"</AccessControlList></P>"
		deny = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject",` +
			`"Resource":"arn:aws:s3:::bucket/*"}]}`
		rule = "<LifecycleConfiguration><Rule><Status>Enabled</Status>%s</Rule></LifecycleConfiguration>"
	)
	for _, tc := range []struct{ name, doc, want string }{
		{"policy", deny, "Deny only to anonymous requests"},
		{"policy", "403 AccessDenied", "may not read policy"},
		{"lifecycle", fmt.Sprintf(rule, "<Expiration><Days>0</Days></Expiration>"), "left out: a bad rule"},
		{"lifecycle", fmt.Sprintf(rule, "<Transition><Days>1</Days></Transition>"), "must have the storage classes"},
	} {
		// The source looks like a MinIO with one empty bucket, which has the configuration of the
		// case.
		bucket := &settings{docs: map[string]string{"acl": acl, tc.name: tc.doc}}
		var reads atomic.Int32
		from := storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch q := r.URL.Query(); {
			case r.URL.Path == "/":
				fmt.Fprint(w, "<ListAllMyBucketsResult><Buckets><Bucket><Name>bucket</Name></Bucket></Buckets>"+
					"</ListAllMyBucketsResult>")
			case q.Has("versions"):
				fmt.Fprint(w, "<ListVersionsResult><IsTruncated>false</IsTruncated></ListVersionsResult>")
			case q.Has("list-type"):
				fmt.Fprint(w, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
			case q.Has(tc.name):
				reads.Add(1)
				fallthrough
			default:
				bucket.ServeHTTP(w, r)
			}
		}))
		var found []string
		m := Migration{From: from, Found: func(f Finding) { found = append(found, f.Reason) },
			Check: func(_, name string, _ []byte) error {
				if name == "lifecycle" {
					return errors.New("a bad rule")
				}
				return nil
			}}
		if _, err := m.DryRun(t.Context()); err != nil || len(found) != 1 || !strings.Contains(found[0], tc.want) {
			t.Errorf("got %q and %v, want %q", found, err, tc.want)
		}
		if n := reads.Load(); n != 1 {
			t.Errorf("the %s was read %d times, want once", tc.name, n)
		}
	}
}

// TestDryRunWithTarget checks that a dry run names the buckets that exist at the target already,
// and lists the target's buckets only once.
func TestDryRunWithTarget(t *testing.T) {
	t.Parallel()
	withBuckets := func(listings *atomic.Int32, names ...string) *Store {
		return storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch q := r.URL.Query(); {
			case r.URL.Path == "/":
				listings.Add(1)
				fmt.Fprintf(w, "<ListAllMyBucketsResult><Buckets><Bucket><Name>%s</Name></Bucket></Buckets>"+
					"</ListAllMyBucketsResult>", strings.Join(names, "</Name></Bucket><Bucket><Name>"))
			case q.Has("versions"):
				fmt.Fprint(w, "<ListVersionsResult><IsTruncated>false</IsTruncated></ListVersionsResult>")
			case q.Has("list-type"):
				fmt.Fprint(w, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
			default:
				w.WriteHeader(http.StatusNotFound)
			}
		}))
	}
	var listings atomic.Int32
	var existing []string
	m := Migration{
		From: withBuckets(new(atomic.Int32), "logs", "photos", "videos"),
		To:   withBuckets(&listings, "logs", "music", "videos"),
		Found: func(f Finding) {
			if strings.Contains(f.Reason, "exists at the target") {
				existing = append(existing, f.Bucket)
			}
		},
	}
	if _, err := m.DryRun(t.Context()); err != nil {
		t.Fatal(err)
	}
	if want := []string{"logs", "videos"}; !slices.Equal(existing, want) || listings.Load() != 1 {
		t.Errorf("got %q after %d listings, want %q after 1", existing, listings.Load(), want)
	}
}
