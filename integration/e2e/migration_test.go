//go:build linux

package e2e

import (
	"crypto/md5"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// sourceKind describes another vendor's store as the source of a migration: how it starts, and what
// it supports.
type sourceKind struct {
	start func(*otherStore)

	// many is the number of keys that the test writes to the bucket "many". With more than 1000,
	// its listing has several pages.
	many int

	// oddKeys are object keys that the source store accepts unchanged, but that rclone cannot
	// address.
	oddKeys []string

	// settings names the entries of bucketSettings that the source store supports, separated by
	// spaces.
	settings string

	// versions is true if the store supports versions with tags.
	versions bool

	// noMD5 is true if the ETags of the store are random.
	noMD5 bool

	// sharesByPolicy is true if a second user needs a bucket policy to read the bucket "shared".
	sharesByPolicy bool
}

// awkwardKeys are unusual keys that all stores accept, and that rclone can address.
var awkwardKeys = []string{"a b", "a+b", "a%b", "a%20b", "a%2Fb", "q?x=1&y#z", `<&>"'`, ";:@=,$*", " space ",
	"control\x01", "tab\t.", "line\n.", "return\r.", "delete\x7f", "ü/日本/😀", "u\u0308", "\uff5e", "😀", "...",
	".hidden", "dot.", "dir/x", "dir/sub/x", "dir/sub.x", "dir.x", "dir-x/y", "dir0", strings.Repeat("L", 255),
	strings.Repeat(strings.Repeat("l", 200)+"/", 4) + "long"}

// bucketSettings has a document for each kind of bucket configuration, and a text that the migrated
// document must contain. The test sets the documents in this order.
var bucketSettings = []struct{ name, doc, want string }{
	{"tagging", someTags, "<Key>a</Key>"},
	{"cors", "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://example.com" +
		"</AllowedOrigin></CORSRule></CORSConfiguration>", "example.com"},
	{"website", "<WebsiteConfiguration><IndexDocument><Suffix>start.html</Suffix></IndexDocument>" +
		"</WebsiteConfiguration>", "start.html"},
	{"lifecycle", "<LifecycleConfiguration><Rule><ID>a</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix>" +
		"</Filter><Expiration><Days>7</Days></Expiration></Rule><Rule><ID>b</ID><Status>Enabled</Status><Filter>" +
		"</Filter><Expiration><Days>900</Days></Expiration></Rule></LifecycleConfiguration>", "<Days>900<"},
	{"encryption", "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256" +
		"</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>", "AES256"},
	{"ownershipControls", "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule>" +
		"</OwnershipControls>", "Preferred"},
	{"object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
		"<Mode>GOVERNANCE</Mode><Days>3</Days></DefaultRetention></Rule></ObjectLockConfiguration>", "<Days>3<"},
	{"policy", readableByAll("settings"), "settings/*"},
	{"publicAccessBlock", "<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy>" +
		"</PublicAccessBlockConfiguration>", "<BlockPublicPolicy>true<"},
	{"requestPayment", "<RequestPaymentConfiguration><Payer>Requester</Payer></RequestPaymentConfiguration>",
		">Requester<"},
}

// readableByAll returns a bucket policy that lets everybody list a bucket and read its objects.
func readableByAll(bucket string) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":`+
		`["s3:GetObject","s3:ListBucket"],"Resource":["arn:aws:s3:::%s","arn:aws:s3:::%[1]s/*"]}]}`, bucket)
}

// TestMigrationFrom migrates real stores of other vendors to ostor, and compares objects and
// settings. rclone compares the bytes again, as an independent check.
func TestMigrationFrom(t *testing.T) {
	t.Parallel()
	minio := os.Getenv("OSTOR_MINIO")
	stores := os.Getenv("OSTOR_STORES")
	if minio == "" || stores == "" {
		t.Skip("needs other stores: run `make migration`")
	}
	const many = 1010
	slashes := []string{"dir/", "empty/", "double//slash", "end//", "dir", `back\slash`, strings.Repeat("M", 1024),
		"../up", "a/./b", "a/.."}
	// The field "many" makes a listing longer than one page of 1,000 keys. oddKeys are keys that
	// the store accepts unchanged, but that rclone cannot address. settings names the bucket
	// configurations that the store supports.
	for name, kind := range map[string]sourceKind{
		"MinIO": {start: func(s *otherStore) { s.startMinIO(minio) }, many: many, versions: true,
			oddKeys: []string{"dir/", "empty/", `back\slash`}, settings: "tagging lifecycle object-lock policy"},
		"MinIO-no-compat": {start: func(s *otherStore) { s.startMinIO(minio, "--no-compat") }, versions: true,
			noMD5: true},
		"Garage": {start: func(s *otherStore) { s.startGarage(stores) }, many: many, oddKeys: slashes,
			settings: "cors website lifecycle"},
		"SeaweedFS": {start: func(s *otherStore) { s.startSeaweedFS(stores) }, many: many, versions: true,
			oddKeys:  []string{"empty/"},
			settings: "tagging cors lifecycle encryption ownershipControls object-lock policy"},
		"Ceph": {start: (*otherStore).startCeph, many: many, versions: true, oddKeys: append(slashes, "/first"),
			settings:       "tagging cors lifecycle object-lock policy publicAccessBlock requestPayment",
			sharesByPolicy: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := move{otherStore: newOtherStore(t), sourceKind: kind, objects: map[string]map[string]string{}}
			store := programs(t).NewStore(t)
			store.Dir = filepath.Join(m.dir, "ostor")
			m.to = remoteOf(store.Serve())
			stopAtEnd(t, store.Server)
			kind.start(m.otherStore)
			m.fill()
			m.copy()
			m.compareObjects()
			m.compareSettings()
			m.compareWithRclone()
		})
	}
}

// move is one migration from another vendor's store, which is called the source, to an ostor. The
// field "to" is that ostor.
type move struct {
	*otherStore
	sourceKind
	to *remote
	// objects has the content of each object that the test has written, by bucket and key.
	objects map[string]map[string]string
}

// ask sends a request to the source of the migration, and fails the test unless it succeeds. It
// returns the ETag and the body of the reply.
func (m *move) ask(method, path, query, body string, headers ...string) (etag, text string) {
	m.t.Helper()
	h, text, err := m.askWithRetries(method, path, query, body, headers...)
	if err != nil {
		m.t.Fatal(err)
	}
	return h.Get("Etag"), text
}

// askWithRetries sends a request to the source of the migration, and retries it after server errors
// (5xx). SeaweedFS answers with such errors until it has allocated storage for a new bucket.
func (m *move) askWithRetries(method, path, query, body string, headers ...string) (
	h http.Header, text string, err error) {
	rig.Wait.Every(200 * time.Millisecond).Reached(func() bool {
		h, text, err = m.request(m.t, m.region, method, path, query, body, headers...)
		return !errors.Is(err, errServer)
	})
	return h, text, err
}

// store makes a bucket in the source of the migration, with an object for each key, and records
// them in m.objects. The content of an object is made from its key, except that folder objects are
// empty.
func (m *move) store(bucket string, keys ...string) {
	m.t.Helper()
	m.ask("PUT", bucket, "", "")
	m.objects[bucket] = map[string]string{}
	var puts errgroup.Group
	puts.SetLimit(4)
	for _, key := range keys {
		body := "in " + key
		if strings.HasSuffix(key, "/") {
			body = ""
		}
		m.objects[bucket][key] = body
		puts.Go(func() error {
			_, _, err := m.askWithRetries("PUT", bucket+"/"+key, "", body, "Content-Type: text/x-test")
			return err
		})
	}
	if err := puts.Wait(); err != nil {
		m.t.Fatal(err)
	}
}

// fill makes the buckets, objects, versions and settings in the source of the migration, as far as
// that store supports them.
func (m *move) fill() {
	// Make a bucket that a second user may read, and buckets with unusual keys and with many keys.
	m.store("shared", "key")
	if m.sharesByPolicy {
		m.ask("PUT", "shared", "policy", readableByAll("shared"))
	}
	m.store("awkward", awkwardKeys...)
	m.store("odd", m.oddKeys...)
	var many []string
	for i := range m.many {
		many = append(many, fmt.Sprintf("%d +%%ü/%04d +%%&", i%3, i))
	}
	m.store("many", many...)

	// The bucket "kinds" has a folder object, an object with many headers, an empty object, and
	// multipart objects.
	m.store("kinds", "nothing/")
	etag, _ := m.ask("PUT", "kinds/headers", "", "text", "X-Amz-Meta-Colour: dark red", "Cache-Control: no-store",
		"Content-Type: text/x-test", `Content-Disposition: attachment; filename="a b"`, "Content-Language: de")
	isMD5 := etag == fmt.Sprintf(`"%x"`, md5.Sum([]byte("text")))
	if wantMD5 := !m.noMD5; isMD5 != wantMD5 {
		m.t.Errorf("the source gives the ETag %s", etag)
	}
	m.ask("PUT", "kinds/empty", "", "")
	m.objects["kinds"]["headers"] = "text"
	m.objects["kinds"]["empty"] = ""
	// The numbers after each key are the numbers of its parts.
	m.upload("parts", 1, 2)
	m.upload("parts with gaps", 2, 7)
	m.upload("one part", 3)

	const xmlns = ` xmlns="http://s3.amazonaws.com/doc/2006-03-01/">`

	// The bucket "versions" has a null version, versions with tags, and a delete marker.
	if m.versions {
		m.ask("PUT", "versions", "", "")
		m.ask("PUT", "versions/a key+", "", "before versioning")
		m.ask("PUT", "versions", "versioning",
			"<VersioningConfiguration"+xmlns+"<Status>Enabled</Status></VersioningConfiguration>")
		for i, key := range []string{"a key+", "a key+", "a key+", "dir/gone", "dir/gone", "z"} {
			m.ask("PUT", "versions/"+key, "", fmt.Sprint("version ", i), fmt.Sprint("X-Amz-Tagging: n=", i),
				fmt.Sprint("X-Amz-Meta-Number: ", i), "Content-Type: text/x-test")
		}
		m.ask("DELETE", "versions/dir/gone", "", "")
	}

	// The bucket "settings" gets each kind of bucket configuration that the source supports.
	m.ask("PUT", "settings", "", "",
		fmt.Sprint("X-Amz-Bucket-Object-Lock-Enabled: ", strings.Contains(m.settings, "object-lock")))
	// SeaweedFS sometimes loses a setting if the next one follows at once. So put the missing
	// settings again until all are there.
	kept := harness.Within(time.Minute).Every(200 * time.Millisecond).Reached(func() bool {
		all := true
		for _, s := range bucketSettings {
			if !strings.Contains(m.settings, s.name) {
				continue
			}
			_, text, err := m.askWithRetries("GET", "settings", s.name, "")
			if err != nil || !strings.Contains(text, s.want) {
				// Add the namespace of S3 to the first tag of the document, and send the document.
				m.ask("PUT", "settings", s.name, strings.Replace(s.doc, ">", xmlns, 1))
				all = false
			}
		}
		return all
	})
	if !kept {
		m.t.Fatal("the source does not keep the settings of its bucket")
	}
}

// upload writes an object to the source's bucket "kinds", in a multipart upload whose parts have
// the given numbers.
func (m *move) upload(key string, numbers ...int) {
	m.t.Helper()
	var upload struct{ UploadId string }
	_, text := m.ask("POST", "kinds/"+key, "uploads", "", "X-Amz-Meta-Colour: blue", "Content-Type: text/x-test")
	if err := xml.Unmarshal([]byte(text), &upload); err != nil {
		m.t.Fatal(err)
	}
	query := "uploadId=" + url.QueryEscape(upload.UploadId)
	parts := ""
	for i, n := range numbers {
		body := fmt.Sprint("part ", n)
		// Each part but the last must have at least 5 MiB.
		if i < len(numbers)-1 {
			body = strings.Repeat(body, 1<<20)
		}
		etag, _ := m.ask("PUT", "kinds/"+key, fmt.Sprintf("partNumber=%d&%s", n, query), body)
		parts += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", n, etag)
		m.objects["kinds"][key] += body
	}
	m.ask("POST", "kinds/"+key, query, "<CompleteMultipartUpload>"+parts+"</CompleteMultipartUpload>")
}

// copy runs `ostor migrate` in several ways. The command is not told the region of the source, and
// must find it out.
func (m *move) copy() {
	// migrate runs ostor migrate, and checks that its output contains want. The parameter "from"
	// has the address and the keys of the source.
	migrate := func(from *remote, want string, args ...string) {
		m.t.Helper()
		out := harness.Run(m.t, migration(from, m.to, append([]string{"--to", m.to.endpoint}, args...)...))
		if !strings.Contains(out, want) || strings.Contains(out, "left out") {
			m.t.Errorf("migrate %s does not say %q, or leaves something out:\n%s", args, want, out)
		}
	}

	// A user with few rights must be able to copy a bucket, and must be told what it may not read.
	if m.reader != nil {
		migrate(m.reader, "may not read", "--bucket", "shared")
	}

	// Copy the buckets with unusual keys, and the one with versions, through a proxy that makes the
	// pages of listings very short.
	paged := []string{"--bucket", "awkward", "--bucket", "odd"}
	if m.versions {
		paged = append(paged, "--bucket", "versions")
	}
	migrate(m.withSmallPages(), "both stores have the same", paged...)

	// Copy everything. A second run must find nothing left to copy.
	migrate(&m.remote, "both stores have the same")
	migrate(&m.remote, "both stores have the same\ncopied 0 versions")
}

// withSmallPages returns a proxy for the source of the migration that limits each page of a listing
// to two keys. This makes pages end at unusual keys, and between the versions of a key.
func (m *move) withSmallPages() *remote {
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: m.host(m.t)})
		if q := r.Out.URL.Query(); q.Has("max-keys") && q.Get("max-keys") != "1" {
			q.Set("max-keys", "2")
			r.Out.URL.RawQuery = q.Encode()
		}
		// The host and the query have changed, so the request needs a new signature.
		if err := m.sign(r.Out, m.region); err != nil {
			m.t.Error(err)
		}
		// Discard the proxy's errors, because ostor migrate cancels listings that it does not need.
	}, ErrorLog: log.New(io.Discard, "", 0)})
	m.t.Cleanup(proxy.Close)
	return &remote{endpoint: proxy.URL, access: m.access, secret: m.secret}
}

// compareObjects checks that ostor has exactly the objects and versions that the test has written
// to the source of the migration, with the same headers.
func (m *move) compareObjects() {
	t := m.t
	for bucket, objects := range m.objects {
		var keys []string
		listed, err := harness.Objects(t.Context(), newSDK(m.to).c,
			&awss3.ListObjectsV2Input{Bucket: &bucket, EncodingType: "url"})
		must.Succeed(t, err)
		for _, o := range listed {
			key, _ := url.QueryUnescape(*o.Key)
			keys = append(keys, key)
		}
		if want := slices.Sorted(maps.Keys(objects)); !slices.Equal(keys, want) {
			t.Fatalf("bucket %s has %d keys, want %d:\n%.40q\n%.40q", bucket, len(keys), len(want),
				keys[:min(len(keys), 40)], want[:min(len(want), 40)])
		}
		if bucket == "many" {
			continue // compareWithRclone reads these objects.
		}
		for key, body := range objects {
			// Compare each object's content with what was written, and its headers with those at
			// the source.
			want, _, err := m.request(t, m.region, "HEAD", bucket+"/"+key, "", "")
			if err != nil {
				t.Fatal(err)
			}
			got, text, err := m.to.request(t, "us-east-1", "GET", bucket+"/"+key, "", "")
			if err != nil || text != body {
				t.Fatalf("%s/%q has %.40q: %v", bucket, key, text, err)
			}
			for _, name := range []string{"Etag", "Last-Modified", "Content-Type", "Content-Language", "Cache-Control",
				"Content-Disposition", "X-Amz-Meta-Colour"} {
				if want.Get(name) != "" && got.Get(name) != want.Get(name) {
					t.Errorf("%s/%q: %s is %q, want %q", bucket, key, name, got.Get(name), want.Get(name))
				}
			}
		}
	}

	// Compare the bucket "versions", in which fill has made seven versions and a delete marker.
	if !m.versions {
		return
	}
	want := describeBucket(t, newSDK(&m.remote), "versions")
	got := describeBucket(t, newSDK(m.to), "versions")
	// SeaweedFS marks a null version as the latest even if there are newer versions. Correct that
	// in the expected lines, where the flag IsLatest follows the version id.
	for i := range want {
		want[i] = strings.Replace(want[i], " null true ", " null false ", 1)
	}
	if len(want) != 8 || !slices.Equal(got, want) {
		t.Errorf("versions: got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// compareSettings checks that the migrated bucket "settings" has the configurations that the source
// supports. The bucket "awkward" had none in the source, so it must have none in ostor.
func (m *move) compareSettings() {
	for _, s := range bucketSettings {
		_, text, err := m.to.request(m.t, "us-east-1", "GET", "settings", s.name, "")
		if strings.Contains(text, s.want) != strings.Contains(m.settings, s.name) {
			m.t.Errorf("%s: %s, %v", s.name, text, err)
		}
		_, text, err = m.to.request(m.t, "us-east-1", "GET", "awkward", s.name, "")
		// The setting requestPayment exists even if it was never set, so accept its default, which
		// names BucketOwner as the payer.
		if err == nil && !strings.Contains(text, ">BucketOwner<") {
			m.t.Errorf("a bucket without %s got %s", s.name, text)
		}
	}
}

// compareWithRclone lets rclone download and compare the objects of both stores.
func (m *move) compareWithRclone() {
	const remote = "[%s]\ntype = s3\nprovider = Other\nlist_version = 2\nlist_url_encode = true\nendpoint = %s\n" +
		"region = %s\naccess_key_id = %s\nsecret_access_key = %s\n"
	m.write("rclone.conf", fmt.Sprintf(remote, "from", m.endpoint, m.region, m.access, m.secret)+
		fmt.Sprintf(remote, "to", m.to.endpoint, "us-east-1", m.to.access, m.to.secret))
	out := m.run("/usr/bin/rclone", "--config", "rclone.conf", "check", "--download", "--fast-list", "--combined", "-",
		"--exclude", "/odd/**", "from:", "to:")
	// rclone does not count the folder object in the bucket "kinds", but it counts the one key of
	// the bucket "shared", which this sum leaves out. The two cancel out.
	want := len(awkwardKeys) + m.many + len(m.objects["kinds"])
	if m.versions {
		want += 2 // the keys whose latest version is not a delete marker
	}
	// rclone prints a line that begins with "= " for each object that is equal in both stores.
	if got := strings.Count("\n"+out, "\n= "); got != want {
		m.t.Errorf("rclone finds %d equal objects, want %d", got, want)
	}
}
