//go:build linux

package worstday

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sys/unix"

	"ostor/fsbackend/btree"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/promise"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// fileFaults lists the faults of a service's files that TestPromise causes. The last argument of
// s.run and s.runAdvice is the exit code that the command must have.
var fileFaults = []fault{
	{
		Row: promise.Row{Fault: "a tree page is damaged", State: promise.Down, Says: "has a damaged page",
			Check: "store-damaged", Within: soon, Alert: "OstorStoreDamaged"},
		prepare: func(s *store) {
			s.up()
			// Move all names to the name server that will be damaged.
			s.run("ostor ctl slots move --service 0800000000000000 --to "+nameServer+" --count 2048", 0)
			s.put(longName, objects)
			s.run(s.block(namesAndKey, 0), 0)
			s.declareCopied()
		},
		cause: func(s *store) {
			s.down()
			s.damageLeaf()
			s.up()
			if _, err := s.SDK().ListObjectsV2(s.Context(), &awss3.ListObjectsV2Input{Bucket: aws.String(bucket)},
				harness.NoRetries); err == nil {
				s.Fatal("the listing has not met the damaged page")
			}
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("restore a name server")
			s.down()
			s.run(s.block(restore, 0), 0)
			s.up()
			s.checkObjects(objects)
			s.runAdvice(s.watch().Notice(unconfirmed), "confirm-names", 0)
		},
	},
	{
		Row: exitedRow("a log record is damaged",
			"servers-unavailable", "unavailable: requests"),
		prepare: (*store).upFilled,
		cause: func(s *store) {
			s.kill()
			s.damageRecord()
		},
		follow: func(s *store, a promise.Advice) {
			s.refuses(a, "fsck --rebuild")
			// The damaged record may have had the only copy of a small object. If so, fsck names
			// the object, and the test uploads it again.
			lost := lostKey.FindAllStringSubmatch(s.run("ostor fsck --rebuild || test $? = 1", 0), -1)
			s.up()
			if len(lost) == 1 {
				s.upload(lost[0][1], string(content(lost[0][1])))
			}
			s.checkObjects(objects)
		},
	},
	{
		Row: exitedRow("the end of a log is missing",
			"servers-unavailable", "unavailable: requests"),
		prepare: (*store).upFilled,
		cause: func(s *store) {
			s.down()

			// Create a file whose name says that the log had far more records than it has.
			home := filepath.Dir(s.files("0800000000000000", "roots")[0])
			must.Succeed(s, os.WriteFile(filepath.Join(home, "durable-00000000000000999999"), nil, 0o600))
		},
		follow: func(s *store, a promise.Advice) {
			s.refuses(a, "accept-loss")
			s.run(s.block("The end of a log is missing", 0), 0)
			s.up()
			s.checkObjects(objects)
			s.runAdvice(s.watch().Notice(unconfirmed), "confirm-names", 0)
		},
	},
	{
		Row: exitedRow("a file has a newer version number",
			"servers-unavailable", "unavailable: requests"),
		prepare: (*store).upFilled,
		cause: func(s *store) {
			s.down()
			const versionAt = 8 // the offset of the version number in a manifest
			s.flip(s.files(nameServer, "manifest")[0], versionAt)
		},
		follow: func(s *store, a promise.Advice) {
			s.refuses(a, "a newer ostor wrote it")
			reset := s.block("A version number is damaged", 0)
			s.run(strings.Replace(reset, "FILE", s.files(nameServer, "manifest")[0], 1), 0)
			s.up()
			s.checkObjects(objects)
		},
	},
	{
		Row: exitedRow("the directory of a service is an older copy",
			"files-lost", "the files of service "+objServer+" are lost"),
		prepare: func(s *store) {
			s.up()
			s.down()
			s.run("cp -a "+s.service(objServer)+" older", 0)
			s.upFilled()
		},
		cause: func(s *store) {
			s.down()
			s.run("d="+s.service(objServer)+"; mv $d whole; mv older $d", 0)
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("put a complete copy back")
			s.run("d="+s.service(objServer)+"; rm -r $d; mv whole $d", 0)
			s.up()
			s.checkObjects(objects)
		},
	},
	{
		Row: exitedRow("writes to files fail",
			"servers-unavailable", "unavailable: requests"),
		prepare: (*store).upFilled,
		cause: func(s *store) {
			// Limit the size of files to 4096 bytes. The records of a log begin at that offset, so
			// each write to a log fails.
			must.Succeed(s, unix.Prlimit(s.Server.Pid(), unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: 4096, Max: 4096}, nil))
			if _, err := s.SDK().PutObject(s.Context(), &awss3.PutObjectInput{Bucket: aws.String(bucket),
				Key: aws.String("new"), Body: bytes.NewReader(content("new"))}, harness.NoRetries); err == nil {
				s.Fatal("a write that has failed is acknowledged")
			}
			rig.Wait.Until(s, "the end of ostor serve", func() bool { return !s.Server.Running() })
		},
		follow: func(s *store, a promise.Advice) {
			s.upAs("unset OSTOR_MOUNT; exec " + a.Command("serve"))
			s.checkObjects(objects)
		},
	},
	{
		Row:     promise.Mended("one of the two copies of a tree's root is damaged", ""),
		prepare: (*store).upFilled,
		cause: func(s *store) {
			s.down()
			for slot := range btree.RingSlots {
				s.flip(s.files(nameServer, "roots")[0], slot*btree.RingSlotBytes+btree.RootBytes/2)
			}
			s.up()
		},
		follow: func(s *store, _ promise.Advice) { s.checkObjects(objects) },
	},
	{
		Row: promise.Mended("an object is damaged, and a backup has it", "OstorDamageRepaired"),
		prepare: func(s *store) {
			s.upFilled()
			s.run(`ostor backup "$OSTOR_MOUNT" "$BACKUP"`, 0)
		},
		cause: func(s *store) {
			s.down()
			damage(s, content(key("a", 7)))
			s.upWith(`--backup-dir "$BACKUP"`)
			s.checkObjects(objects)
		},
		follow: func(s *store, _ promise.Advice) {
			s.down()
			s.run("ostor fsck --payloads", 0)
			s.up()
		},
	},
}

// longName is a prefix that makes keys so long that a few of them fill a tree page.
var longName = strings.Repeat("n", 900)

// refuses starts the store as the advice says. The start must fail with a message that contains
// words, which name the next step.
func (s *store) refuses(a promise.Advice, words string) {
	s.Helper()
	if refused := s.refusal("unset OSTOR_MOUNT; exec " + a.Command("serve")); !strings.Contains(refused, words) {
		s.Fatalf("the start does not say %q: %s", words, refused)
	}
}

// flip changes one bit in the byte at offset at of a file.
func (s *store) flip(file string, at int) {
	s.Helper()
	b, err := os.ReadFile(file)
	must.Succeed(s, err)
	b[at] ^= 0x40
	must.Succeed(s, os.WriteFile(file, b, 0o600))
}

// damageLeaf damages a leaf page in the name server's tree. It picks a page in the middle of the
// keys that begin with longName, because the name server does not need such a page to start.
func (s *store) damageLeaf() {
	const kindAt = 24 // the offset of the byte that says which kind of page this is
	const leaf = 1
	file := s.files(nameServer, "tree-*")[0]
	b, err := os.ReadFile(file)
	must.Succeed(s, err)
	var leaves []int
	for at := 0; at+btree.PageBytes <= len(b); at += btree.PageBytes {
		if b[at+kindAt] == leaf && bytes.Contains(b[at:at+btree.PageBytes], []byte(longName)) {
			leaves = append(leaves, at)
		}
	}
	if len(leaves) < 3 {
		s.Fatalf("%s has %d leaves with names", file, len(leaves))
	}
	s.flip(file, leaves[len(leaves)/2]+btree.PageBytes/2)
}

// lostKey matches a line in which fsck reports a lost object, and captures its key.
var lostKey = regexp.MustCompile(`(?m)^problem\t.* key "([^"]+)".* its bytes are lost`)

// damageRecord damages the checksum of a record in the middle of an object server's log.
func (s *store) damageRecord() {
	// The pattern "10*" matches the ids of all object servers.
	for _, file := range s.files("10*", "log-*") {
		b, err := os.ReadFile(file)
		must.Succeed(s, err)

		// Each record begins with this magic number, and its checksum follows.
		if records := regexp.MustCompile("oRL1").FindAllIndex(b, -1); len(records) >= 10 {
			s.flip(file, records[len(records)/2][1])
			return
		}
	}
	s.Fatal("no log has ten records")
}
