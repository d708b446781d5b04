package backup

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
)

// repairing returns a store that knows its backups, and has the bucket b.
func repairing(t *testing.T) *store {
	s := serve(t, t.TempDir())
	must(0, s.server.Close())
	s.Env.Config.BackupDir = s.Backend.String()
	s.start()
	s.do("PUT bucket", "")
	return s
}

func noise(seed byte, size int) string {
	b := make([]byte, size)
	must(rand.NewChaCha8([32]byte{seed}).Read(b))
	return string(b)
}

// rot flips a bit wherever the pool files have the beginning of some bytes.
func (s *store) rot(data string) {
	s.Helper()
	must(0, s.server.Close())
	defer s.start()
	flipped := 0
	for _, name := range must(filepath.Glob(s.Env.Path + "/services/*/gen/*/pool-*")) {
		b := must(os.ReadFile(name))
		for at := bytes.Index(b, []byte(data[:32])); at >= 0; at = bytes.Index(b, []byte(data[:32])) {
			b[at]++
			flipped++
		}
		must(0, os.WriteFile(name, b, 0o600))
	}
	if flipped == 0 {
		s.Fatal("no pool file has the bytes")
	}
}

func (s *store) rename(from, to string) {
	s.do("PUT "+to, "", "X-Amz-Copy-Source", from)
	s.do("DELETE "+from, "")
}

// TestFindAfterChanges: the name that an object has now is not the one in the backup.
func TestFindAfterChanges(t *testing.T) {
	t.Parallel()
	data := noise(1, 1<<20+5000)
	for name, change := range map[string]func(*store){
		"renamed": func(s *store) { s.rename("bucket/a", "bucket/z") },
		"renamed and saved": func(s *store) {
			s.rename("bucket/a", "bucket/z")
			must(s.Backup.Run(s.Context(), time.Now()))
		},
		"renamed, saved and renamed": func(s *store) {
			s.rename("bucket/a", "bucket/b")
			must(s.Backup.Run(s.Context(), time.Now()))
			s.rename("bucket/b", "bucket/z")
		},
		"renamed, with bytes that another object had first": func(s *store) {
			s.do("PUT bucket/b", data)
			s.do("DELETE bucket/a", "")
			s.backup()
			s.rename("bucket/b", "bucket/z")
		},
		"restored": func(s *store) {
			s.rename("bucket/a", "bucket/z")
			s.backup()
			s.do("DELETE bucket/z", "")
			must(restoreOf(s.T, s.Backend, "").Bucket(s.Context(), s.Env, Part{From: Path{Bucket: "bucket"}}))
		},
		"saved with names that are lost": func(s *store) {
			s.do("PUT bucket/z", noise(2, 3000))
			s.do("DELETE bucket/a", "")
			s.do("PUT bucket/z", data[:len(data)-1])
			s.backup()
			must(0, os.RemoveAll(s.Backend.String()+"/names"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, want := repairing(t), data
			if strings.Contains(name, "lost") { // only the index has it, so it needs bytes of its own
				s.do("PUT bucket/a", noise(3, 3000))
				want = data[:len(data)-1]
			} else {
				s.do("PUT bucket/a", data)
			}
			s.backup()
			change(s)
			s.rot(data)
			s.has(map[string]string{"bucket/z": want})
		})
	}
}

// TestChecksumAloneFindsNothing: all bytes that end with their own checksum have the same one.
func TestChecksumAloneFindsNothing(t *testing.T) {
	t.Parallel()
	sealed := func(seed byte) string {
		b := []byte(noise(seed, 9000))
		return string(binary.LittleEndian.AppendUint32(b, checksum.CRC32C(b)))
	}
	if checksum.CRC32C([]byte(sealed(1))) != checksum.CRC32C([]byte(sealed(2))) {
		t.Fatal("the checksums differ")
	}
	s := repairing(t)
	s.do("PUT bucket/a", sealed(1))
	s.backup()
	s.do("PUT bucket/a", sealed(2))
	s.rot(sealed(2))
	s.has(map[string]string{"bucket/a": "InternalError"})
}

// TestDamageNeverEntersTheBackup: a backup of a damaged object repairs it, or leaves it out.
func TestDamageNeverEntersTheBackup(t *testing.T) {
	t.Parallel()
	s, saved, unsaved := repairing(t), noise(1, 300_000), noise(2, 300_000)
	s.do("PUT bucket/a", saved)
	s.backup()
	s.rename("bucket/a", "bucket/b")
	s.do("PUT bucket/c", unsaved)
	s.rot(saved)
	s.rot(unsaved)
	if r := s.backup(); len(r.Lost) != 1 || r.Lost[0].Key != "c" {
		t.Errorf("the backup lacks %v", r.Lost)
	}
	r := restoreOf(t, s.Backend, "")
	r.SkipDamaged = true
	restored(t, r).has(map[string]string{"bucket/b": saved})
}

// TestFindAfterAPrune reads with what it knows of snapshots and packs that are gone.
func TestFindAfterAPrune(t *testing.T) {
	t.Parallel()
	s := repairing(t)
	for i := range byte(9) {
		s.do(fmt.Sprint("PUT bucket/", i), noise(i, 300_000))
	}
	s.backup()
	finder := NewFinder(s.Env)
	v := must(openVolume(t.Context(), s.Env, cluster.NewServiceID(cluster.TypeVolume, 1), false))
	defer v.close(t.Context())
	bucket := must(v.getBucket(t.Context(), "bucket")).ID
	for i := range byte(4) {
		it := must(v.lookup(t.Context(), cluster.LookupRequest{Bucket: bucket, Key: fmt.Sprint(i)}))
		name := cluster.ObjectName{LinkHolder: cluster.LinkHolder{Bucket: bucket, Key: it.Entry.Key}}
		saved := must(finder.Find(t.Context(), cluster.Sought{ID: it.Entry.Content.Object, Since: time.Now(),
			ObjectInfo: cluster.ObjectInfo{Size: it.Entry.Size}, Names: []cluster.ObjectName{name}}))
		got := make([]byte, 1000)
		if must(0, saved.ReadAt(t.Context(), got, 5)); string(got) != noise(i, 300_000)[5:1005] {
			t.Errorf("object %d has other bytes", i)
		}
		s.do(fmt.Sprint("DELETE bucket/", i), "")
		s.do(fmt.Sprint("DELETE bucket/", 8-i), "")
		must(s.Backup.Run(t.Context(), time.Now()))
	}
}
