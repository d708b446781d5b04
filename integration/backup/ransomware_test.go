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

// recipe returns the blocks of commands in the manual's section against ransomware.
func recipe(t *testing.T) []string {
	page, err := os.ReadFile("../../docs/reference/backups.md")
	must.Succeed(t, err)
	_, section, _ := strings.Cut(string(page), "## Against ransomware\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, -1)
}

// TestRansomware plays an attack and the recovery, with the manual's commands. The attacker
// destroys the store, and does everything to the repository that the store's keys allow under a
// COMPLIANCE retention.
func TestRansomware(t *testing.T) {
	begin(t)
	if _, err := os.Stat("/usr/bin/aws"); err != nil {
		t.Skip("needs the AWS CLI: run contrib/install-e2e-deps.sh")
	}
	blocks := recipe(t)
	if len(blocks) != 4 {
		t.Fatalf("the section has %d blocks of commands, and this test knows 4", len(blocks))
	}
	setUp, backUp, restore, goOn := blocks[0], blocks[1], blocks[2], blocks[3]
	vault := newHost(t).serve()
	repo := vault.byProfile("s3://vault/ostor").withPassphrase(passphrase).withEnv("VAULT=" + vault.Endpoint)
	h := newHost(t).serve()
	h.fill()
	h.run(h.shell(repo, setUp+backUp))
	h.put("photos/later", content("later", 20_000))
	h.run(h.shell(repo, backUp))
	want := h.view()
	before := time.Now().Add(time.Second).UTC().Truncate(time.Second)
	time.Sleep(time.Until(before) + time.Second) // Some servers keep times only to the second.

	h.put("photos/later", "pay")
	h.backUp(repo) // A scheduled backup saves the damaged state too.
	h.lose()
	listing, err := harness.ListAll(t.Context(), vault.SDK(), "vault", 1000)
	must.Succeed(t, err)
	n := 0
	for key, e := range listing {
		target := "vault/" + (&url.URL{Path: key}).EscapedPath()
		vault.do(403, "DELETE", target+"?versionId="+*e.Versions[0].VersionId, "")
		vault.do(403, "DELETE", target+"?versionId="+vault.put(target, "encrypted"), "")
		n++
		if n%2 == 0 {
			vault.delete(target)
		}
	}
	vault.put("vault/ostor/header/0123456789abcdef.7fffffffffff0123456789abcdef", "pay")

	next := newHost(t)
	next.Keys = h.Keys
	next.exits(1, "--repository-at", next.restoreCommand(repo))
	exports, _, _ := strings.Cut(backUp, "\n")
	restore = regexp.MustCompile(`before=\S+`).ReplaceAllString(restore, "before="+before.Format(time.RFC3339))
	next.run(next.shell(repo, exports+"\n"+restore))
	next.serve().shows(want)
	next.exits(1, "damaged", next.backupCommand(repo))
	next.run(next.shell(repo, exports+"\n"+goOn))
	next.run(next.verifyCommand(vault.byProfile("s3://vault/ostor-2").withPassphrase(passphrase)))

	// With --at alone, the restore finds the earlier state of the repository.
	next.restores(want, repo, "--at", before.Format(time.RFC3339))
}

// TestRepositoryBehindDeleteMarkers hides all files of a repository behind delete markers. The
// store has no record of that repository, as after an upgrade.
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
	listing, err := harness.ListAll(t.Context(), vault.SDK(), "vault", 1000)
	must.Succeed(t, err)
	hide := func(part string) {
		for key := range listing {
			if strings.Contains(key, part) {
				vault.delete("vault/" + key)
			}
		}
	}
	hide(strings.ReplaceAll(newest.Time, ":", "-"))
	h.exits(1, "behind a delete marker", h.verifyCommand(repo))
	h.exits(1, "behind a delete marker", h.bucketCommand(repo, "photos"))
	h.run(h.bucketCommand(repo, "photos", "--at", first.Time))
	hide("points/")
	h.exits(1, "(?s)behind delete markers.*--new-repository", h.backupCommand(repo))
	hide("")
	for name := range filesOf(t, h.Dir+"/control/backups") {
		if strings.Contains(name, "/place.") {
			must.Succeed(t, os.Remove(name))
		}
	}
	h.exits(1, "(?s)behind delete markers.*--new-repository", h.backupCommand(repo))
	// The command must fail. The snapshot of that time was not yet completely stored then, and an
	// earlier snapshot is not what the operator has asked for.
	h.exits(1, "--repository-at", h.bucketCommand(repo, "photos", "--at", newest.Time))
	h.backUp(repo, "--new-repository")
	h.run(h.verifyCommand(repo))
}
