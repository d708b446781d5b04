package driveimport

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"

	"ostor"
	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/iam/minioapi/envelope"
	"ostor/internal/miniodrive"
	"ostor/internal/s3client"
	"ostor/internal/testkit/goldentest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
	"ostor/migrate"
)

var root = s3client.Keys{AccessKey: "root-user", SecretKey: "root-secret"}

// site is a drive, and the ostor that a test starts on it.
type site struct {
	testing.TB
	dir     string
	options Options
	config  daemon.Config
	log     bytes.Buffer
	server  *ostor.Server
}

// newSite returns an empty drive, with the root keys and the KMS key for the drives in these tests.
func newSite(t testing.TB) *site {
	s := &site{TB: t, dir: t.TempDir(), config: storetest.Config(t)}
	s.config.New = true
	s.config.RootUser = root.AccessKey
	s.config.RootPassword = root.SecretKey
	s.options = Options{NoKMS: true, Log: slog.New(slog.NewTextHandler(&s.log, nil)), Drive: miniodrive.Options{
		KMSKey:    "key:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
		AccessKey: root.AccessKey, SecretKey: root.SecretKey}}
	return s
}

// withXL fills the drive with the files that a real MinIO has written, in the format xl.
func (s *site) withXL() *site {
	z, err := zip.OpenReader("../../../internal/miniodrive/testdata/2025.zip")
	must.Succeed(s, err)
	defer z.Close()
	must.Succeed(s, os.CopyFS(s.dir, z))
	return s
}

// write creates files on the drive, given by their names and contents. A name that ends in a slash
// creates a directory.
func (s *site) write(files map[string]string) *site {
	for name, content := range files {
		must.Succeed(s, os.MkdirAll(filepath.Dir(s.dir+"/"+name), 0o700))
		if !strings.HasSuffix(name, "/") {
			must.Succeed(s, os.WriteFile(s.dir+"/"+name, []byte(content), 0o600))
		}
	}
	return s
}

// start does what ostor server does.
func (s *site) start() error {
	s.log.Reset()
	i, err := Begin(cli.StoreIn(s.dir), s.options)
	if err != nil {
		return err
	}
	s.server, err = ostor.Start(s.Context(), ostor.Options{Dir: i.Store, Config: &s.config, Fill: i.Fill})
	if server := s.server; err == nil {
		s.Cleanup(func() { must.Succeed(s, server.Close()) })
	}
	return errors.Join(err, i.Close())
}

// stops checks that the start fails, and that each text is in its error or its log.
func (s *site) stops(texts ...string) {
	s.Helper()
	err := s.start()
	for _, text := range texts {
		if err == nil || !strings.Contains(s.log.String()+err.Error(), text) {
			s.Fatalf("got %v and\n%s\nwant %q", err, &s.log, text)
		}
	}
}

// get sends a GET. It returns the size of the body, the named headers and the beginning of the
// body, or else the code of the error.
func (s *site) get(keys s3client.Keys, path string, headers ...string) string {
	u, err := url.Parse(s.server.Endpoint + path)
	must.Succeed(s, err)
	c := &s3client.Client{Endpoint: url.URL{Scheme: "http", Host: u.Host}, Send: http.DefaultClient.Do}
	if keys.AccessKey != "" {
		c.Keys = s3client.Static(keys)
	}
	// The field Bucket gets the whole path, with the object's key, without the first slash.
	reply, err := c.Do(s.Context(), s3client.Request{Method: "GET", Bucket: u.Path[1:], Query: u.RawQuery})
	if err != nil {
		return s3client.Code(err)
	}
	defer reply.Body.Close()
	b, err := io.ReadAll(reply.Body)
	must.Succeed(s, err)
	text := fmt.Sprint(len(b))
	for _, name := range headers {
		text += " " + reply.Header.Get(name)
	}
	return fmt.Sprintf("%s %.2000s", text, b)
}

// wants checks that the result of site.get for a path contains want. That result has the size of
// the body, the values of the named headers and the body, separated by spaces.
func (s *site) wants(keys s3client.Keys, path, want string, headers ...string) {
	s.Helper()
	if got := s.get(keys, path, headers...); !strings.Contains(got, want) {
		s.Errorf("%s: got %.200q, want %q", path, got, want)
	}
}

// damage changes the last byte in the file with the first part of an object. key is BUCKET/KEY.
func (s *site) damage(key string) {
	files, err := filepath.Glob(s.dir + "/" + key + "/*/part.1")
	must.Succeed(s, err)
	b, err := os.ReadFile(files[0])
	must.Succeed(s, err)
	b[len(b)-1]++
	must.Succeed(s, os.WriteFile(files[0], b, 0o600))
}

// TestImport imports a drive of a real MinIO, and checks its objects, their encryption and
// metadata, and the rights of a user and of anonymous clients.
func TestImport(t *testing.T) {
	t.Parallel()
	s := newSite(t).withXL()
	s.config.DefaultBuckets = []string{"history:public"}
	must.Succeed(t, s.start())
	reader := s3client.Keys{AccessKey: "reader", SecretKey: "reader-secret"}
	s.wants(root, "/audit/sse-s3.txt", "17000000 AES256 0123456789", "X-Amz-Server-Side-Encryption")
	s.wants(root, "/audit/sse-kms", "100 AES256 0123456789", "X-Amz-Server-Side-Encryption")
	s.wants(root, "/audit/dir/parts.txt?partNumber=2", "222784 2 ", "X-Amz-Mp-Parts-Count")
	s.wants(root, "/audit/a?tagging", "<Value>b c</Value>")
	s.wants(reader, "/audit/a", "100 12 0123456789", "X-Amz-Meta-Room")
	s.wants(reader, "/history/key", "AccessDenied")
	s.wants(s3client.Keys{}, "/audit/dir/blocks", "2500000 ")
	// The bucket "history" is configured as a public default bucket. It stays private, because the
	// import has created it before the default buckets were made.
	s.wants(s3client.Keys{}, "/history/key", "AccessDenied")
	if IsPending(s.dir) {
		t.Error("the next start would import again")
	}
}

// TestDamagedObject checks that a damaged object stops an import before anything is deleted. With
// Skip, the import leaves out only that object, and reports it.
func TestDamagedObject(t *testing.T) {
	t.Parallel()
	for _, move := range []bool{false, true} {
		s := newSite(t).withXL()
		s.options.Move = move
		s.damage("history/key")
		s.stops("history/key version", "bitrot hash", "1 item of", "--import-skip")
		// All six keys at the top of the buckets audit and history must still be on the drive.
		if all, _ := filepath.Glob(s.dir + "/[ah]*/*/xl.meta"); len(all) != 6 {
			t.Fatalf("move %t: the drive has only %q", move, all)
		}
		// A refused move leaves no store. A refused copy leaves one that does not serve.
		_, err := ostor.Start(t.Context(), ostor.Options{Dir: cli.StoreIn(s.dir), Config: &s.config})
		if move && cli.StoreIn(s.dir) != s.dir {
			t.Fatalf("the refused move has left half a store: %v", err)
		}
		if !move && !errors.Is(err, fault.Precondition) {
			t.Fatalf("half a store: %v", err)
		}

		// With Skip the import succeeds. A move then leaves only the damaged key on the drive.
		s.options.Skip = true
		must.Succeed(t, s.start())
		// The newest version is damaged, and no older version may be served in its place.
		s.wants(root, "/history/key", "NoSuchKey")
		s.wants(root, "/history?versions", "<Size>100</Size>")
		s.wants(root, "/audit/dir/blocks", "2500000 ")
		report, err := os.ReadFile(cli.StoreIn(s.dir) + "/" + reportFile)
		left, _ := filepath.Glob(s.dir + "/[ah]*/*/xl.meta")
		if err != nil || !bytes.Contains(report, []byte("history/key")) || (len(left) == 1) != move {
			t.Errorf("move %t: the report is %q (%v), and the drive has %q", move, report, err, left)
		}
	}
}

// TestRefusalLeavesNothing checks that an import which is refused before it copies an object leaves
// no store behind, and then succeeds with Skip.
func TestRefusalLeavesNothing(t *testing.T) {
	t.Parallel()
	// The map's values change the drive or the options so that the import is refused. Each key is a
	// part of the expected error.
	for want, change := range map[string]func(*site){
		"all users":           func(s *site) { s.options.Drive.KMSKey = "" },
		"does not begin with": func(s *site) { s.write(map[string]string{"audit/a/xl.meta": ""}) },
		"its settings": func(s *site) {
			s.write(map[string]string{".minio.sys/buckets/audit/.metadata.bin/xl.meta": "x"})
		},
		"rename the directory": func(s *site) { s.write(map[string]string{"Old Files/": ""}) },
		"no such file": func(s *site) {
			parts, _ := filepath.Glob(s.dir + "/audit/dir/blocks/*/part.1")
			must.Succeed(t, os.Remove(parts[0]))
		},
	} {
		s := newSite(t).withXL()
		change(s)
		s.stops(want)
		// StoreIn returns the drive's own directory only if the drive has no store inside.
		if cli.StoreIn(s.dir) != s.dir {
			t.Errorf("%s: a store is left", want)
		}
		s.options.Skip = true
		must.Succeed(t, s.start())
		// The object a.b has arrived with its 100 bytes.
		s.wants(root, "/audit/a.b", "100 ")
	}
}

// TestDamagedStoreStays checks that no import replaces a store that has served and has lost its
// volume.
func TestDamagedStoreStays(t *testing.T) {
	t.Parallel()
	s := newSite(t).withXL().write(map[string]string{cli.DriveStore + "/services/data": ""})
	if IsPending(s.dir) {
		t.Error("an import would replace the store")
	}
}

// TestMinIOInBetween checks that a user and an object do not come back if MinIO deletes them while
// an import is unfinished.
func TestMinIOInBetween(t *testing.T) {
	t.Parallel()
	s := newSite(t).withXL()
	s.damage("history/key")
	s.stops("bitrot")

	// Act as MinIO: delete objects and a service account, and touch the directory whose time shows
	// MinIO's last write.
	minuteAgo := time.Now().Add(-time.Minute)
	must.Succeed(t, errors.Join(os.RemoveAll(s.dir+"/history/key"), os.RemoveAll(s.dir+"/audit/a"),
		os.RemoveAll(s.dir+"/.minio.sys/config/iam/service-accounts/reader"),
		// The directory's modification time becomes the present.
		os.Chtimes(s.dir+"/.minio.sys/tmp", minuteAgo, minuteAgo.Add(time.Minute))))
	must.Succeed(t, s.start())
	s.wants(root, "/audit/a", "NoSuchKey")
	s.wants(s3client.Keys{AccessKey: "reader", SecretKey: "reader-secret"}, "/audit/a.b", "InvalidAccessKeyId")
}

// TestClosedMeanwhile checks that during an import, only the liveness probes succeed. Readiness
// probes and S3 requests get 503.
func TestClosedMeanwhile(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	// Find a free port, because the probes need the address before Start returns.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, errors.Join(err, l.Close()))
	var got []int
	probe := func() {
		for _, path := range []string{"/minio/health/live", "/-/healthy", "/minio/health/ready", "/-/ready", "/box"} {
			reply, err := http.Get("http://" + l.Addr().String() + path)
			must.Succeed(t, err)
			got = append(got, reply.StatusCode)
			reply.Body.Close()
		}
	}
	server, err := ostor.Start(t.Context(), ostor.Options{Dir: s.dir, Config: &s.config, Listen: l.Addr().String(),
		Fill: func(context.Context, *ostor.Server, http.Handler) error {
			probe()
			return nil
		}})
	must.Succeed(t, err)
	defer server.Close()
	probe()
	// The first five answers are from during the import, and the others from after it.
	if fmt.Sprint(got) != "[200 200 503 503 503 200 200 200 200 404]" {
		t.Error(got)
	}
}

// withFS writes a drive in the format fs, which MinIO used until 2022. It has several kinds of
// objects, a bucket policy, and the user bob with a policy.
func (s *site) withFS() *site {
	var packed bytes.Buffer
	w := s2.NewWriter(&packed)
	_, err := w.Write(bytes.Repeat([]byte("text"), 1000))
	must.Succeed(s, errors.Join(err, w.Close()))
	// sealed encrypts a file with the root keys, as MinIO does for its users and policies.
	sealed := func(text string) string {
		b, err := envelope.Seal(root.AccessKey+":"+root.SecretKey, []byte(text))
		must.Succeed(s, err)
		return string(b)
	}
	// meta returns an object's fs.json. fields is the JSON of its metadata. parts is empty, or has
	// a comma and the field that lists the object's parts.
	meta := func(fields, parts string) string {
		return `{"version":"1.0.2","checksum":{"algorithm":"","blocksize":0,"hashes":null},"meta":{` + fields + `}` +
			parts + `}`
	}
	// MinIO keeps the metadata of the bucket "local" below this directory.
	const of = ".minio.sys/buckets/local/"
	return s.write(map[string]string{
		".minio.sys/format.json": `{"version":"1","format":"fs","id":"8a1d","fs":{"version":"2"}}`,
		"local/a/file":           "first", "local/by-hand.png": "image", "local/folder/": "", "empty/": "",
		of + "a/file/fs.json": meta(fmt.Sprintf(`"content-type":"text/x","etag":"%x","X-Amz-Meta-Room":"12",`+
			`"X-Amz-Tagging":"a=b"`, md5.Sum([]byte("first"))), ""),
		"local/random": "second", of + "random/fs.json": meta(`"etag":"0f1e2d3c4b5a69788796a5b4c3d2e1f0-1"`, ""),
		"local/parts": strings.Repeat("p", 5<<20+3),
		of + "parts/fs.json": meta(`"etag":"0f1e2d3c4b5a69788796a5b4c3d2e1f0-2"`,
			`,"parts":[{"number":1,"size":5242880,"actualSize":5242880},{"number":2,"size":3,"actualSize":3}]`),
		"local/packed": packed.String(),
		of + "packed/fs.json": meta(`"etag":"0f1e2d3c4b5a69788796a5b4c3d2e1f0-1",`+
			`"X-Minio-Internal-actual-size":"4000",`+
			`"X-Minio-Internal-compression":"klauspost/compress/s2"`, ""),
		of + "policy.json": `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},` +
			`"Action":["s3:GetObject","s3:ListAllMyBuckets"],"Resource":["arn:aws:s3:::*/a/*"]}]}`,
		".minio.sys/config/iam/users/bob/identity.json": sealed(`{"version":1,"credentials":{"accessKey":"bob",` +
			`"secretKey":"bob-secret","expiration":"0001-01-01T00:00:00Z","status":"on"}}`),
		".minio.sys/config/iam/policydb/users/bob.json": sealed(`{"version":1,"policy":"own"}`),
		".minio.sys/config/iam/policies/own/policy.json": sealed(`{"Version":"2012-10-17","Statement":[{"Effect":` +
			`"Allow","Action":["s3:GetObject"],"Resource":["arn:aws:s3:::local/random"]}]}`),
	})
}

// hasFS checks that the server has the objects that withFS has written.
func (s *site) hasFS() {
	s.Helper()
	// Each wanted text is searched in a line that has the body's size, the values of the named
	// headers, and the body. The requests with empty keys are anonymous.
	s.wants(s3client.Keys{}, "/local/a/file", "5 text/x 12 first", "Content-Type", "X-Amz-Meta-Room")
	s.wants(root, "/local/a/file?tagging", "<Value>b</Value>")
	s.wants(s3client.Keys{}, "/local/random", "AccessDenied")
	s.wants(root, "/local/random", `"0f1e2d3c4b5a69788796a5b4c3d2e1f0-1" second`, "ETag")
	s.wants(root, "/local/by-hand.png", fmt.Sprintf(`image/png "%x"`, md5.Sum([]byte("image"))), "Content-Type", "ETag")
	s.wants(root, "/local/parts?partNumber=2", `3 "0f1e2d3c4b5a69788796a5b4c3d2e1f0-2" ppp`, "ETag")
	s.wants(root, "/local/packed", "4000 texttext")
	s.wants(root, "/local/folder/", "0 ")
	s.wants(root, "/empty", "ListBucketResult")
}

// TestOlderFormat imports a drive in the format fs, both by copying and by moving.
func TestOlderFormat(t *testing.T) {
	t.Parallel()
	for _, move := range []bool{false, true} {
		s := newSite(t).withFS()
		s.options.Move = move
		// The import is refused while format.json is locked, as it is by a running MinIO.
		format, err := os.Open(s.dir + "/.minio.sys/format.json")
		must.Succeed(t, errors.Join(err, syscall.Flock(int(format.Fd()), syscall.LOCK_SH)))
		s.stops("has locked the drive")
		must.Succeed(t, syscall.Flock(int(format.Fd()), syscall.LOCK_UN))
		must.Succeed(t, format.Close())

		// It is also refused with root keys that cannot decrypt the users.
		s.options.Drive.SecretKey = "another"
		s.stops("other root keys")
		s.options.Drive.SecretKey = root.SecretKey

		// With the right keys, the objects and the user arrive. Only a move empties the bucket.
		must.Succeed(t, s.start())
		s.hasFS()
		bob := s3client.Keys{AccessKey: "bob", SecretKey: "bob-secret"}
		s.wants(bob, "/local/random", "second")
		s.wants(bob, "/local/parts", "AccessDenied")
		if left, err := os.ReadDir(s.dir + "/local"); err != nil || (len(left) == 0) != move {
			t.Errorf("move %t: the drive has %v, %v", move, left, err)
		}
	}
}

// TestEditedFile checks a file whose content does not match its ETag. With an old modification time
// it counts as damaged. With a new one it counts as edited by hand, and gets a new ETag.
func TestEditedFile(t *testing.T) {
	t.Parallel()
	s := newSite(t).withFS().write(map[string]string{"local/a/file": "other"})
	old := time.Now().Add(-time.Hour)
	must.Succeed(t, os.Chtimes(s.dir+"/local/a/file", old, old))
	must.Succeed(t, os.Chtimes(s.dir+"/.minio.sys/buckets/local/a/file/fs.json", old, old))
	s.stops("does not have the MD5 of its ETag", "touch it")
	must.Succeed(t, os.Chtimes(s.dir+"/local/a/file", time.Now(), time.Now()))
	must.Succeed(t, s.start())
	s.wants(root, "/local/a/file", fmt.Sprintf(`"%x" other`, md5.Sum([]byte("other"))), "ETag")
}

// TestToAnotherServer checks the copy of drives over HTTP, as ostor migrate makes it. A second run
// must copy nothing.
func TestToAnotherServer(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	var err error
	s.server, err = ostor.Start(t.Context(), ostor.Options{Dir: s.dir, Config: &s.config})
	must.Succeed(t, err)
	defer s.server.Close()
	const anyRegion = ""
	to, err := migrate.NewStore(s.server.Endpoint, anyRegion, func(context.Context) (migrate.Keys, error) {
		return migrate.Keys(root), nil
	})
	must.Succeed(t, err)

	// Copy three sources twice each: a drive with one damaged object, a plain folder, and a drive
	// in the format fs. failed is the number of versions that cannot be copied.
	damaged := newSite(t).withXL()
	folder := newSite(t).write(map[string]string{"top.txt": "top", "a/b": "below"})
	damaged.damage("audit/dir/blocks")
	folder.options.Drive.Into = "files"
	for from, failed := range map[*site]int64{damaged: 1, folder: 0, newSite(t).withFS(): 0} {
		d, err := miniodrive.Open(from.dir, from.options.Drive)
		must.Succeed(t, err)
		plan, err := (&migrate.Migration{From: migrate.DriveStore(d, migrate.Keys{})}).DryRun(t.Context())
		must.Succeed(t, err)
		// The first run copies all intact versions, and the second none.
		for _, copied := range []int64{plan.Versions - failed, 0} {
			m := &migrate.Migration{From: migrate.DriveStore(d, migrate.Keys{}), To: to, ReadBack: true}
			r, err := m.Run(t.Context())
			if err != nil || plan.Failed != failed || r.Failed != failed || r.Different != failed ||
				r.Copied != copied {
				t.Errorf("%s: %+v after the plan %+v: %v", d.Format, r, plan, err)
			}
		}
	}
	s.hasFS()
	s.wants(root, "/files/a/b", "below")
	s.wants(root, "/audit/dir/blocks", "NoSuchKey")
	s.wants(root, "/audit/sse-s3.txt?partNumber=2", "222784 ")
}

// TestGoldenNotes checks that the format of notes.json matches its golden file.
func TestGoldenNotes(t *testing.T) {
	t.Parallel()
	goldentest.CheckJSON[notes](t, "notes")
}

func TestEstimate(t *testing.T) {
	t.Parallel()
	gib := func(n int64) migrate.Amount { return migrate.Amount{Bytes: n << 30} }
	// Of 10 GiB, earlier runs did 4, and this run did 2 in a minute. The other 4 take two minutes,
	// plus one second from rounding up.
	if percent, left := estimate(gib(10), gib(4), gib(2), time.Minute); percent != 60 || left != 121*time.Second {
		t.Errorf("%d%%, %s", percent, left)
	}
}
