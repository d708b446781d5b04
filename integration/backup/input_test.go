//go:build linux

package backup

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// refusedEverywhere checks that backup, verification and both kinds of restore refuse repo with a
// message that matches cause, and that the full restore leaves no files.
func (h *host) refusedEverywhere(repo repository, cause string) {
	h.Helper()
	next := newHost(h.T)

	// Run the commands in parallel, because each retries for a while if its server is unreachable.
	var running sync.WaitGroup
	for _, cmd := range []*exec.Cmd{h.backupCommand(repo), h.verifyCommand(repo),
		h.bucketCommand(repo, "photos", "--as", "other"), next.restoreCommand(repo)} {
		running.Go(func() { h.exits(1, cause, cmd) })
	}
	running.Wait()
	same(h.T, filesOf(h.T, next.Dir), nil)
}

// TestWrongPassphrase checks that commands refuse a passphrase that is wrong, missing or not
// needed, and leave the repository and the store unchanged.
func TestWrongPassphrase(t *testing.T) {
	h, plain, want := backedUp(t)
	repo := newDirectory(t)
	h.backUp(repo.withPassphrase(passphrase))
	before := filesOf(t, repo.name)
	h.refusedEverywhere(repo.withPassphrase("another horse, another staple"), "wrong passphrase")
	h.refusedEverywhere(repo, "are encrypted")
	h.refusedEverywhere(plain.withPassphrase(passphrase), "not encrypted")

	// With --every, the command must exit at once instead of starting its schedule.
	h.exits(2, "wrong passphrase", h.backupCommand(repo.withPassphrase("another horse"), "--every", "1m"))
	h.exits(2, "are encrypted", h.backupCommand(repo, "--every", "1m"))
	h.exits(2, "not encrypted", h.backupCommand(plain.withPassphrase(passphrase), "--every", "1m"))
	same(t, filesOf(t, repo.name), before)
	h.shows(want)

	// A key file that is missing or empty is refused before anything is written.
	unused := newDirectory(t).withFlags("--backup-key-file", h.Path("key"))
	h.exits(2, h.Path("key"), h.backupCommand(unused))
	harness.WriteFile(t, h.Path("key"), "\n")
	h.exits(2, "empty", h.backupCommand(unused))
	same(t, filesOf(t, unused.name), nil)
}

// TestUnusableDirectory checks that commands refuse a directory that cannot serve as the store's
// repository, and change nothing.
func TestUnusableDirectory(t *testing.T) {
	h, repo, want := backedUp(t)

	// The path does not exist, or is a regular file.
	missing := repository{name: h.Path("unmounted/backups")}
	h.refusedEverywhere(missing, "does not exist|no directory")
	same(t, filesOf(t, missing.name), nil)
	// newHost has created "kms" as a regular file.
	h.refusedEverywhere(repository{name: h.Path("kms")}, "not a directory")

	// The repository belongs to another store.
	before := filesOf(t, repo.name)
	other := newHost(t).serve()
	other.exits(1, "another (store|cluster)", other.backupCommand(repo, "--backup-keep", now()))
	same(t, filesOf(t, repo.name), before)

	// All copies of the repository's header are damaged.
	for name := range filesOf(t, repo.name+"/header") {
		flip(t, name, 10)
	}
	before = filesOf(t, repo.name)
	h.refusedEverywhere(repo, "damaged")
	same(t, filesOf(t, repo.name), before)
	h.shows(want)
}

// TestFullDirectory checks backups to a file system that runs full, and is then enlarged.
func TestFullDirectory(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to mount a small file system")
	}
	begin(t)
	repo := newDirectory(t)
	must.Succeed(t, syscall.Mount("none", repo.name, "tmpfs", 0, "size=4m"))
	t.Cleanup(func() { syscall.Unmount(repo.name, syscall.MNT_DETACH) })
	outgrow(t, repo, func() {
		must.Succeed(t, syscall.Mount("none", repo.name, "tmpfs", syscall.MS_REMOUNT, "size=32m"))
	})
}

// outgrow lets a new store outgrow a repository with room for 4 MiB. The backup that does not fit
// must fail and leave the older snapshot intact. After enlarge has made room, a backup must
// succeed.
func outgrow(t *testing.T, repo repository, enlarge func()) *host {
	h := newHost(t).serve()
	h.fill()
	h.backUp(repo)
	want := h.view()
	h.put("photos/film", content("film", 6<<20))
	h.exits(1, "is full", h.backupCommand(repo, "--backup-keep", now()))
	h.run(h.verifyCommand(repo))
	h.restores(want, repo)
	enlarge()
	h.backUp(repo)
	h.restores(h.view(), repo)
	return h
}

// TestUnusableBucket checks backups to a bucket that is over its quota, missing, refuses the keys
// or cannot be reached.
func TestUnusableBucket(t *testing.T) {
	begin(t)
	vault := newHost(t).serve()
	vault.put("vault", "")
	quota := func(bytes int) {
		vault.do(200, "PATCH", "-/admin/v1/buckets/vault", fmt.Sprintf(`{"limits":{"quotaBytes":%d}}`, bytes),
			"Content-Type: application/json")
	}
	quota(4 << 20)
	repo := vault.byVariables("s3://vault/site")
	h := outgrow(t, repo, func() { quota(32 << 20) })

	before := vault.view()
	h.refusedEverywhere(vault.byVariables("s3://missing/site"), "does not exist")
	h.refusedEverywhere(repo.withEnv("AWS_SECRET_ACCESS_KEY=wrong"), "keys")
	h.exits(2, "profile", h.backupCommand(repo, "--backup-profile", "unknown"))
	vault.shows(before)
	vault.Stop()
	h.refusedEverywhere(repo, "cannot reach")
}

// TestBadTargetsAndFlags checks that commands with wrong arguments fail with a message that names
// the mistake, and change neither the repository nor the store.
func TestBadTargetsAndFlags(t *testing.T) {
	h, repo, want := backedUp(t)
	before := filesOf(t, repo.name)

	// A full restore needs a snapshot from the time that --at names, and an empty directory.
	next := newHost(t)
	next.exits(1, "no .*backup", next.restoreCommand(repo, "--at", "2001-01-01T00:00:00Z"))
	same(t, filesOf(t, next.Dir), nil)
	must.Succeed(t, os.MkdirAll(next.Dir, 0o700))
	harness.WriteFile(t, next.Dir+"/thesis", "the only copy")
	next.exits(1, "not empty", next.restoreCommand(repo))
	same(t, filesOf(t, next.Dir), facts{next.Dir + "/thesis": "the only copy"})

	// Restores refuse the directory of a running store, and a misspelled bucket or prefix. Invalid
	// values of flags exit with 2.
	h.exits(1, "not empty", h.restoreCommand(repo))
	h.exits(1, "fotos", h.bucketCommand(repo, "fotos"))
	h.exits(1, "holliday", h.bucketCommand(repo, "photos/holliday/"))
	h.exits(2, "Not A Name", h.bucketCommand(repo, "photos", "--as", "Not A Name"))
	h.exits(2, "backup-rate", h.backupCommand(repo, "--backup-rate", "fast"))
	h.exits(2, "backup-keep", h.backupCommand(repo, "--backup-keep", "30"))
	h.exits(2, "every", h.backupCommand(repo, "--every", "-1m"))
	h.exits(2, "sample", h.verifyCommand(repo, "--sample", "200%"))

	// A full restore does not overwrite a stopped store either.
	h.Stop()
	h.exits(1, "not empty", h.restoreCommand(repo))
	same(t, filesOf(t, repo.name), before)
	h.serve().shows(want)
}
