package ctl

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/store"
	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/control/controltest"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/shortdir"
	"ostor/internal/testkit/storetest"
	"ostor/pools"
)

// newerStore is a stopped store with a name backup. A test raises the format version of one of its
// files or records, as if a newer ostor had written it.
type newerStore struct {
	*ctlHost
	dir, backups string
}

// newNewerStore returns an intact, stopped store with one name backup.
func newNewerStore(t *testing.T) *newerStore {
	s := &newerStore{host(t), storetest.Copy(t), t.TempDir()}
	s.must("0 problems", "fsck", s.dir)
	s.must("", "backup", s.dir, "--all", "--backup-dir", s.backups)
	return s
}

// copy returns a copy of the store and of its host. The copy shares the backups with s.
func (s *newerStore) copy(t *testing.T) *newerStore {
	c := &newerStore{&ctlHost{t, t.TempDir()}, t.TempDir(), s.backups}
	if err := errors.Join(os.CopyFS(c.dir, os.DirFS(s.dir)),
		os.CopyFS(filepath.Join(c.local, "local"), os.DirFS(filepath.Join(s.local, "local")))); err != nil {
		t.Fatal(err)
	}
	return c
}

// blames matches talk of damage or loss, which no command may print about data of a newer ostor.
var blames = regexp.MustCompile(`(?i)damage([^s]|s"?[=:][1-9])|corrupt|malformed|\blost\b|remove it|restore (it|the)`)

// refuses checks that a command fails because of data of a newer ostor, and does not call that data
// damaged. It returns the command's output.
func (s *newerStore) refuses(args ...string) string {
	s.Helper()
	var out string
	var err error
	switch args[0] {
	case "inspect", "get-settings", "put-settings", "status":
		// These commands open no service, so run them without the flags of the host.
		var b bytes.Buffer
		cmd := root()
		cmd.SilenceUsage = true
		cmd.SilenceErrors = true
		cmd.SetOut(&b)
		cmd.SetArgs(args)
		err = cmd.ExecuteContext(s.Context())
		out = b.String()
	default:
		out, err = s.run(args...)
		out, _, _ = strings.Cut(out, "Usage:")
	}
	if err == nil {
		s.Fatalf("%q succeeds:\n%s", args, out)
	}
	// Remove the paths, because they contain the test's name, which could match the regular
	// expression blames.
	said := strings.NewReplacer(s.dir, "", s.backups, "").Replace(out + err.Error())
	if errors.Is(err, fault.Corrupt) || !strings.Contains(said, fault.ErrNewer.Error()) || blames.MatchString(said) {
		s.Errorf("%q: %v\n%s", args, err, out)
	}
	return out
}

// newerChange raises the format version of a file or record, and returns a function that undoes
// that.
type newerChange func(s *newerStore) (undo func())

// newerFile returns a change that edits the bytes of the last file that matches pattern.
func newerFile(pattern string, change func(b []byte)) newerChange {
	return func(s *newerStore) func() {
		all := storetest.Glob(s.T, filepath.Join(s.dir, pattern))
		return s.rewrite(all[len(all)-1], func(b []byte) []byte {
			change(b)
			return b
		})
	}
}

// rewrite replaces the content of a file with the result of change, and creates the file if it is
// missing. undo checks that nobody has touched the file since, and restores or removes it.
func (s *newerStore) rewrite(name string, change func(b []byte) []byte) (undo func()) {
	old, readErr := os.ReadFile(name)
	changed := change(bytes.Clone(old))
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, changed, 0o600)); err != nil {
		s.Fatal(err)
	}
	return func() {
		if now, err := os.ReadFile(name); err != nil || !bytes.Equal(now, changed) {
			s.Errorf("%s was changed or removed: %v", name, err)
		}
		err := os.WriteFile(name, old, 0o600)
		if readErr != nil {
			err = os.Remove(name)
		}
		if err != nil {
			s.Fatal(err)
		}
	}
}

// newerControlFile returns a change for rewrite. It replaces a file with a control file of the
// given kind, which has the unknown version 9.
func newerControlFile(kind string) func([]byte) []byte {
	return func([]byte) []byte {
		return controltest.File(control.Kind{Name: kind, Version: 9}, "{\n  \"unknown\": 1\n}\n")
	}
}

// newerRecord returns a change that sets the version of the first record in a service's table to 9,
// which is unknown. table is the first byte of the table's keys. The version is the first byte of
// the value.
func newerRecord(service string, table byte) newerChange {
	return func(s *newerStore) func() {
		var key, value []byte
		s.update(service, func(tx *store.Tx) error {
			it := tx.Iter([]byte{table}, []byte{table + 1})
			found := it.Next()
			if found {
				key = bytes.Clone(it.Key())
				value = bytes.Clone(it.Value())
			}
			err := it.Err()
			it.Close()
			if err != nil {
				return err
			}
			if !found {
				return errors.New("the table is empty")
			}
			tx.Put(key, append([]byte{9}, value[1:]...))
			return nil
		})
		return func() {
			s.update(service, func(tx *store.Tx) error {
				now, _, err := tx.Get(key)
				if err != nil {
					return err
				}
				if len(now) == 0 || now[0] != 9 {
					return errors.New("the value was changed or removed")
				}
				tx.Put(key, value)
				return nil
			})
		}
	}
}

// update opens the engine of a stopped service, and runs fn in a transaction.
func (s *newerStore) update(service string, fn func(*store.Tx) error) {
	s.Helper()
	must := func(err error) {
		s.Helper()
		if err != nil {
			s.Fatal(err)
		}
	}
	ctx := context.Background()
	id := idOf(service)
	e, err := daemon.OpenEnv(daemon.Config{Local: filepath.Join(s.local, "local"), Run: filepath.Join(s.local, "run"),
		Profile: "safe"}, s.dir, slog.New(slog.DiscardHandler))
	must(err)
	owner, err := e.Own(ctx, id)
	must(err)
	st, err := store.Open(ctx, store.Options{FS: e.FS, Dir: discovery.ServiceDir(id), Owner: owner, Logger: e.Log})
	must(err)
	must(errors.Join(st.Update(ctx, fn), st.Close(ctx), owner.Release(ctx), owner.Close()))
}

// sumAtEnd writes the checksum of the rest of b into its last four bytes.
func sumAtEnd(b []byte) {
	binary.LittleEndian.PutUint32(b[len(b)-4:], checksum.CRC32C(b[:len(b)-4]))
}

// newerLease raises the version of a claim or release file, which is in byte 8, and corrects the
// checksum.
func newerLease(b []byte) {
	b[8]++
	sumAtEnd(b)
}

// newerRoots raises the version of each root in the file "roots" of a B-tree. In a root, the
// version is in byte 8, and the checksum of all bytes from there on is in bytes 4 to 7.
func newerRoots(b []byte) {
	for ; len(b) > 0; b = b[btree.RingCopyOffset:] {
		if btree.IsRoot(b) {
			b[8]++
			binary.LittleEndian.PutUint32(b[4:], checksum.CRC32C(b[8:btree.RootBytes]))
		}
	}
}

// newerPages raises the version of each B-tree page in b, which is in byte 3 of the page.
func newerPages(b []byte) {
	for ; len(b) > 0; b = b[btree.PageBytes:] {
		if btree.IsPage(b) {
			b[3]++
		}
	}
}

// newerHeader raises the version in the header of a pool file's first block, and fixes its
// checksum.
func newerHeader(b []byte) {
	sys, _ := pools.DecodeSystem(b[:pools.SystemBytes])
	// h is the header of block 0, which has 64 bytes.
	h := b[sys.Geometry.HeaderOffset(sys.File.Pool, 0):][:64]
	// Byte 2 is the version. Version 2 is still known, because it marks hollow blocks.
	h[2] = 3
	// The checksum in the last 4 bytes also covers the service's id and the file's number.
	file := binary.LittleEndian.AppendUint64(nil, uint64(sys.Service))
	file = binary.LittleEndian.AppendUint32(file, sys.File.Number)
	binary.LittleEndian.PutUint32(h[60:], checksum.Update(checksum.CRC32C(h[:60]), file))
}

// TestNewerServiceData raises the version of each kind of file and record of a service in turn. It
// checks that no command takes that for damage, and that no data is lost.
func TestNewerServiceData(t *testing.T) {
	t.Parallel()
	type row struct {
		name, service string
		change        newerChange
	}
	// The letters are the first bytes of the keys in the engine's tables. In files, byte 8 is
	// usually the version.
	rows := []row{
		{"object record", osID, newerRecord(osID, 'O')},
		{"region record", osID, newerRecord(osID, 'R')},
		{"clones record", osID, newerRecord(osID, 'C')},
		{"pool file", osID, newerFile("services/"+osID+"/gen/0000000001/pool-05.*", func(b []byte) {
			b[8]++
			sumAtEnd(b[:pools.SystemBytes])
		})},
		{"block header", osID, newerFile("services/"+osID+"/gen/0000000001/pool-05.*", newerHeader)},
	}
	for name, table := range map[string]byte{"head": 'o', "bucket": 'b', "link": 'l', "counters": 'a',
		"counter state": 'A', "index state": 'L', "completeness": 'k'} {
		rows = append(rows, row{name, nsID, newerRecord(nsID, table)})
	}
	for _, id := range []string{nsID, osID} {
		for pattern, change := range map[string]func([]byte){"*.claim": newerLease, "*.release": newerLease,
			"*/manifest": func(b []byte) { b[8]++ }, "*/log-00000001": func(b []byte) { b[8]++ }, "*/roots": newerRoots,
			"*/tree-001": newerPages} {
			if id == nsID && pattern != "*.claim" && pattern != "*/manifest" {
				// Skip this file of the name server. Both servers use the same engine, so the cases
				// for the object server cover it.
				continue
			}
			// The name of a row has the kind of file and the service's type, as in "claim of 08".
			rows = append(rows, row{strings.Trim(pattern, "*./") + " of " + id[:2], id,
				newerFile("services/"+id+"/gen/"+pattern, change)})
		}
	}
	// A quick run tries only the first case.
	if !longtest.On(t) {
		rows = rows[:1]
	}

	// Every command must refuse the changed store as newer. After undo, fsck must find it intact.
	base := newNewerStore(t)
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			s := base.copy(t)
			undo := r.change(s)
			if out := s.refuses("inspect", "check", "--json", s.dir); !strings.Contains(out, `{"kind":"newer",`) {
				t.Errorf("inspect prints no line for scripts:\n%s", out)
			}
			s.refuses("inspect", "dump", "--limit", "1", filepath.Join(s.dir, "services", r.service))
			if out := s.refuses("fsck", s.dir, "--repair", "--payloads", "--json"); !strings.Contains(out, `"newer"`) {
				t.Errorf("fsck prints no line for scripts:\n%s", out)
			}
			if idOf(r.service).Type() == cluster.TypeObject {
				s.refuses("fsck", s.dir, "--rebuild", "--object-server", osID, "--skip-unreadable")
			} else {
				s.refuses("restore", s.dir, "--all", "--backup-dir", s.backups)
			}
			s.refuses("fsck", s.dir, "--service", r.service)
			undo()
			s.must("80 names with bytes, 82 objects, 0 in the trash: 0 problems", "fsck", s.dir, "--payloads")
		})
	}
}

// TestPlaceOfNewerPage checks that inspect prints the offset of a page with a newer version.
// docs/reference/repair.md tells the operator to reset the version at that offset.
func TestPlaceOfNewerPage(t *testing.T) {
	t.Parallel()
	s := &newerStore{ctlHost: &ctlHost{t, t.TempDir()}, dir: storetest.Copy(t), backups: t.TempDir()}
	name := storetest.Glob(t, filepath.Join(s.dir, "services", nsID, "gen/*/tree-001"))[0]
	// Raise the version of the second page only, which begins at offset 8192.
	s.rewrite(name, func(b []byte) []byte {
		newerPages(b[btree.PageBytes:][:btree.PageBytes])
		return b
	})
	if out := s.refuses("inspect", "check", name); !strings.Contains(out, "tree-001+8192 newer") {
		t.Errorf("inspect does not print the place of the page:\n%s", out)
	}
}

// TestNewerTables adds a table that this program does not know. It checks that a restore and a
// rebuild refuse to run, because they would drop the table.
func TestNewerTables(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "it restores and rebuilds a store")
	s := newNewerStore(t)
	for _, id := range []string{nsID, osID} {
		s.update(id, func(tx *store.Tx) error {
			// The first byte of a key names its table, and no table has the letter Z.
			tx.Put([]byte("Zkey"), []byte{1})
			return nil
		})
		s.refuses("inspect", "check", filepath.Join(s.dir, "services", id))
	}
	s.refuses("restore", s.dir, "--all", "--backup-dir", s.backups)
	s.refuses("fsck", s.dir, "--rebuild", "--object-server", osID)
}

// TestNewerControlFiles adds a control file with a later version, of each kind in turn. It checks
// that the commands which read the file refuse it as newer, and not as damaged.
func TestNewerControlFiles(t *testing.T) {
	t.Parallel()
	const host = "000000000000feed"
	s := &newerStore{ctlHost: &ctlHost{T: t}, dir: storetest.Copy(t), backups: t.TempDir()}
	s.local = shortdir.New(t)
	descriptors, _ := filepath.Rel(s.dir, storetest.First(t, s.dir, "volumes/*"))
	owner, _ := filepath.Rel(s.dir, storetest.First(t, s.dir, "services/"+nsID+"/gen/0000000002/owner"))
	for _, c := range []struct {
		kind, file string
		commands   []string // the commands that read the file, besides inspect
	}{
		{"volume", descriptors + "/0000000009", []string{"status", "fsck"}},
		{"settings", "control/settings/0000000009", []string{"status", "get-settings", "put-settings"}},
		{"configuration", "control/configuration/0000000009", []string{"status"}},
		{"heartbeat", "control/hosts/" + host + "/0000000009", []string{"status"}},
		{"unreachable", "control/alive/" + host + ".0000000009.unreachable", nil},
		{"orphans", descriptors + "/orphans/" + osID + ".0000000009", nil},
		{"origin", "services/" + nsID + "/origin", nil},
		{"owner", owner, []string{"status"}},
	} {
		name := filepath.Join(s.dir, c.file)
		undo := s.rewrite(name, newerControlFile(c.kind))
		s.refuses("inspect", "check", name)
		for _, command := range c.commands {
			args := []string{command, s.dir}
			if command == "put-settings" {
				args = append(args, discovery.SettingSigV2+"=0")
			}
			s.refuses(args...)
		}
		undo()

		// Flip one bit of the version, from 9 to 8. The checksum shows that this is damage, and not
		// a newer file.
		undo = s.rewrite(name, func([]byte) []byte {
			return bytes.Replace(newerControlFile(c.kind)(nil), []byte(" v9 "), []byte(" v8 "), 1)
		})
		if out, err := inspectOf(t, "check", name); !errors.Is(err, fault.Corrupt) {
			t.Errorf("%s with a damaged version: %v\n%s", c.kind, err, out)
		}
		undo()
	}
}

// TestNewerBackups checks that a name backup that a newer ostor wrote is neither skipped by a
// restore, nor removed by a backup.
func TestNewerBackups(t *testing.T) {
	t.Parallel()
	s := newNewerStore(t)
	// Make a second backup. The loop raises the version of its volume descriptor, and then of its
	// name server's file.
	s.must("", "backup", s.dir, "--all", "--backup-dir", s.backups)
	for pattern, change := range map[string]func([]byte) []byte{
		"*/volume": newerControlFile("volume"),
		"*/" + nsID + ".*": func(b []byte) []byte {
			// The header has the version in byte 8, and ends with its checksum after 48 bytes.
			b[8] = 9
			sumAtEnd(b[:48])
			return b
		},
	} {
		undo := s.rewrite(storetest.Glob(t, filepath.Join(s.backups, pattern))[1], change)
		s.refuses("restore", s.dir, "--all", "--backup-dir", s.backups)
		s.refuses("restore", s.dir, "--service", nsID, "--backup-dir", s.backups)
		s.refuses("backup", s.dir, "--all", "--backup-dir", s.backups, "--backup-keep", "0s")
		if out := s.must("newer ostor", "backup", "--list", "--backup-dir", s.backups); blames.MatchString(out) {
			t.Errorf("the list says:\n%s", out)
		}
		undo()
	}
}
