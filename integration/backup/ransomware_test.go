//go:build linux

package backup

import (
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// recipe returns the blocks of commands in the section "Against ransomware" of the manual.
func recipe(t *testing.T) []string {
	page, err := os.ReadFile("../../docs/reference/backups.md")
	must.Succeed(t, err)
	_, section, _ := strings.Cut(string(page), "## Against ransomware\n")
	section, _, _ = strings.Cut(section, "\n## ")
	// A block of commands is a run of indented lines.
	return regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, -1)
}

// TestRansomware checks that the manual's commands recover a store after a ransomware attack. The
// simulated attacker destroys the store. With the store's access keys, the attacker then overwrites
// and deletes as much of the repository as its COMPLIANCE retention allows.
func TestRansomware(t *testing.T) {
	begin(t)
	if _, err := os.Stat("/usr/bin/aws"); err != nil {
		t.Skip("needs the AWS CLI: run contrib/install-e2e-deps.sh")
	}
	blocks := recipe(t)
	if len(blocks) != 4 {
		t.Fatalf("the section has %d blocks of commands, and this test knows 4", len(blocks))
	}
	setUp := blocks[0]
	backUp := blocks[1]
	restore := blocks[2]
	startNewRepository := blocks[3]

	// The vault is a second store, which holds the repository.
	vault := newHost(t).serve()
	repo := vault.byProfile("s3://vault/ostor").withPassphrase(passphrase).withEnv("VAULT=" + vault.Endpoint)
	h := newHost(t).serve()
	h.fill()
	h.run(h.shell(repo, setUp+backUp))
	h.put("photos/later", content("later", 20_000))
	h.run(h.shell(repo, backUp))
	want := h.view()

	// Choose a whole second that lies after the last good backup, and before the attack.
	before := time.Now().Add(time.Second).UTC().Truncate(time.Second)
	time.Sleep(time.Until(before) + time.Second) // Some S3 servers keep times only to the second.

	// The attacker overwrites an object, and later destroys the host.
	h.put("photos/later", "pay")
	h.backUp(repo) // A scheduled backup saves the damaged object too.
	h.lose()

	// In the repository, the attacker cannot delete any version, not even a new one. But the
	// attacker overwrites every file, hides every second file behind a delete marker, and adds a
	// false header.
	const pageSize = 1000
	listing, err := harness.ListAll(t.Context(), vault.SDK(), "vault", pageSize)
	must.Succeed(t, err)
	attacked := 0
	for key, e := range listing {
		target := "vault/" + (&url.URL{Path: key}).EscapedPath()
		vault.do(403, "DELETE", target+"?versionId="+*e.Versions[0].VersionId, "")
		vault.do(403, "DELETE", target+"?versionId="+vault.put(target, "encrypted"), "")
		attacked++
		if attacked%2 == 0 {
			vault.delete(target)
		}
	}
	// The false header has a well-formed name, with a very high serial number after the dot.
	vault.put("vault/ostor/header/0123456789abcdef.7fffffffffff0123456789abcdef", "pay")

	// The operator recovers on a new host. A plain restore fails, and points to --repository-at.
	// The manual's restore commands need the variable that the first line of its backup commands
	// sets.
	next := newHost(t)
	next.Keys = h.Keys
	next.exits(1, "--repository-at", next.restoreCommand(repo))
	exports, _, _ := strings.Cut(backUp, "\n")
	restore = regexp.MustCompile(`before=\S+`).ReplaceAllString(restore, "before="+before.Format(time.RFC3339))
	next.run(next.shell(repo, exports+"\n"+restore))
	next.serve().shows(want)

	// The damaged repository takes no more backups, so the manual's commands start a new
	// repository.
	next.exits(1, "damaged", next.backupCommand(repo))
	next.run(next.shell(repo, exports+"\n"+startNewRepository))
	next.run(next.verifyCommand(vault.byProfile("s3://vault/ostor-2").withPassphrase(passphrase)))

	// With --at, a restore finds the earlier state of the repository without --repository-at.
	next.restores(want, repo, "--at", before.Format(time.RFC3339))
}

// TestRepositoryBehindDeleteMarkers checks that commands refuse a repository whose files are hidden
// by delete markers. This also holds if the store has no record of its repository, as after an
// upgrade.
func TestRepositoryBehindDeleteMarkers(t *testing.T) {
	begin(t)
	vault := newHost(t).serve()
	h := newHost(t).serve()
	vault.put("vault", "", "X-Amz-Bucket-Object-Lock-Enabled: true")
	repo := vault.byProfile("s3://vault")
	h.put("photos", "")
	h.put("photos/a", "saved")
	first := h.backUp(repo)
	h.put("photos/a", "saved later")
	newest := h.backUp(repo)
	const pageSize = 1000
	listing, err := harness.ListAll(t.Context(), vault.SDK(), "vault", pageSize)
	must.Succeed(t, err)

	// hide puts a delete marker on each file of the repository whose name contains part.
	hide := func(part string) {
		for key := range listing {
			if strings.Contains(key, part) {
				vault.delete("vault/" + key)
			}
		}
	}

	// With the newest snapshot hidden, only a restore that asks for the first one works. The names
	// of a snapshot's files have its time, with hyphens in place of colons.
	hide(strings.ReplaceAll(newest.Time, ":", "-"))
	h.exits(1, "behind a delete marker", h.verifyCommand(repo))
	h.exits(1, "behind a delete marker", h.bucketCommand(repo, "photos"))
	h.run(h.bucketCommand(repo, "photos", "--at", first.Time))

	// With all snapshots hidden, a backup must not start afresh unless it is told to. The snapshots
	// are in the directory "points".
	hide("points/")
	h.exits(1, "(?s)behind delete markers.*--new-repository", h.backupCommand(repo))

	// A backup must also refuse to start afresh if all files are hidden, and the store has lost its
	// record of the repository.
	const allFiles = ""
	hide(allFiles)
	// The store's records of its repositories are the files whose names begin with "place.".
	for name := range filesOf(t, h.Dir+"/control/backups") {
		if strings.Contains(name, "/place.") {
			must.Succeed(t, os.Remove(name))
		}
	}
	h.exits(1, "(?s)behind delete markers.*--new-repository", h.backupCommand(repo))

	// A restore with --at reads the repository as it was at that time. At the time of the newest
	// snapshot, the backup had not written all of that snapshot's files yet. So the restore must
	// fail, and must not fall back to the snapshot before it.
	h.exits(1, "--repository-at", h.bucketCommand(repo, "photos", "--at", newest.Time))
	h.backUp(repo, "--new-repository")
	h.run(h.verifyCommand(repo))
}
