//go:build linux

package packages

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/must"
)

// The locations of the two backup repositories in docs/backup.md.
const (
	onDisk = "/backup/ostor"
	onS3   = "s3://backups/ostor"
)

// TestLostStore follows docs/backup.md and docs/recovery.md on one host. The store loses objects,
// then all its files, then its disk, then its host, and then disk and host together. Finally it is
// restored from an S3 server.
func TestLostStore(t *testing.T) {
	begin(t)
	d := newGuidedDrill(t, 1)
	d.backUpTo(onDisk)
	d.loseInvoices()
	d.damageTwoObjects()

	// The store loses all its files. The file command.sock stands for the socket of a running
	// command.
	d.sh(0, "touch /run/ostor/command.sock")
	d.empty()
	d.restoreOneHost()
	// rm fails unless command.sock is still there. When the systemd unit of the lost store failed,
	// it must not have removed this socket.
	d.sh(0, "rm /run/ostor/command.sock")

	// The store loses its disk: an empty directory is mounted in its place.
	const mountDisk = "mkdir -p /mnt/cluster/disk $OSTOR_MOUNT; mount --bind /mnt/cluster/disk $OSTOR_MOUNT"
	d.stop()
	d.sh(0, mountDisk, "! systemctl start ostor")
	d.hosts[0].AwaitJournal("ostor", "there is no store in "+d.dir+" any more")
	d.restoreOneHost()

	// The store loses its host, but the disk survives.
	d.replaceHost(0)
	d.sh(0, mountDisk)
	d.reader.Follow("recovery.md", "A single host whose disk has survived")
	d.check()
	d.putSettingsBack(0)
	d.sh(0, "systemctl restart ostor")
	d.backUpNow()

	// The store loses host and disk.
	d.replaceHost(0)
	d.putSettingsBack(0)
	d.restoreOneHost()

	// The store also loses the disk with the backups.
	d.backUpTo(onS3)
	d.sh(0, "rm -r "+onDisk+"/*")
	d.reader.Follow("backup.md", "Keep what a restore needs")
	d.sh(0, "mv /root/ostor-settings.tar.gz /backup")
	d.replaceHost(0)
	d.sh(0, "mv /backup/ostor-settings.tar.gz /root")
	d.reader.Follow("recovery.md", "Step 1: Put the key and the settings back")
	d.restoreOneHost()
}

// TestLostCluster restores a lost cluster three times: on its old hosts, on old and new hosts, and
// from an S3 server on new hosts only. Nobody stops the units of the surviving hosts first.
func TestLostCluster(t *testing.T) {
	begin(t)
	d := newGuidedDrill(t, 3)
	d.backUpTo(onDisk)
	// The deletion repeats until it succeeds, because running agents keep creating files.
	const remove = "until rm -rf $OSTOR_MOUNT; do :; done"

	d.empty()
	// The agents keep running, and create their directories again.
	d.sh(0, "until test -d $OSTOR_MOUNT/control/hosts; do sleep 0.2; done")

	// Kill a restore when it has begun. The unfinished store must not become a cluster.
	d.sh(0, "ostor restore $BACKUP $OSTOR_MOUNT --key-file $KEY &",
		"until test -e $OSTOR_MOUNT/unfinished-restore; do kill -0 $!; sleep 0.1; done", "kill -9 $!")
	const refused = 1 // the exit code
	contains(t, d.sh(refused, "ostor cluster create $OSTOR_MOUNT"), "is not finished")
	d.restoreCluster("make it a cluster again")
	d.put("after")
	d.backUpNow()

	// Lose the store and the first host. The two other hosts still form a quorum of the lost
	// cluster.
	d.replaceHost(0)
	d.sh(0, remove)
	d.putSettingsBack(0)
	d.restoreCluster("to make it a cluster")

	// Lose the store, all hosts, and the backups on the disk. Only the S3 server is left.
	d.backUpTo(onS3)
	for i := range d.hosts {
		d.replaceHost(i)
	}
	d.sh(0, remove, "rm -r "+onDisk+"/*")
	for i := range d.hosts {
		d.putSettingsBack(i)
	}
	d.restoreCluster("to make it a cluster")
}

// empty deletes all files of the running store, but not its directory. It retries, because the
// store keeps creating files.
func (d *drill) empty() { d.sh(0, "until rm -rf $OSTOR_MOUNT/*; do :; done") }

// newReader returns a reader of the manual for the drill. Times, sizes and counts may differ from
// the manual. The prompt host1 always means the first of the drill's current hosts, also after a
// host was replaced.
func (d *drill) newReader() *transcript.Reader {
	return newReader(d.T, func() []*machine { return d.hosts }).
		Vary(`\S+ ago`, `(?:\S+Z \S+ \S+ the whole store, with contents\n)+`, `[\d.]+ [kKM]i?B`,
			`services/\S+`, `\d+ (?:backups?|changes?)`, `\d+ buckets?, \d+ objects`, `none \d+ none`)
}

// removeDeadHost cuts the power of the third host, and removes it from the cluster as
// docs/recovery.md says.
func (d *drill) removeDeadHost() {
	d.Helper()
	d.hosts[2].CutPower()
	d.hosts = d.hosts[:2]
	// The section's first block of commands is typed once. The second is repeated until its output
	// is as the page shows it.
	steps := transcript.Read(d.T, "recovery.md", "In a cluster")
	reader := d.newReader()
	reader.Type(steps[0]...)
	reader.Await(steps[1]...)
	d.check()
}

// guidedDrill is a store that is backed up and restored as docs/backup.md and docs/recovery.md say.
type guidedDrill struct {
	*drill
	reader     *transcript.Reader
	repository string
}

// newGuidedDrill sets up a store with some objects on the given number of hosts, and gives each
// host the key for encrypted backups.
func newGuidedDrill(t *testing.T, hosts int) *guidedDrill {
	t.Helper()
	d := &guidedDrill{drill: newDrill(t, hosts)}
	d.reader = d.newReader()
	key := transcript.Read(t, "backup.md", "Create the encryption key")
	d.reader.Type(key[0]...)
	d.typeOnEach(key[1])
	return d
}

// typeOn runs steps of root on the host with index i. In a cluster it restarts ostor-agentd instead
// of ostor, as the guides say.
func (d *guidedDrill) typeOn(i int, steps []transcript.Step) {
	d.Helper()
	for _, s := range steps {
		s.Prompt = []string{"host1#", "host2#", "host3#"}[i]
		s.Command = strings.Replace(s.Command, "restart ostor", "restart "+d.unit(), 1)
		d.reader.Type(s)
	}
}

// typeOnEach runs the same steps of root on each host of the drill.
func (d *guidedDrill) typeOnEach(steps []transcript.Step) {
	d.Helper()
	for i := range d.hosts {
		d.typeOn(i, steps)
	}
}

// inRepository joins the code blocks of a section of the manual into one list of steps. In their
// expected output, it replaces the page's backup repository with the one that the drill uses.
func (d *guidedDrill) inRepository(blocks [][]transcript.Step) []transcript.Step {
	steps := slices.Concat(blocks...)
	for i := range steps {
		steps[i].Shown = strings.ReplaceAll(steps[i].Shown, onDisk, d.repository)
	}
	return steps
}

// backUpTo sets up scheduled backups to a repository as docs/backup.md says, and waits for the
// first backup.
func (d *guidedDrill) backUpTo(repository string) {
	d.Helper()
	d.repository = repository
	if repository == onDisk {
		d.typeOnEach(transcript.Read(d.T, "backup.md", "Back up to another disk")[0])
	} else {
		d.startVault()
		d.typeOnEach(slices.Concat(transcript.Read(d.T, "backup.md", "Back up to an S3 server")...))
		// The disk gets no more backups, so ostor status must stop reporting on that repository.
		d.sh(0, "ostor backup "+onDisk+" --forget")
	}
	d.reader.Await(d.inRepository(transcript.Read(d.T, "backup.md", "See that it works"))...)
	d.reader.Type(d.inRepository(transcript.Read(d.T, "backup.md", "Verify the backups"))...)
	d.backUpNow()
	// Without the key, the backups on the disk must be unreadable.
	const refused = 1 // the exit code
	contains(d.T, d.sh(refused, "ostor ctl backup --list --backup-key-file= --backup-dir "+onDisk), "encrypted")
	d.check()
}

// startVault starts a second ostor on a host of its own, as the S3 server that stores the backups.
// docs/backup.md calls that server "vault".
func (d *guidedDrill) startVault() {
	d.Helper()
	vault := d.fleet.addHost()
	vault.Append("/etc/ostor/secret", "vault-secret")
	vault.Append(settings, "listen: 0.0.0.0:9000", "default-buckets: [backups]", "root-user: vault",
		"root-password-file: /etc/ostor/secret")
	vault.Run("systemctl start ostor")
	d.reader.Fill("https://vault.example.com", "http://"+vault.Link.Address+":9000").
		Fill("YOUR-ACCESS-KEY", "vault").Fill("YOUR-SECRET-KEY", "vault-secret")
}

// backUpNow makes a backup by hand. It retries while the server is making a scheduled backup.
func (d *guidedDrill) backUpNow() {
	d.Helper()
	d.reader.Await(d.inRepository(transcript.Read(d.T, "backup.md", "Make a backup now"))...)
}

// putSettingsBack gives the host with index i the backup key and the backup settings, as
// docs/recovery.md says.
func (d *guidedDrill) putSettingsBack(i int) {
	d.Helper()
	blocks := transcript.Read(d.T, "recovery.md", "If you have only the backup key")
	key, diskSettings, s3Settings := blocks[0], blocks[1], blocks[2]
	if d.repository == onDisk {
		d.typeOn(i, slices.Concat(key, diskSettings))
		return
	}
	// The first block of the page loads the keys of the S3 server into the shell.
	d.typeOn(i, slices.Concat(key, s3Settings, transcript.Read(d.T, "recovery.md", "Recovery")[0]))
}

// restoreOneHost restores the store of a single host from its backup, and starts it.
func (d *guidedDrill) restoreOneHost() {
	d.Helper()
	d.restore(transcript.Read(d.T, "recovery.md", "Step 2 on one host: Restore and start"))
}

// restoreCluster restores the store of three hosts from its backup, and makes it a cluster again.
// The output of the manual's commands must contain the text in the argument advice.
func (d *guidedDrill) restoreCluster(advice string) {
	d.Helper()
	contains(d.T, d.restore(transcript.Read(d.T, "recovery.md", "Step 2 in a cluster: Restore and join")), advice)
	contains(d.T, d.sh(0, "ostor status"), "3 of 3 work")
}

// restore runs two code blocks of the manual: the first has the steps of a restore, and the second
// has the checks. The restored server must make backups again. restore returns the output of the
// first block.
func (d *guidedDrill) restore(blocks [][]transcript.Step) (out string) {
	d.Helper()
	begun := time.Now()
	for _, step := range blocks[0] {
		out += d.reader.Type(step)
		d.checkOwners()
	}
	d.reader.Await(blocks[1]...)
	d.check()
	await(d.T, "a backup of the restored store", func() (string, bool) {
		status, _ := d.hosts[0].Try("ostor status --json 2>/dev/null")
		return status, hasBackupAfter(status, begun)
	})
	return out
}

// loseInvoices deletes a bucket, and restores it as docs/recovery.md says. Then it does the same
// with one deleted and one overwritten object.
func (d *guidedDrill) loseInvoices() {
	const bucket, first, second = "invoices", "2026/01.pdf", "2026/02.pdf"
	u := d.user(d.hosts[0])
	u.makeBucket(bucket)
	u.put(bucket, first)
	u.put(bucket, second)
	d.backUpNow()
	d.sh(0, "ostor bucket delete --force "+bucket)
	d.backUpNow()
	d.reader.Follow("recovery.md", "A bucket was deleted")
	u.check(bucket, first)

	// Make a backup, and remember its time. The restore below must go back to it.
	before := d.find(d.sh(0, "ostor backup"), `backup of (\S+)`)[1]
	_, err := u.client().DeleteObject(d.Context(), &s3.DeleteObjectInput{Bucket: new(bucket), Key: new(first)})
	must.Succeed(d, err)
	_, err = u.client().PutObject(d.Context(),
		&s3.PutObjectInput{Bucket: new(bucket), Key: new(second), Body: strings.NewReader("other")})
	must.Succeed(d, err)
	d.backUpNow()
	// The restore may report its two changes in any order.
	const added, replaced = "add invoices/" + first + "\n", "replace invoices/" + second + "\n"
	d.newReader().Fill("2026-12-22T10:00:00.412Z", before).Vary(added+replaced+"|"+replaced+added).
		Follow("recovery.md", "Objects were deleted or overwritten")
	u.check(bucket, first)
	u.check(bucket, second)
}

// damageTwoObjects damages an object that is in the backup, and a newer one that is not. The store
// must still serve the first object. It must refuse the second, and report it until a client
// uploads it again.
func (d *guidedDrill) damageTwoObjects() {
	const newer = "new.jpg"
	d.put(newer)
	// The newer object stays out of the backup. The restart below does not change that, because a
	// server makes no backup at its start while the last one is fresh.
	d.stop()

	// Overwrite the first byte of both objects in their pool files.
	for _, key := range []string{d.objects[0], newer} {
		at := d.find(d.poolOf(key), `(.*):(\d+)`)
		file, offset := at[1], at[2]
		d.sh(0, "printf X | dd bs=1 conv=notrunc of="+file+" seek="+offset)
	}
	d.switchAll(startLine)
	u := d.user(d.hosts[0])
	u.check(photos, d.objects[0])
	got, err := u.client().GetObject(d.Context(), &s3.GetObjectInput{Bucket: new(photos), Key: new(newer)})
	// The gateway may send the headers before it finds the damage. Then the error comes with the
	// body.
	if err == nil {
		_, err = io.Copy(io.Discard, got.Body)
		_ = got.Body.Close()
	}
	if err == nil {
		d.Error("a damaged object is served")
	}

	// The page's first block shows the damage in the status. Its second block shows that the new
	// upload has cleared the report.
	blocks := transcript.Read(d.T, "recovery.md", "Objects are damaged")
	d.newReader().MayFail("ostor status").Await(blocks[0]...)
	u.put(photos, newer)
	d.reader.Await(blocks[1]...)
	d.backUpNow()
}
