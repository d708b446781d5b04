//go:build linux

package upgrade

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestBackupsOfReleases lets each release fill a store with all its features, and back it up with
// contents to three repositories: unencrypted, with a passphrase, and with a key file. Today's
// programs must list, verify, restore and continue these backups.
func TestBackupsOfReleases(t *testing.T) { eachRelease(t, "0.3.0", backupsOfRelease) }

// backupsOfRelease is TestBackupsOfReleases for the store of one release.
func backupsOfRelease(s *store) {
	must.Succeed(s.T, os.WriteFile(s.path("backup.key"), []byte(content("a key that is no text", 32)), 0o600))
	archives := []archive{
		{store: s, name: "plain"},
		{store: s, name: "passphrase", secret: "OSTOR_BACKUP_PASSPHRASE=ein grünes Pferd"},
		{store: s, name: "key-file", secret: "OSTOR_BACKUP_KEY_FILE=" + s.path("backup.key")},
	}
	s.host = &serve{}
	s.host.create(s)
	s.putSettings()
	s.host.start(s)

	// The object in this bucket tells the backups apart. It differs in each of them, so it is left
	// out of the answers that are compared.
	c := s.client("changing").manager()
	c = c.as(c.newUser("owner")).createBucket()
	version := func(name string) string { return content(name, 70_000) }

	// The release makes two backups in each repository, one after each round of using all its
	// features. The first round's data ends up in the B+trees, and the second's only in the redo
	// logs.
	saved := map[string][]backup{}
	for _, r := range []round{inTree, inLog} {
		s.fillRound(serveFeatures, r)
		c.put("key", version(string(r)))
		for _, a := range archives {
			saved[a.name] = append(saved[a.name], a.backUp())
		}
	}
	// Keep the release's answers to all registered questions. A restored store must give the same.
	s.record()

	// Since 0.4.0, repositories have format 2, and the store keeps a catalog of each.
	format := 1
	catalogs := facts{}
	if s.has("0.4.0") {
		format = 2
		catalogs = s.catalogs(archives)
	}
	for _, a := range archives {
		a.hasFormat(format)
	}
	s.host.stop(s, syscall.SIGKILL)
	s.useToday()

	// Today's programs restore the whole store from each repository.
	for _, a := range archives {
		a.check(saved[a.name])
		s.restoreWhole(a)
		c.wantContent("key", version(string(inLog)))
		s.host.stop(s, syscall.SIGTERM)
		must.Succeed(s.T, os.RemoveAll(s.path(s.folder)))
	}

	// Today's programs take over the original store, and add a backup to each repository. Each
	// restore has switched to a new directory, so switch back first.
	s.moveTo("original")
	s.host = &serve{}
	s.host.start(s)
	if s.has("0.4.0") {
		if changed := catalogs.changedIn(s.catalogs(archives)); len(changed) > 0 {
			s.Errorf("the list of backups has changed in %q, and was %v", changed, catalogs)
		}
	}
	c.put("key", version("today"))
	for _, a := range archives {
		first := saved[a.name][0]
		next := a.backUp()
		// The new backup must be small, because it reuses the contents that the release has saved.
		if next.Written > first.Written/4 {
			s.Errorf("%s: today's backup writes %d bytes and the first one %d: it does not use the contents that "+
				"are there", a.name, next.Written, first.Written)
		}
		a.check(append(saved[a.name], next))
		a.hasFormat(2)

		// Restore the bucket from the release's first backup, under a new name. c.in returns the
		// client for that name.
		a.run("restore", s.mount(), "--bucket", c.bucket, "--at", first.Time, "--as", c.in(a.name).bucket)
		c.in(a.name).await(200, "HEAD key", "")
		c.in(a.name).wantContent("key", version(string(inTree)))
	}

	// Restore the newest backup, which consists of files that the release wrote and files that
	// today's programs wrote.
	s.host.stop(s, syscall.SIGKILL)
	s.restoreWhole(archives[len(archives)-1])
	c.wantContent("key", version("today"))

	// Let the pending events and replicas through, and continue to use each feature.
	s.receivers.open.Store(true)
	s.goOn()
}

// catalogs returns what the store has recorded about its backup repositories. It fails the test if
// one of the archives is missing there.
func (s *store) catalogs(archives []archive) facts {
	s.Helper()
	c := s.client("catalogs").manager()
	var list struct{ Repositories []any }
	c.decode(c.do(200, "GET "+api+"/backups", "").body, &list)
	f := facts{}
	f.addJSON("repositories", list.Repositories)
	for _, a := range archives {
		// The facts have each string of the JSON in quotes.
		if !slices.Contains(slices.Collect(maps.Values(f)), strconv.Quote(s.path(a.name))) {
			s.Errorf("the store has no catalog of %s: %v", a.name, f)
		}
	}
	return f
}

// restoredAs stores an encrypted object that a restore has copied into a bucket with another name.
// The encryption envelope of that copy still names the original bucket.
func restoredAs(c client) checkAfterUpgrade {
	body := content("restored", 100_000)
	c = c.as(c.newUser("owner")).createBucket()
	c.put("key", body, "X-Amz-Server-Side-Encryption: AES256")
	a := archive{store: c.store, name: c.name()}
	restored := c.in("copy")
	a.backUp()

	// Delete the repository, so that the copy cannot depend on it.
	a.run("restore", c.store.mount(), "--bucket", c.bucket, "--as", restored.bucket)
	must.Succeed(c.T, os.RemoveAll(c.store.path(a.name)))
	restored.await(200, "HEAD key", "AES256")
	restored.askAll("key")
	return func() {
		restored.put("again", "", restored.source("key"))
		restored.wantContent("again", body)
	}
}

// archive is a backup repository in a directory, for backups that include the contents of objects.
type archive struct {
	store  *store
	name   string
	secret string // the environment variable with its secret, as NAME=VALUE; "" if it is unencrypted
}

// backup has the JSON fields that ostor-ctl prints about a backup.
type backup struct {
	Time                          string
	Complete, Contents, Encrypted bool
	Written                       int64 `json:"written_bytes"`
}

// backUp adds a backup of the running store to the repository, with the contents of all objects. It
// returns what ostor-ctl reports about that backup.
func (a archive) backUp() (b backup) {
	a.store.Helper()
	must.Succeed(a.store.T, os.MkdirAll(a.store.path(a.name), 0o700))
	a.decode(&b, "backup", a.store.mount(), "--all", "--contents", "--running", "--backup-rate", "unlimited")
	if b.Encrypted != (a.secret != "") {
		a.store.Errorf("%s: the backup says encrypted = %v", a.name, b.Encrypted)
	}
	return b
}

// check lists and verifies the archive, which must have exactly the backups in want. An encrypted
// archive must not open without its secret.
func (a archive) check(want []backup) {
	a.store.Helper()
	var list struct{ Backups []backup }
	a.decode(&list, "backup", "--list")
	if !slices.EqualFunc(list.Backups, want, func(got, want backup) bool {
		return got.Time == want.Time && got.Complete && got.Contents
	}) {
		a.store.Errorf("%s lists the backups %+v, want %+v, complete", a.name, list.Backups, want)
	}
	var verified struct {
		Backups int
		Intact  bool
	}
	a.decode(&verified, "backup", "--verify")
	if verified.Backups != len(want) || !verified.Intact {
		a.store.Errorf("%s: --verify finds %+v, want %d intact backups", a.name, verified, len(want))
	}
	if a.secret == "" {
		return
	}
	if _, err := (archive{store: a.store, name: a.name}).output("backup", "--verify"); err == nil {
		a.store.Errorf("%s opens without its secret", a.name)
	}
}

// hasFormat checks that each header file of the repository has this format version.
func (a archive) hasFormat(version int) {
	a.store.Helper()
	headers, err := filepath.Glob(a.store.path(a.name, "header", "*"))
	if err != nil || len(headers) == 0 {
		a.store.Fatalf("%s has no header: %v", a.name, err)
	}
	for _, name := range headers {
		text, err := os.ReadFile(name)
		if err != nil || !strings.Contains(string(text), fmt.Sprintf(`"ostor_backup":%d,`, version)) {
			a.store.Errorf("%s is %.100q, want version %d: %v", name, text, version, err)
		}
	}
}

// decode runs ostor-ctl with --json on the repository, and decodes its output into the given value.
func (a archive) decode(into any, args ...string) {
	a.store.Helper()
	must.Succeed(a.store.T, json.Unmarshal([]byte(a.run(with(args, "--json")...)), into))
}

// run runs ostor-ctl with these arguments on the backup repository, and returns its output. The
// command must succeed.
func (a archive) run(args ...string) string {
	a.store.Helper()
	out, err := a.output(args...)
	must.Succeed(a.store.T, err)
	return out
}

// output runs ostor-ctl with these arguments on the backup repository, and gives it the
// repository's secret.
func (a archive) output(args ...string) (string, error) {
	cmd := a.store.rig.Command("ostor-ctl", with(args, "--backup-dir", a.store.path(a.name))...)
	if a.secret != "" {
		cmd.Env = append(cmd.Env, a.secret)
	}
	return rig.OutputWithin(rig.Timeout, cmd)
}
