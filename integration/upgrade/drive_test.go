//go:build linux

package upgrade

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestImportedDrive lets each release import a drive that MinIO has written. Today's programs must
// serve the resulting store, and must not import the drive again.
func TestImportedDrive(t *testing.T) {
	eachRelease(t, "0.4.0", func(s *store) {
		h := &server{}
		s.host = h
		h.create(s)
		h.start(s)

		// The release has imported the drive at its start. Record how it serves the imported
		// buckets and users.
		s.hasNotes(`"moved":false,"copied":true`)
		audit := s.bucketOfDrive("audit")
		history := s.bucketOfDrive("history")
		audit.delete("a.b") // a second import would bring this object back
		audit.ask(404, "GET a.b")
		audit.askAll("/", bucketListing, "?policy", "a", "a?tagging", "folder/", "dir/empty", "sse-s3.txt", "sse-kms")
		audit.ask(206, "GET dir/parts.txt?partNumber=2")
		audit.ask(200, "GET "+mc+"get-bucket-quota?bucket=audit", mcAgent)
		audit.anonymous().askAll("dir/blocks")
		audit.as(alice).askAll("dir/blocks")
		audit.as(reader).askAll("a")
		history.as(reader).ask(403, "GET key")
		history.askAll("key", "?versions", "?object-lock")
		s.record()
		h.stop(s, syscall.SIGKILL)

		s.useToday()
		s.fsck()
		h.start(s)
		s.compare("after the upgrade")
		s.goOnWithDrive()

		// The import has recorded the time of MinIO's last write. Today's server must warn only if
		// MinIO has written later.
		const warning = "MinIO has written to this drive since the import"
		if strings.Contains(s.rig.Server.Log(), warning) {
			s.Error("today's server warns of writes, although MinIO has not run")
		}
		s.setLastWrite(time.Now())
		h.start(s)
		h.stop(s, syscall.SIGTERM)
		if !strings.Contains(s.rig.Server.Log(), warning) {
			s.Error("today's server does not notice that MinIO has run")
		}
	})
}

// TestUnfinishedImport lets each release import a MinIO drive with --import-move, until a damaged
// object stops the import. The store then has the only copy of the objects that were moved, so
// today's programs must continue the import in that store.
func TestUnfinishedImport(t *testing.T) {
	eachRelease(t, "0.4.0", func(s *store) {
		h := &server{flags: []string{"--import-move"}}
		s.host = h
		h.create(s)

		// Damage an object of the bucket history. The import stops there, after it has moved the
		// bucket audit.
		parts, err := filepath.Glob(s.mount() + "/history/key/*/part.1")
		if err != nil || len(parts) != 1 {
			s.Fatalf("the drive has the parts %q, want one: %v", parts, err)
		}
		const damagedByte = 1000
		err = s.importAndDamage(h.args(s), func() { flipBit(s.T, parts[0], damagedByte) })
		if err == nil || !strings.Contains(err.Error(), "bitrot") {
			s.Fatalf("the import must stop at the damaged object: %v", err)
		}
		s.hasNotes(`"moved":true,"copied":false`)
		if left, err := filepath.Glob(s.mount() + "/audit/dir/*/xl.meta"); err != nil || len(left) > 0 {
			s.Fatalf("the import has not moved %q: %v", left, err)
		}

		// Flipping the bit again mends the object, so that today's programs can finish the import.
		flipBit(s.T, parts[0], damagedByte)
		s.useToday()
		h.start(s)
		s.hasNotes(`"moved":true,"copied":true`)
		s.goOnWithDrive()
	})
}

// importAndDamage runs an import, and returns its error. It calls damage just before the first
// object is moved. Earlier damage would be found by the import's survey of the drive, and the
// import would move nothing.
//
// An import reads its progress file before the survey, and again before the move. A named pipe in
// place of that file makes the import wait at both points.
func (s *store) importAndDamage(args []string, damage func()) error {
	progress := s.importFile("progress.json")
	must.Succeed(s.T, os.MkdirAll(filepath.Dir(progress), 0o700))
	must.Succeed(s.T, syscall.Mkfifo(progress, 0o600))
	ended := make(chan error, 1)
	go func() {
		_, err := s.output("ostor", args...)
		ended <- err
	}()

	for moves := false; !moves; {
		// With O_NONBLOCK, opening the pipe for writing fails until the import has opened it for
		// reading.
		var pipe *os.File
		rig.Wait.For(s.T, "a reader of the progress", func() (err error) {
			if len(ended) > 0 {
				return harness.Final(fmt.Errorf("the import has ended: %w", <-ended))
			}
			pipe, err = os.OpenFile(progress, os.O_WRONLY|syscall.O_NONBLOCK, 0)
			return err
		})

		// The import is waiting. Its state file shows whether it is about to move objects. If not,
		// a new pipe makes it wait again.
		must.Succeed(s.T, os.Remove(progress))
		moves = strings.Contains(s.notes(), `"moved":true`)
		if moves {
			damage()
		} else {
			must.Succeed(s.T, syscall.Mkfifo(progress, 0o600))
		}

		// Let the import go on. It reads its progress from the pipe, so send it an empty JSON
		// object.
		_, err := pipe.WriteString("{}")
		must.Succeed(s.T, err)
		must.Succeed(s.T, pipe.Close())
	}
	return <-ended
}

// These users exist on the MinIO drive. internal/miniodrive/testdata/fill.sh shows everything that
// the drive contains.
var (
	minioRoot = user{email: "root", accessKey: "root-user", secretKey: "root-secret"}
	alice     = user{email: "alice", accessKey: "alice", secretKey: "alice-secret"}
	reader    = user{email: "reader", accessKey: "reader", secretKey: "reader-secret"}
)

// fileOfDrive returns the content that the objects of this size have on the MinIO drive.
func fileOfDrive(size int) string {
	const line = "0123456789\n"
	return strings.Repeat(line, size/len(line)+1)[:size]
}

// bucketOfDrive returns a client with which MinIO's root user accesses an imported bucket.
func (s *store) bucketOfDrive(name string) client { return s.client(name).manager() }

// goOnWithDrive reads and changes the imported buckets. Then it stops the server and checks the
// store.
func (s *store) goOnWithDrive() {
	audit := s.bucketOfDrive("audit")
	history := s.bucketOfDrive("history")

	// The imported policies and users keep their rights.
	audit.anonymous().wantContent("dir/blocks", fileOfDrive(2_500_000))
	audit.as(alice).put("copy", "", audit.source("sse-s3.txt"))
	audit.as(reader).wantContent("copy", fileOfDrive(17_000_000))
	audit.as(reader).do(403, "PUT a", "x")

	// A new version goes on top of the three that MinIO has written.
	history.put("key", "new")
	versions := history.do(200, "GET ?versions", "").elements("VersionId")
	if len(versions) != 4 {
		s.Fatalf("the key has the versions %q, want a new one and MinIO's three", versions)
	}
	history.wantContent("key?versionId="+versions[1], fileOfDrive(2_500_000))
	s.host.stop(s, syscall.SIGTERM)
	s.fsck()
}

// importFile returns the path of a file in which the import of a MinIO drive keeps its state.
func (s *store) importFile(name string) string { return s.mount() + "/.ostor.sys/minio-import/" + name }

// notes returns the contents of notes.json, in which the import of a drive records its state.
func (s *store) notes() string {
	s.Helper()
	notes, err := os.ReadFile(s.importFile("notes.json"))
	must.Succeed(s.T, err)
	return string(notes)
}

// hasNotes checks that the file notes.json, in which the import of a drive records its state,
// contains the given text.
func (s *store) hasNotes(part string) {
	s.Helper()
	if notes := s.notes(); !strings.Contains(notes, part) {
		s.Fatalf("the notes of the import are %q, want %s", notes, part)
	}
}

// setLastWrite sets the modification times in MinIO's temporary directory, from which ostor learns
// when MinIO last ran.
func (s *store) setLastWrite(at time.Time) {
	must.Succeed(s.T, filepath.WalkDir(s.mount()+"/.minio.sys/tmp", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Chtimes(name, at, at)
	}))
}

// server runs the command ostor server on a drive that a real MinIO has written.
type server struct {
	serve
	flags []string
}

// create unpacks the MinIO drive from the release's test data, and gives the store MinIO's
// environment variables.
func (h *server) create(s *store) {
	drive, err := zip.OpenReader(filepath.Join(s.release.Source(s.T), "internal/miniodrive/testdata/2025.zip"))
	must.Succeed(s.T, err)
	defer drive.Close()
	must.Succeed(s.T, os.CopyFS(s.mount(), drive))
	// Let MinIO's last write be an hour ago, because an import waits if MinIO has written recently.
	s.setLastWrite(time.Now().Add(-time.Hour))

	// The store takes its root user and its KMS key from MinIO's variables.
	s.admin = minioRoot
	s.rig.Env = slices.DeleteFunc(s.rig.Env, func(v string) bool { return strings.HasPrefix(v, "OSTOR_KMS=") })
	// The KMS key is 32 zero bytes in base64.
	s.rig.Env = append(s.rig.Env, "MINIO_BROWSER=off", "MINIO_ROOT_USER="+minioRoot.accessKey,
		"MINIO_ROOT_PASSWORD="+minioRoot.secretKey, "MINIO_KMS_SECRET_KEY=key:"+strings.Repeat("A", 43)+"=")
}

// args returns the command line for ostor server. It chooses a free address, and makes it the
// store's endpoint.
func (h *server) args(s *store) []string {
	address := harness.FreeAddress(s.T)
	s.setURL("http://" + address)
	return with([]string{"server", s.mount(), "--address", address}, h.flags...)
}

func (h *server) start(s *store) {
	s.rig.Server = s.rig.Start("ostor", h.args(s)...)
	s.client("server").await(200, "GET /minio/health/ready", "")
}
