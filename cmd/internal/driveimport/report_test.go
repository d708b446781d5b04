package driveimport

import (
	"bytes"
	"crypto/md5"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"

	"ostor/cmd/internal/miniodefaults"
	"ostor/internal/testkit/must"
	"ostor/migrate"
)

// names checks that each text is both in the report and in the findings of a dry run.
func (s *site) names(found []migrate.Finding, texts ...string) {
	s.Helper()
	for _, text := range texts {
		if !strings.Contains(s.report(), text) || !strings.Contains(fmt.Sprint(found), text) {
			s.Errorf("%q is not in both\n%s\nand %q", text, s.report(), found)
		}
	}
}

// TestDriveOfMinIOLeavesNothingBehind checks that moving the drive of a real MinIO empties its
// buckets audit and history, and reports no file as left behind.
func TestDriveOfMinIOLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	s := newSite(t).withXL()
	s.options.Move = true
	must.Succeed(t, s.start())
	if left, _ := filepath.Glob(s.dir + "/[ah]*/*"); len(left) > 0 || strings.Contains(s.report(), migrate.LeftBehind) {
		t.Errorf("the drive has %q, and the report\n%s", left, s.report())
	}
}

// TestOtherFiles puts foreign files into all kinds of directories of a drive. It checks that a move
// reports each of them, and deletes none.
func TestOtherFiles(t *testing.T) {
	t.Parallel()
	s := newSite(t).withXL()
	parts, _ := filepath.Glob(s.dir + "/audit/dir/blocks/*/part.1")
	// beside is the directory with the parts of one object, relative to the drive.
	beside := strings.TrimPrefix(filepath.Dir(parts[0]), s.dir+"/")
	files := []string{"top.txt", ".hidden", "audit/plain.jpg", "audit/xl.meta", "audit/2021/wedding.jpg",
		"audit/a/notes", "audit/lost/7d1c/part.1", beside + "/part.9",
		".minio.sys/new.bin", ".minio.sys/buckets/audit/new.xml"}
	for _, name := range files {
		s.write(map[string]string{name: "the only copy"})
	}
	// Of these further files, only the unfinished upload and the settings of the missing bucket
	// "renamed" are reported.
	s.write(map[string]string{"audit/.DS_Store": "", "lost+found/": "", ".minio.sys/multipart/3a/7f/xl.meta": "",
		".minio.sys/buckets/renamed/.metadata.bin/xl.meta": "", beside + "/xl.meta.bkp": ""})
	_, found := s.dryRun()
	s.options.Move = true
	must.Succeed(t, s.start())
	for _, name := range files {
		s.names(found, name+": left behind")
		if !slices.Contains(s.files(), name) {
			t.Errorf("%s is gone", name)
		}
	}
	s.names(found, "1 unfinished upload", "buckets/renamed: left behind")
	if n := strings.Count(s.report(), migrate.LeftBehind); n != len(files)+2 ||
		!strings.Contains(s.log.String(), "read the report before you delete") {
		t.Errorf("the report is\n%s\nand the log\n%s", s.report(), &s.log)
	}
	s.wants(root, "/audit/dir/blocks", "2500000 ")
}

// TestSettingsOfBuckets imports a bucket with settings that ostor has only in part. The report must
// name each of the six omissions, and the store must have the rest.
func TestSettingsOfBuckets(t *testing.T) {
	t.Parallel()
	const isXL = false
	s := newSite(t).withFormat(isXL)
	rule := func(id, body string) string {
		return "<Rule><ID>" + id + "</ID><Status>Enabled</Status><Filter></Filter>" + body + "</Rule>"
	}
	const days = "<Expiration><Days>30</Days></Expiration>"
	s.writeSettings("box", isXL, map[string]any{"Name": "box", "NewConfigXML": []byte("<a/>"),
		"UnsetConfigXML": []byte{}, "NewConfigUpdatedAt": time.Now(),
		"BucketTargetsConfigJSON": []byte(`{"Targets":[{}]}`),
		"QuotaConfigJSON":         []byte(`{"quota":5,"quotatype":"fifo"}`),
		"TaggingConfigXML": []byte("<Tagging><TagSet><Tag><Key>aws:a</Key><Value>b</Value></Tag></TagSet>" +
			"</Tagging>"),
		"PolicyConfigJSON": []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*",` +
			`"Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*"}]}`),
		"LifecycleConfigXML": []byte("<LifecycleConfiguration>" + rule("tmp", "<Prefix>tmp/</Prefix>"+days) +
			rule("cold", days+"<Transition><Days>1</Days><StorageClass>WARM</StorageClass></Transition>") +
			rule("few", "<NoncurrentVersionExpiration><NewerNoncurrentVersions>2</NewerNoncurrentVersions>"+
				"</NoncurrentVersionExpiration>") + "</LifecycleConfiguration>")})
	_, found := s.dryRun()
	must.Succeed(t, s.start())
	s.names(found, `its setting "NewConfigXML"`, "its remote targets", "fifo", `"cold" does not move`,
		`"few" is left out`, "its Deny only to anonymous")
	if len(found) != 6 {
		t.Errorf("%q", found)
	}
	s.wants(root, "/box?tagging", "<Key>aws:a</Key>")
	s.wants(root, "/box?lifecycle", "<Rule><ID>tmp</ID><Filter><Prefix>tmp/</Prefix></Filter><Status>Enabled</Status>"+
		days+"</Rule><Rule><ID>cold</ID><Filter></Filter><Status>Enabled</Status>"+days+"</Rule></Life")
}

// TestWhatOldReleasesServed checks the import of unusual objects in the format fs, which old
// releases of MinIO served.
func TestWhatOldReleasesServed(t *testing.T) {
	t.Parallel()
	var packed bytes.Buffer
	w := s2.NewWriter(&packed)
	_, err := w.Write(bytes.Repeat([]byte("text"), 1000))
	must.Succeed(t, errors.Join(err, w.Close()))
	// In the format fs, the metadata of the key K is in the file K/fs.json below this directory.
	const of = ".minio.sys/buckets/box/"
	etag := fmt.Sprintf("%x", md5.Sum(packed.Bytes()))
	const isXL = false
	s := newSite(t).withFormat(isXL).write(map[string]string{
		"box/packed": packed.String(), of + "packed/fs.json": `{"version":"1.0.2","meta":{"etag":"` + etag +
			`","X-Minio-Internal-actual-size":"4000","X-Minio-Internal-compression":"klauspost/compress/s2"}}`,
		"box/backup/.minio.sys/format.json": "{}",
		"box/of-2016":                       "a",
		of + "of-2016/fs.json":              `{"version":"1.0.0","meta":{"md5Sum":"0f-1"}}`,
		"box/policy.json/a":                 "", of + "policy.json/a/": "",
		of + "newer/notes": "", ".minio.sys/buckets/renamed/policy.json": "{}",
		"box/cut": "b", of + "cut/fs.json": `{"version":"1.0.2","me`,
		"box/newer": "c", of + "newer/fs.json": `{"version":"1.0.2","extra":1,"meta":{"X-New":"d"}}`,
	})
	// Add two files with a time in the future. The first still matches its ETag, and the second
	// does not.
	for key, sum := range map[string][16]byte{"copied": md5.Sum([]byte("e")), "edited": {}} {
		s.writeFS("box/"+key, &stored{modified: time.Now().Add(24 * time.Hour), parts: map[int][]byte{1: []byte("e")},
			meta: map[string]string{"etag": fmt.Sprintf("%x", sum)}})
	}
	_, found := s.dryRun()
	s.options.Move = true
	must.Succeed(t, s.start())
	s.wants(root, "/box/packed", `4000 "`+etag+`" text`, "ETag")
	s.wants(root, "/box/backup/.minio.sys/format.json", "2 {}")
	s.wants(root, "/box/of-2016", `"0f-1" a`, "ETag")
	s.wants(root, "/box/cut", "1 b")
	s.names(found, "box/cut: left behind: its fs.json", `the field "extra"`, `the entry "x-new"`,
		"box/newer/notes: left behind", "buckets/renamed: left behind")

	// Only the two keys with unreadable or unknown metadata stay on the drive. The report has six
	// findings besides those about MinIO's defaults.
	left, _ := filepath.Glob(s.dir + "/box/*")
	if report := s.report(); len(left) != 2 || !strings.Contains(report, "box/edited: changed file") ||
		strings.Count(report, "\n") != 6+len(miniodefaults.Others()) {
		t.Errorf("the drive has %q, and the report\n%s", left, report)
	}
}

// TestKilledMove simulates a move that was killed after it has removed a file, but before it has
// removed the file's folder. The next run must not import that folder as an object.
func TestKilledMove(t *testing.T) {
	t.Parallel()
	const isXL = false
	s := newSite(t).withFormat(isXL).write(map[string]string{"box/emptied/file": "x", "box/empty/": ""})
	// This folder was empty long before the move began, so it is a real object.
	old := time.Now().Add(-time.Hour)
	must.Succeed(t, os.Chtimes(s.dir+"/box/empty", old, old))

	// Act as the killed run. Clearing isEmpty keeps Close from deleting the store.
	i, err := Begin(s.dir, s.options)
	must.Succeed(t, err)
	i.isEmpty = false
	must.Succeed(t, errors.Join((&run{Import: i}).beginMove(), i.Close(), os.Remove(s.dir+"/box/emptied/file")))
	must.Succeed(t, s.start())
	s.wants(root, "/box/emptied/", "NoSuchKey")
	// The folder that was always empty is an object of 0 bytes.
	s.wants(root, "/box/empty/", "0 ")
}

// TestCopyOfEncryptedObject checks that the copy of an encrypted object causes no finding, although
// it has a checksum that MinIO itself cannot read.
func TestCopyOfEncryptedObject(t *testing.T) {
	t.Parallel()
	const isXL = true
	s := newSite(t).withFormat(isXL)
	// The checksum is encrypted, as its first byte 0x20 shows, but the object has no key to decrypt
	// it.
	s.writeXL("box/key", &stored{modified: time.Now(), parts: map[int][]byte{1: []byte("x")},
		meta: map[string]string{"x-minio-internal-crc": "\x20\x00\x04\x00" + strings.Repeat("s", 33)}})
	if _, found := s.dryRun(); len(found) > 0 {
		t.Error(found)
	}
}

// TestReportOfTwoRuns checks the report of an import that needs two runs. It must keep the finding
// about an object that the second run skips, and must not repeat the finding about a bucket that
// both runs see.
func TestReportOfTwoRuns(t *testing.T) {
	t.Parallel()
	const isXL = true
	s := newSite(t).withFormat(isXL)
	version := func(damaged bool) *stored {
		return &stored{modified: time.Now(), parts: map[int][]byte{1: []byte("x")}, damaged: damaged,
			meta: map[string]string{"X-Amz-Storage-Class": "REDUCED_REDUNDANCY"}}
	}
	const intact, damaged = false, true
	s.writeXL("early/key", version(intact))
	s.writeXL("late/key", version(damaged))
	s.writeSettings("late", isXL, map[string]any{"Name": "late", "ObjectLockConfigXML": []byte("<")})

	// The first run copies early/key, and stops at the damaged key. The second runs without that
	// key.
	s.stops("late/key: not copied")
	must.Succeed(t, os.RemoveAll(s.dir+"/late/key"))
	must.Succeed(t, s.start())
	if got := s.report(); !strings.Contains(got, "\nearly/key: storage class: the target does not have REDUCED_") ||
		strings.Contains(got, migrate.NotCopied) || strings.Count(got, "late: object-lock") != 1 {
		t.Error(got)
	}
}
