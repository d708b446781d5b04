//go:build linux

package e2e

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/conform"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// driveVariables make MinIO encrypt and compress objects, so that an import meets these formats.
var driveVariables = []string{"MINIO_KMS_SECRET_KEY=finance:" + base64.StdEncoding.EncodeToString(make([]byte, 32)),
	"MINIO_COMPRESSION_ENABLE=on", "MINIO_COMPRESSION_ALLOW_ENCRYPTION=on", "MINIO_COMPRESSION_EXTENSIONS=.txt",
	"MINIO_COMPRESSION_MIME_TYPES=text/plain"}

// TestMinIODrive stores data in each installed release of MinIO, and then starts ostor on MinIO's
// drive. Clients must get the same answers from both servers. MinIO's files must stay unchanged, so
// that MinIO still gives the same answers afterwards.
func TestMinIODrive(t *testing.T) {
	t.Parallel()
	for _, program := range append(strings.Fields(os.Getenv("OSTOR_OLDER_MINIO")), minioProgram(t, "minio")) {
		// The subtest is named after the directory that contains the program's directory.
		t.Run(filepath.Base(filepath.Dir(filepath.Dir(program))), func(t *testing.T) {
			t.Parallel()
			// w runs either MinIO or ostor on the same drive and address.
			w := newTwin(t)
			startMinIO := func() {
				cmd := w.command("minio", driveVariables...)
				cmd.Path = program
				cmd.Args[0] = program
				w.server = harness.Start(t, cmd, syscall.SIGTERM)
				awaitHealth(t, "http://"+w.Address+"/minio/health/cluster")
				rig.Wait.For(t, "the users", func() error { return w.mc("admin user list s").Run() })
			}

			// Fill the drive. ostor must refuse to import it while MinIO runs, and without MinIO's
			// encryption key.
			startMinIO()
			keys := w.fillDrive()
			want := w.answers(keys)
			w.refuses("stop it first", "--address", harness.FreeAddress(t))
			w.stop()
			files := w.filesOfMinIO()
			w.refuses("set MINIO_KMS_SECRET_KEY")

			// Import the drive. The import may report only one difference from MinIO: the
			// unfinished uploads, which the call of w.answers has left.
			must.Succeed(t, os.WriteFile(w.Dir+"/kms", []byte(conform.KMSKeys), 0o600))
			with := append([]string{"OSTOR_KMS=" + w.Dir + "/kms", "MINIO_DEFAULT_BUCKETS=services:public"},
				driveVariables...)
			w.start("ostor", with...)
			if log := w.server.Log(); strings.Count(log, "different from MinIO") != 1 ||
				!strings.Contains(log, "unfinished uploads") {
				t.Errorf("the import has other findings:\n%s", log)
			}
			got := w.answers(keys)
			// Releases of MinIO until early 2024 store the checksum of a multipart upload, but do
			// not show it. ostor shows it, so ignore it for these releases.
			if !slices.ContainsFunc(want, partsChecksum.MatchString) && program != minioProgram(t, "minio") {
				for i := range got {
					got[i] = partsChecksum.ReplaceAllString(got[i], `""`)
				}
			}
			sameAnswers(t, got, want)
			w.wants("quota info s/audit", "1.0 GiB")

			// Changes in ostor must not touch MinIO's files.
			w.do("rb --force s/empty", "cp src/a.txt s/audit/later")
			w.stop()
			if after := w.filesOfMinIO(); after != files {
				t.Errorf("MinIO's files were\n%s\nand are\n%s", files, after)
			}

			// A second start must not import again. After MinIO has run once more, ostor must warn.
			const warning = "MinIO has written to this drive since the import"
			w.start("ostor", with...)
			if status, _ := w.anonymous("GET", "/empty"); status != 404 || strings.Contains(w.server.Log(), warning) {
				t.Errorf("the second start has the deleted bucket (%d), or warns:\n%s", status, w.server.Log())
			}
			w.stop()
			startMinIO()
			sameAnswers(t, w.answers(keys), want)
			w.stop()
			w.start("ostor", with...).wants("cat s/audit/later", "first")
			if !strings.Contains(w.server.Log(), warning) {
				t.Errorf("no warning:\n%s", w.server.Log())
			}
		})
	}
}

// partsChecksum matches the quoted checksum of an object that has two parts.
var partsChecksum = regexp.MustCompile(`"\S+==-2"`)

// stop stops the server with SIGTERM, and checks that it exits cleanly.
func (w *twin) stop() {
	w.t.Helper()
	must.Succeed(w.t, w.server.Stop(syscall.SIGTERM, rig.Timeout))
}

// refuses starts ostor with additional flags. It checks that ostor fails with a message that
// contains text, and that it creates no store.
func (w *twin) refuses(text string, flags ...string) {
	w.t.Helper()
	cmd := w.command("ostor")
	cmd.Args = append(cmd.Args, flags...)
	out, err := cmd.CombinedOutput()
	_, statErr := os.Stat(w.Dir + "/data/.ostor.sys")
	hasStore := statErr == nil
	if err == nil || hasStore || !bytes.Contains(out, []byte(text)) {
		w.t.Fatalf("got %v, a store (%v) and\n%s\nwant %q", err, statErr, out, text)
	}
}

// filesOfMinIO lists the files on the drive with their sizes and change times, without the files of
// ostor.
func (w *twin) filesOfMinIO() string {
	return harness.Run(w.t, exec.Command("find", w.Dir+"/data", "-mindepth", "1", "-name", ".ostor.sys", "-prune", "-o",
		"-printf", "%p %s %C@\n"))
}

// sameAnswers compares two lists of lines, and reports each line that differs.
func sameAnswers(t *testing.T, got, want []string) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) {
			t.Fatalf("got %d answers, want %d", len(got), len(want))
		}
		if got[i] != want[i] {
			t.Errorf("got  %s\nwant %s", got[i], want[i])
		}
	}
}

// fillDrive stores data in a running MinIO with every feature that ostor can import. It returns the
// access keys of the new users and service accounts.
func (w *twin) fillDrive() (keys []string) {
	t := w.t
	c := harness.SDK("http://"+w.Address, w.Keys)
	s := sdk{c: c}
	fillMinIO(t, s)

	// Write local files, and upload them with compression, encryption, locks and versions.
	random := make([]byte, 3<<20+5)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	text := bytes.Repeat([]byte("a line of text\n"), 400_000)
	for name, content := range map[string][]byte{"random": random, "long.txt": text, "short.txt": text[:9000],
		"none": nil, "policy": policyOf(minioPolicies["usual"]...), "deny": policyOf(minioPolicies["no-deletes"]...)} {
		must.Succeed(t, os.WriteFile(w.Dir+"/"+name, content, 0o600))
	}
	w.do("mb s/audit s/services s/local s/volumes s/empty s/secret s/audit/folder/ s/other",
		"cp random long.txt short.txt none s/audit/", "cp random s/services/xl.meta", "cp none s/local/host-id",
		"cp --attr Content-Encoding=gzip;Content-Language=de;Content-Disposition=inline;Empty= random s/volumes/a",
		"cp --tags a=b+c&d=e:/@ random s/volumes/a.txt", "cp s/audit/long.txt s/other/key",
		"encrypt set sse-s3 s/secret", "cp random long.txt short.txt none s/secret/", "cp random s/secret/a&<ü>",
		"cp --enc-kms s/secret=finance random long.txt none s/secret/kms/",
		"quota set s/audit --size 1GiB", "retention set --default compliance 1d s/locked", "cp random s/locked/default",
		"version enable s/local", "cp random s/local/k", "version suspend s/local", "cp short.txt s/local/k",
		"cp random s/local/gone", "rm s/local/gone")

	// Make multipart uploads whose part numbers have gaps.
	for _, up := range []struct {
		bucket, key string
		sum         types.ChecksumAlgorithm
	}{{"audit", "gaps.txt", ""}, {"secret", "gaps.txt", ""}, {"secret", "gaps", types.ChecksumAlgorithmCrc32c}} {
		begun, err := c.CreateMultipartUpload(t.Context(), &awss3.CreateMultipartUploadInput{Bucket: &up.bucket,
			Key: &up.key, ChecksumAlgorithm: up.sum})
		must.Succeed(t, err)
		var parts []types.CompletedPart
		for i, body := range [][]byte{text, random} {
			// The parts have the numbers 2 and 5.
			number := int32(2 + 3*i)
			done, err := c.UploadPart(t.Context(), &awss3.UploadPartInput{Bucket: &up.bucket, Key: &up.key,
				UploadId: begun.UploadId, PartNumber: &number, Body: bytes.NewReader(body), ChecksumAlgorithm: up.sum})
			must.Succeed(t, err)
			parts = append(parts, types.CompletedPart{ETag: done.ETag, PartNumber: &number,
				ChecksumCRC32C: done.ChecksumCRC32C})
		}
		_, err = c.CompleteMultipartUpload(t.Context(), &awss3.CompleteMultipartUploadInput{Bucket: &up.bucket,
			Key: &up.key, UploadId: begun.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
		must.Succeed(t, err)
	}

	// Make users, a group and service accounts with different policies.
	w.do("admin policy create s usual policy", "admin policy create s no-deletes deny")
	for _, name := range []string{"usual", "reader", "member", "disabled"} {
		w.do("admin user add s " + name + " " + secretOf(name))
		keys = append(keys, name)
	}
	w.do("admin policy attach s usual --user usual", "admin policy attach s readonly --user reader",
		"admin policy attach s readwrite --user member", "admin policy attach s readwrite --user disabled",
		"admin user disable s disabled", "admin group add s careful member",
		"admin policy attach s no-deletes --group careful")
	// Each value names the parent user of a service account, and may add a flag for the service
	// account's own policy.
	for key, more := range map[string]string{"of-usual": "usual", "narrowed": "member --policy policy",
		"of-root": w.Keys.AccessKey, "root-to-usual": w.Keys.AccessKey + " --policy policy", "switched-off": "usual"} {
		w.do("admin user svcacct add s " + more + " --access-key " + key + " --secret-key " + secretOf(key))
		keys = append(keys, key)
	}
	w.do("admin user svcacct disable s switched-off")
	return keys
}

// answers returns what a client can learn about the buckets, and what each of the access keys may
// do, as lines that can be compared between servers. Its trial requests leave unfinished uploads
// behind.
func (w *twin) answers(keys []string) (all []string) {
	t := w.t
	ctx := t.Context()
	c := harness.SDK("http://"+w.Address, w.Keys)
	buckets, err := c.ListBuckets(ctx, &awss3.ListBucketsInput{})
	must.Succeed(t, err)
	at := &remote{endpoint: "http://" + w.Address}
	// texts matches the text between two XML tags. The tags themselves may differ between servers.
	texts := regexp.MustCompile(`>[^<\s][^<]*<`)
	for _, b := range buckets.Buckets {
		all = append(all, fmt.Sprint(*b.Name, " ", b.CreationDate.UnixMilli()))
		for _, name := range []string{"versioning", "object-lock", "tagging", "encryption"} {
			if reply := sendShort(t, at, w.Keys, "GET /"+*b.Name+"?"+name); reply.Status == 200 {
				// Ignore the default values that ostor shows and MinIO leaves out.
				body := strings.NewReplacer(">false<", "><", ">NONE<", "><").Replace(reply.Body)
				all = append(all, fmt.Sprint(name, texts.FindAllString(body, -1)))
			}
		}
		list, err := c.ListObjectVersions(ctx, &awss3.ListObjectVersionsInput{Bucket: b.Name})
		must.Succeed(t, err)
		for _, v := range list.Versions {
			all = append(all, describeVersion(t, c, b.Name, &v))
		}
		// Describe some of the buckets in more detail, with their delete markers, lifecycle rules
		// and policies.
		if slices.Contains([]string{"plain", "box", "locked", "local"}, *b.Name) {
			all = append(all, describeBucket(t, sdk{c: c}, *b.Name)...)
		}
	}

	// Try anonymous reads, and then some requests with each access key.
	for _, path := range []string{"/plain/dir0/000", "/plain/dir1/001", "/services"} {
		status, _ := w.anonymous("GET", path)
		all = append(all, fmt.Sprint("anonymous ", path, " ", status))
	}
	for _, key := range keys {
		for _, r := range []string{"GET /box?list-type=2", "GET /box/parts", "GET /other/key", "GET /other?policy",
			"DELETE /box/new?versionId=" + noVersion, "DELETE /other/new", "POST /box/new?uploads"} {
			all = append(all, fmt.Sprint(key, " ", r, " ", mayDo(t, at, key, r)))
		}
	}
	return all
}

// describeVersion downloads a version, and returns a line with its hash, metadata and tags.
func describeVersion(t *testing.T, c *awss3.Client, bucket *string, v *types.ObjectVersion) string {
	o, err := c.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: bucket, Key: v.Key, VersionId: v.VersionId,
		ChecksumMode: types.ChecksumModeEnabled})
	must.Succeed(t, err)
	defer o.Body.Close()
	sum := md5.New()
	_, err = io.Copy(sum, o.Body)
	must.Succeed(t, err)
	tags, err := c.GetObjectTagging(t.Context(), &awss3.GetObjectTaggingInput{Bucket: bucket, Key: v.Key,
		VersionId: v.VersionId})
	must.Succeed(t, err)
	var pairs []string
	for _, tag := range tags.TagSet {
		pairs = append(pairs, *tag.Key+"="+*tag.Value)
	}
	slices.Sort(pairs)
	return fmt.Sprintf("%s/%s %s %t %d %d %s %x %v %q %s %s %s %d", *bucket, *v.Key, *v.VersionId, *v.IsLatest,
		v.LastModified.UnixMilli(), *v.Size, *o.ETag, sum.Sum(nil), o.Metadata,
		aws.ToStringSlice([]*string{o.ContentType, o.ContentEncoding, o.ContentLanguage, o.ContentDisposition,
			o.CacheControl, o.ChecksumCRC32C}), pairs, o.ServerSideEncryption, o.ObjectLockMode,
		aws.ToTime(o.ObjectLockRetainUntilDate).Unix())
}

// TestMinIODriveKilled kills the import of a MinIO drive at random moments, with and without
// OSTOR_IMPORT_MOVE. No request may see a partly imported store, and in the end the store must have
// all objects.
func TestMinIODriveKilled(t *testing.T) {
	t.Parallel()
	for _, move := range []string{"false", "true"} {
		t.Run("move="+move, func(t *testing.T) {
			t.Parallel()
			w := newTwin(t).start("minio")
			w.do("mb s/many")
			for name, size := range map[string]int{"small": 3000, "file": 200 << 10, "parts": 17 << 20} {
				// The object "small" is embedded in MinIO's metadata, "file" has a data file, and
				// mc uploads "parts" in parts.
				must.Succeed(t, os.WriteFile(w.Dir+"/"+name, bytes.Repeat([]byte(name), size)[:size], 0o600))
				w.do("cp " + name + " s/many/" + name)
			}
			w.stop()
			// want has the number of objects of each kind.
			want := map[string]int{"small": 6000, "file": 300, "parts": 10}
			// Multiply the objects by copying their directories. That works because MinIO does not
			// store the key in the files of an object.
			for name, copies := range want {
				for i := 1; i < copies; i++ {
					must.Succeed(t, os.CopyFS(fmt.Sprintf("%s/data/many/%d/%s-%d", w.Dir, i%7, name, i),
						os.DirFS(w.Dir+"/data/many/"+name)))
				}
			}

			// Kill the import after ever longer times. ostor answers 503 until the import is
			// complete.
			kills := 0
			for wait := 100 * time.Millisecond; ; wait += rand.N(150 * time.Millisecond) {
				w.server = harness.Start(t, w.command("ostor", "OSTOR_IMPORT_MOVE="+move), syscall.SIGKILL)
				awaitHealth(t, "http://"+w.Address+"/minio/health/live")
				time.Sleep(wait)
				status, _ := w.anonymous("GET", "/many/small")
				if status != 503 {
					break
				}
				w.server.Kill()
				kills++
			}

			// The import is complete. Count down the numbers in want for each listed object, so
			// that they end up counting the missing objects.
			c := harness.SDK("http://"+w.Address, w.Keys)
			objects, err := harness.Objects(t.Context(), c, &awss3.ListObjectsV2Input{Bucket: aws.String("many")})
			must.Succeed(t, err)
			for _, o := range objects {
				name, _, _ := strings.Cut(filepath.Base(*o.Key), "-")
				want[name]--
			}
			uploads, err := c.ListMultipartUploads(t.Context(),
				&awss3.ListMultipartUploadsInput{Bucket: aws.String("many")})
			must.Succeed(t, err)
			// With OSTOR_IMPORT_MOVE, the import removes the files of the objects that it has
			// copied. Without that setting, several thousand files remain.
			filesLeft := strings.Count(w.filesOfMinIO(), "/data/many/") > 1000
			t.Logf("%d kills", kills)
			if kills == 0 {
				t.Error("the import has ended before the first kill")
			}
			for name, missing := range want {
				if missing != 0 {
					t.Errorf("%d objects of the kind %s are missing", missing, name)
				}
			}
			if len(uploads.Uploads) > 0 {
				t.Errorf("%d unfinished uploads are left", len(uploads.Uploads))
			}
			if wantLeft := move == "false"; filesLeft != wantLeft {
				t.Errorf("MinIO's files are left: %t, want %t", filesLeft, wantLeft)
			}
			w.do("cp s/many/3/parts-3 got")
			harness.Run(t, exec.Command("cmp", w.Dir+"/got", w.Dir+"/parts"))
		})
	}
}

// TestMinIOObjectsElsewhere checks that ostor refuses to import a drive whose bytes are partly
// elsewhere: in a remote tier, or on the other drives of an erasure set. Only the objects in a tier
// can be skipped.
func TestMinIOObjectsElsewhere(t *testing.T) {
	t.Parallel()

	// Let MinIO move two objects to a remote tier, which is a second MinIO.
	tier := newTwin(t).start("minio")
	w := newTwin(t).start("minio", "MINIO_SCANNER_SPEED=fastest")
	tier.do("mb s/cold")
	w.do("mb s/box", "cp src/a.txt s/box/here", "ilm tier add minio s COLD --bucket cold --endpoint http://"+
		tier.Address+" --access-key "+tier.Keys.AccessKey+" --secret-key "+tier.Keys.SecretKey,
		"ilm rule add s/box --prefix old --transition-days 0 --transition-tier COLD",
		"cp src/a.txt s/box/old", "cp src/a.txt s/box/old-and-deleted")
	rig.Wait.Until(t, "the transitions", func() bool {
		return strings.Count(harness.Run(t, w.mc("ls s/box")), "COLD") == 2
	})
	// Stop the tier before the deletion, so that the deleted version stays in MinIO's metadata file
	// xl.meta.
	tier.stop()
	w.do("rm s/box/old-and-deleted")
	w.stop()

	// ostor must refuse the drive, because one of the two objects in the tier still exists. With
	// OSTOR_IMPORT_SKIP it must skip that object instead.
	w.refuses(`box/old: not copied: its bytes are in the tier \"COLD\"`)
	w.refuses("1 item of")
	w.start("ostor", "OSTOR_IMPORT_SKIP=true")
	got := harness.Run(t, w.mc("ls --versions s/box"))
	if strings.Count(got, "\n") != 1 || !strings.Contains(got, "here") {
		t.Errorf("the bucket has\n%s", got)
	}

	// Start MinIO with the four drives data1 to data4, and offer ostor one of them. --import-skip
	// must not help here.
	set := newTwin(t)
	cmd := set.command("minio")
	// MinIO expands the pattern in its last argument, the directory.
	cmd.Args[len(cmd.Args)-1] += "{1...4}"
	set.server = harness.Start(t, cmd, syscall.SIGTERM)
	awaitHealth(t, "http://"+set.Address+"/minio/health/cluster")
	set.stop()
	must.Succeed(t, os.Rename(set.Dir+"/data2", set.Dir+"/data"))
	set.refuses("one of the 4 drives of an erasure set", "--import-skip")
}

// TestMinIOEvents sets a notification rule with mc, and checks that a webhook gets an event of the
// same form from MinIO and from ostor.
func TestMinIOEvents(t *testing.T) {
	t.Parallel()
	bodies := make(chan string, 100)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if b, _ := io.ReadAll(r.Body); len(b) > 0 {
			bodies <- string(b)
		}
	}))
	defer hook.Close()
	for _, name := range []string{"minio", "ostor"} {
		w := newTwin(t).start(name, "MINIO_NOTIFY_WEBHOOK_ENABLE_BILLING=on",
			"MINIO_NOTIFY_WEBHOOK_ENDPOINT_BILLING="+hook.URL)
		// MinIO takes the webhook from the environment. ostor needs a command to add it as a
		// target.
		if name == "ostor" {
			cmd := w.command(name)
			cmd.Args = []string{cmd.Path, "admin", "add-target", w.Dir + "/data", "-n", "BILLING", "--url", hook.URL}
			harness.Run(t, cmd)
		}
		w.do("mb s/box", "event add s/box arn:minio:sqs::BILLING:webhook --prefix dir/", "cp src/a.txt s/box/dir/ü")
		const want = `{"EventName":"s3:ObjectCreated:Put","Key":"box/dir/ü","Records":[{`
		select {
		case got := <-bodies:
			if !strings.HasPrefix(got, want) || !strings.Contains(got, `"eventName":"s3:ObjectCreated:Put"`) {
				t.Errorf("%s sends %s", name, got)
			}
		case <-time.After(rig.Timeout):
			t.Errorf("%s sends nothing", name)
		}
	}
}

// TestMinIOUnseen checks that ostor refuses a drive on which MinIO is running, even if it cannot
// see MinIO's process, as in another container.
func TestMinIOUnseen(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	w := newTwin(t).start("minio")
	w.do("mb s/box")
	// Start ostor in a new PID namespace, where MinIO's process is invisible.
	cmd := w.command("ostor")
	cmd.Args = slices.Concat([]string{"unshare", "--pid", "--kill-child", "--mount-proc"}, cmd.Args,
		[]string{"--address", harness.FreeAddress(t)})
	cmd.Path = "/usr/bin/unshare"
	ostor := harness.Start(t, cmd, syscall.SIGKILL)
	rig.Wait.Until(t, "a refusal", func() bool { return !ostor.Running() })
	if !strings.Contains(ostor.Log(), "a MinIO is using") {
		t.Errorf("got %s", ostor.Log())
	}
}

// TestMinIOEnvironmentFile checks that ostor reads MINIO_CONFIG_ENV_FILE as MinIO does. The file
// wins over the environment.
func TestMinIOEnvironmentFile(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"minio", "ostor"} {
		w := newTwin(t)
		must.Succeed(t, os.WriteFile(w.Dir+"/config.env", []byte("# keys\r\nexport MINIO_ROOT_USER=of-the-file\r\n\r\n"+
			"MINIO_ROOT_PASSWORD=\"pa$word#1\"\r\nMINIO_DOMAIN='one.test,two.test'\r\n"), 0o600))
		w.start(name, "MINIO_CONFIG_ENV_FILE=config.env")
		at := &remote{endpoint: "http://" + w.Address}
		keys := harness.Keys{AccessKey: "of-the-file", SecretKey: "pa$word#1"}

		// The keys and the second domain of the file must work, and the keys of the environment
		// must not.
		var got []int
		for _, r := range []string{"PUT /box", "PUT /key Host:box.two.test", "GET /box/key"} {
			got = append(got, sendShort(t, at, keys, r).Status)
		}
		if !slices.Equal(got, []int{200, 200, 200}) || keysMayDo(t, at, w.Keys, "GET /") {
			t.Errorf("%s: got %v, or the keys of the environment work", name, got)
		}
	}
}
