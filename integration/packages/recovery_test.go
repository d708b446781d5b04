//go:build linux

package packages

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/internal/testkit/must"
)

const (
	// exampleTime is the time in the manual's examples of a restore.
	exampleTime = "2026-12-22T10:00:00Z"

	// These are titles of sections in docs/reference/repair.md.
	nameBackup = "Make a name backup"
	lostNames  = "A name server is damaged or gone"
	confirm    = "Confirm the names"

	// services is the directory that has the directories of all servers, as a shell spells it.
	services = "$OSTOR_MOUNT/services/"
)

// TestRecovery causes the accidents of docs/reference/repair.md in one store, one after the other,
// and repairs each as the page says. It tests what is special to packages: the units, the owners of
// files, and several hosts. Package worstday checks the details of each repair.
func TestRecovery(t *testing.T) {
	begin(t)
	for _, hosts := range []int{1, 3} {
		t.Run(fmt.Sprint("hosts=", hosts), func(t *testing.T) {
			t.Parallel()
			d := newDrill(t, hosts)
			d.backUpDaily()
			for _, accident := range []func(){
				d.deleteObject, d.returnToCopy, d.damageObjectServer, d.loseObjectServer, d.damageObject,
				d.loseNameServer, d.rollBack, d.interruptRestore, d.copyWhileRunning, d.damageLogAndVersion,
				d.loseClusterKey,
			} {
				d.replacements = nil
				accident()
			}
			d.hosts[0].Run("systemctl start ostor-backup", "systemctl start ostor-backup-verify")
			if hosts > 1 {
				d.removeDeadHost()
			}
		})
	}
}

// deleteFirst deletes the first of the drill's objects. For the following commands, it replaces the
// example time of the manual with a time at which the object still existed.
func (d *drill) deleteFirst() {
	// Add a second, because the times of backups are rounded up.
	d.replacements = []string{exampleTime, time.Now().Add(time.Second).Format(time.RFC3339Nano)}
	_, err := d.user(d.hosts[0]).client().DeleteObject(d.Context(),
		&s3.DeleteObjectInput{Bucket: aws.String(photos), Key: &d.objects[0]})
	must.Succeed(d, err)
}

// deleteObject deletes an object by accident, and restores it from the backup.
func (d *drill) deleteObject() {
	d.deleteFirst()
	// The first argument of sh is the wanted exit code. The number after a title in follow selects
	// a code block of that section.
	contains(d.T, d.sh(0, commands(d.T, backupReference, "Restore a bucket or prefix")...), "1 added")
	d.checkOwners()
	d.follow("Check one service", 0)
	d.sh(0, "ostor fsck --running --payloads")
	d.checkOwners()
	d.check()
}

// returnToCopy copies the stopped store, deletes the original, and puts the copy in its place.
func (d *drill) returnToCopy() {
	d.stop()
	const makeCopy, putCopyBack = 0, 1 // the indexes of the code blocks in the manual's section
	d.follow("Copy a stopped store", makeCopy)
	d.sh(0, "rm -r $OSTOR_MOUNT")
	d.follow("Copy a stopped store", putCopyBack)
	d.follow("Check a store", 0)
	d.checkInspection(d.follow("Inspect files", 0))
	d.start()
}

// checkInspection checks the output of ostor ctl inspect, which must have found no damage. Its only
// remarks may be about free blocks, which a deletion or an interrupted upload can leave.
func (d *drill) checkInspection(output string) {
	d.Helper()
	contains(d.T, output, "damages=0 notes=")
	for line := range strings.Lines(output) {
		if strings.Contains(line, " note text=") && !strings.Contains(line, "without an object and without a valid") {
			d.Errorf("ostor inspect has an unexpected note: %s", line)
		}
	}
}

// damageObjectServer deletes the tree files of an object server, and rebuilds them.
func (d *drill) damageObjectServer() {
	const title = "Files of an object server are damaged"
	d.stop()
	d.sh(0, "rm "+services+"1000000000000001/gen/*/tree-*")
	d.failToStart("fsck --rebuild")
	d.stop()
	const rebuild, acceptLoss = 0, 1 // the indexes of the code blocks in the manual's section
	d.follow(title, rebuild)

	// The rebuild has recovered everything, so the command that gives up lost objects must refuse.
	const refused = 1 // the exit code
	contains(d.T, d.sh(refused, d.block(title, acceptLoss)...), "nothing is missing")
	d.start()
}

// failToStart starts ostor on a damaged store, and waits until the status or the journal contains
// the text advice.
func (d *drill) failToStart(advice string) {
	d.Helper()
	since := fmt.Sprint(" --since @", time.Now().Unix())
	for _, h := range d.hosts {
		h.Run("systemctl start --no-block " + d.unit())
	}
	await(d.T, advice, func() (string, bool) {
		log := d.sh(0, "ostor status || true")
		for _, h := range d.hosts {
			log += h.Run("journalctl -u " + d.unit() + since)
		}
		return log, strings.Contains(log, advice)
	})
}

// loseObjectServer deletes the directory of an object server, accepts the loss, and restores the
// lost contents.
func (d *drill) loseObjectServer() {
	const title = "The directory of an object server is gone"
	d.hosts[0].Run("systemctl start ostor-backup")
	d.stop()

	// Delete the server that has the second object, and put its id into the manual's commands.
	id := d.find(d.poolOf(d.objects[1]), `services/(\w+)`)[1]
	d.replacements = []string{"1000000000000001", id}
	d.sh(0, "rm -r "+services+id)
	d.failToStart("accept-loss")
	const acceptLoss, listLost = 0, 1 // the indexes of the code blocks in the manual's section
	d.follow(title, acceptLoss)
	d.stop()

	// Two commands list the lost objects, and a third fetches them from the backup.
	const search, fetch, showStatus = 0, 1, 2 // the code blocks of the section "Contents are lost"
	const foundProblems = 1                   // the exit code
	contains(d.T, d.sh(foundProblems, d.block(title, listLost)...), "bucket photos")
	contains(d.T, d.sh(foundProblems, d.block("Contents are lost", search)...), "bucket photos")
	d.follow("Contents are lost", fetch)
	d.start()
	d.follow("Contents are lost", showStatus)
}

// poolOf finds the first bytes of an object in the pool files, and returns their position as
// FILE:OFFSET.
func (d *drill) poolOf(key string) string {
	return d.sh(0, "grep -Habo "+content(key)[:90]+" "+services+"10*/gen/*/pool-* | head -1 | cut -d: -f1,2")
}

// damageObject overwrites one byte of an object, and finds and repairs the damage.
func (d *drill) damageObject() {
	const title = "Find all damaged objects"
	d.put("victim")
	d.hosts[0].Run("systemctl start ostor-backup")
	d.stop()
	at := d.find(d.poolOf("victim"), `(.*):(\d+)`)
	file, offset := at[1], at[2]
	d.sh(0, "printf X | dd bs=1 conv=notrunc of="+file+" seek="+offset)

	const verify, repair = 0, 1 // the indexes of the code blocks in the manual's section
	const foundProblems = 1     // the exit code
	contains(d.T, d.sh(foundProblems, d.block(title, verify)...), `key "victim"`)
	d.follow(title, repair, verify)
	d.start()
}

// loseNameServer deletes the directory of a running name server, and restores it from a name
// backup.
func (d *drill) loseNameServer() {
	d.follow(nameBackup, 0)
	// Repeat the deletion until it succeeds, because the server keeps creating files.
	d.sh(0, "until rm -rf "+services+"0800000000000001; do :; done")
	d.stop()
	d.follow(lostNames, 0)
	d.follow(confirm, 0)
	d.start()
}

// rollBack rolls the store back to a name backup. An object that was written after the backup loses
// its name, and must then be found in the trash.
func (d *drill) rollBack() {
	d.follow(nameBackup, 0)
	d.deleteFirst()
	d.user(d.hosts[0]).put(photos, "orphan")
	d.stop()
	// the indexes of the code blocks in the manual's section
	const listBackups, restore, rebuild = 0, 1, 2
	d.follow("Roll back to a name backup", listBackups, restore, rebuild)
	d.follow(confirm, 0)

	// Move the object without a name to the trash at once, and save its content from there.
	d.sh(0, "ostor fsck --repair --believe-orphans --orphan-age 1ms")
	d.start()
	const listTrash, saveObject, emptyTrash = 0, 1, 2 // the code blocks of the section "The trash"
	// A line of the trash has an object id, and then the id of its object server, which begins with
	// 10.
	found := d.find(d.follow("The trash", listTrash), `([0-9a-f]{32})\s+(10[0-9a-f]{14})`)
	object, server := found[1], found[2]
	d.replacements = []string{"OBJECT", object, "1000000000000000", server}
	d.follow("The trash", saveObject, emptyTrash)
	d.sh(0, "test -s saved")
}

// interruptRestore creates the marker file that an unfinished restore leaves. It tries both of the
// manual's ways to go on: repeating the restore, and abandoning it.
func (d *drill) interruptRestore() {
	d.follow(nameBackup, 0)
	d.stop()
	// The variable "way" is the number of the code block in the manual's section.
	for way := range 2 {
		d.sh(0, "cd $OSTOR_MOUNT/volumes/*; install -o ostor /dev/null restoring.2026-12-22T10-00-00Z")
		const refused = 1 // the exit code
		contains(d.T, d.sh(refused, "ostor fsck"), "is not finished")
		d.follow("A restore was interrupted", way)
	}
	d.follow(confirm, 0)
	d.start()
}

// copyWhileRunning replaces the store with a copy that was made while the store was running.
func (d *drill) copyWhileRunning() {
	signal := func(name string) {
		for _, h := range d.hosts {
			h.Run("systemctl kill --signal " + name + " " + d.unit())
		}
	}
	// Pause the processes, because cp fails if a file is deleted during the copy.
	signal("STOP")
	d.sh(0, "cp -a $OSTOR_MOUNT /backup/running")
	signal("CONT")
	d.stop()
	d.sh(0, "rm -r $OSTOR_MOUNT", "cp -a /backup/running $OSTOR_MOUNT")
	d.follow("You only have a copy of a running store", 0)
	d.start()
}

// unit returns the name of the systemd unit that serves the store.
func (d *drill) unit() string {
	if d.dir == clusterStore {
		return "ostor-agentd"
	}
	return "ostor"
}

// damageLogAndVersion damages the format version in a manifest, and then makes the end of a redo
// log seem missing. It repairs both.
func (d *drill) damageLogAndVersion() {
	d.stop()

	// The format version is at offset 8 of a manifest. ostor ctl inspect must name the damaged
	// place.
	manifest := strings.TrimSpace(d.sh(0, "ls "+services+"0800000000000000/gen/*/manifest | tail -1"))
	d.sh(0, "printf A | dd bs=1 seek=8 conv=notrunc of="+manifest)
	const foundProblems = 1 // the exit code
	contains(d.T, d.sh(foundProblems, d.block("Inspect files", 0)...), manifest+"+")
	d.replacements = []string{"FILE", manifest}
	d.follow("A version number is damaged", 0)

	// Create a file whose name claims that the log was durable up to a record far beyond the log's
	// end.
	d.sh(0, "cd $(dirname $(ls "+services+"0800000000000000/gen/*/roots | tail -1))",
		"install -o ostor /dev/null durable-00000000000000999999")
	d.follow("The end of a log is missing", 0)
	d.follow(confirm, 0)
	d.start()
}

// loseClusterKey deletes the cluster key, and tries both of the manual's remedies. The first copies
// the key back from a name backup. The second makes a new one, which gives the users new access
// keys.
func (d *drill) loseClusterKey() {
	// The variable "way" is the number of the remedy's code block. The second block prints the new
	// access keys.
	for way := range 2 {
		d.stop()
		d.sh(0, "rm $OSTOR_MOUNT/control/cluster.key")
		if out := d.follow("The cluster key is gone", way); way == 1 {
			found := d.find(out, `access key (\w+),? secret key (\S+)`)
			d.keys = keys{found[1], found[2]}
		}
		d.start()
	}
}
