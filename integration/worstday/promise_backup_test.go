//go:build linux

package worstday

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/promise"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

const (
	backUp = `ostor backup "$OSTOR_MOUNT" "$BACKUP"`
	verify = backUp + " --verify"
)

// failing returns the row for a fault that makes backups fail: within the given time, the status
// must be degraded, and must contain the text "says".
func failing(name, says string, within time.Duration) promise.Row {
	return promise.Row{Fault: name, State: promise.Degraded, Says: says, Within: within, Alert: "OstorBackupFailing",
		Check: "backup-fails"}
}

// backupFaults lists the faults of backups that TestPromise causes. The last argument of s.run and
// s.runAdvice is the exit code that the command must have.
var backupFaults = []fault{
	{
		Row: failing("a repository is emptied", "are gone", 10*time.Second), prepare: backedUp,
		cause: func(s *store) { s.run(`rm -r "$BACKUP"/*`, 0) },
		follow: func(s *store, a promise.Advice) {
			s.runAdvice(a, "--forget", 0)
			s.runLastAdvice(a)
		},
	},
	{
		Row:     failing("the repository of `backup-every` is deleted", "are gone", time.Minute),
		prepare: func(s *store) { s.scheduled(`--backup-dir "$BACKUP"`) },
		cause:   func(s *store) { s.run(`mv "$BACKUP" "$BACKUP.gone"`, 0) },
		follow: func(s *store, a promise.Advice) {
			s.runAdvice(a, "--forget", 0)
			s.awaitBackup()
		},
	},
	{
		Row: failing("a backup disk is unmounted", "are gone", 10*time.Second),
		prepare: func(s *store) {
			s.mountBackup(s.names, "", syscall.MS_BIND, "")
			backedUp(s)
		},
		cause: func(s *store) { must.Succeed(s, syscall.Unmount(s.backup, syscall.MNT_DETACH)) },
		follow: func(s *store, a promise.Advice) {
			a.Says("mount its disk")
			s.mountBackup(s.names, "", syscall.MS_BIND, "")
			s.runLastAdvice(a)
		},
	},
	{
		Row: failing("a repository is replaced by another store's", "are gone", 10*time.Second), prepare: backedUp,
		cause: func(s *store) {
			s.run(`mv "$BACKUP" "$BACKUP.own"; mkdir "$BACKUP"; ostor init other
				OSTOR_LOCAL_DIR=$PWD/other-host ostor backup other "$BACKUP"`, 0)
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("put its files back")
			s.run(`rm -r "$BACKUP"; mv "$BACKUP.own" "$BACKUP"`, 0)
			s.runLastAdvice(a)
		},
	},
	{
		Row: failing("a backup has the wrong passphrase, or none", "has failed", 10*time.Second),
		prepare: func(s *store) {
			s.up()
			s.run(`echo correct-horse-battery-staple >key; `+backUp+` --key-file key`, 0)
		},
		cause: func(s *store) {
			s.run(`echo wrong-horse-battery-staple >wrong; `+backUp+` --key-file wrong`, 1)
			s.run(backUp, 1)
		},
		follow: func(s *store, a promise.Advice) { s.runAdvice(a, "--key-file", 0) },
	},
	{
		Row: failing("a backup has no right to write", "has failed", 10*time.Second),
		prepare: func(s *store) {
			s.mountBackup("tmpfs", "tmpfs", 0, "size=64m")
			backedUp(s)
		},
		cause: func(s *store) {
			s.mountBackup("", "", syscall.MS_REMOUNT|syscall.MS_RDONLY, "")
			s.run(backUp, 1)
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("the right to read and write")
			s.mountBackup("", "", syscall.MS_REMOUNT, "")
			s.runAdvice(a, "backup", 0)
		},
	},
	{
		Row: failing("a backup disk is full", "is full", 10*time.Second),
		prepare: func(s *store) {
			s.mountBackup("tmpfs", "tmpfs", 0, "size=8m")
			backedUp(s)
		},
		cause: func(s *store) { s.run(`cat /dev/zero >"$BACKUP/filler" || `+backUp, 1) },
		follow: func(s *store, a promise.Advice) {
			a.Says("make room")
			s.run(`rm "$BACKUP/filler"`, 0)
			s.runAdvice(a, "backup", 0)
		},
	},
	{
		Row:     failing("a backup disk hangs", "hangs", time.Minute),
		prepare: func(s *store) { s.scheduled(`--backup-dir "$BACKUP"`) },
		cause: func(s *store) {
			// A FUSE mount hangs as long as nobody reads its device.
			device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
			if err != nil {
				s.Skip("needs FUSE:", err)
			}
			s.Cleanup(func() { _ = device.Close() })
			s.mountBackup("hangs", "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", device.Fd()))
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("check its disk")
			rig.AwaitLog(s, s.Server.Process, "the backup repository hangs")
			must.Succeed(s, syscall.Unmount(s.backup, syscall.MNT_FORCE|syscall.MNT_DETACH))
		},
	},
	bucketFault("a backup bucket refuses the keys", "has failed", "the right to read", func(w http.ResponseWriter) {
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
	}),
	bucketFault("a backup bucket is unreachable", "s3://", "its server", func(http.ResponseWriter) {
		panic(http.ErrAbortHandler)
	}),
	{
		Row: failing("a verification fails", "the last verification", 10*time.Second), prepare: backedUp,
		cause:  func(s *store) { s.run(`OSTOR_BACKUP_PASSPHRASE=a-needless-passphrase `+verify, 1) },
		follow: func(s *store, a promise.Advice) { s.runAdvice(a, "backup", 0) },
	},
	{
		Row: failing("one of two repositories fails, and is given up", "are gone", 10*time.Second),
		prepare: func(s *store) {
			backedUp(s)
			s.run(`ostor backup "$OSTOR_MOUNT" "$BACKUP/mis/typed"`, 1) // A typo must not degrade the status.
		},
		cause: func(s *store) {
			s.run(`rm -r "$BACKUP"/*; `+backUp, 1)
			s.run(`ostor backup "$OSTOR_MOUNT" "$NAMES"`, 0)
		},
		follow: func(s *store, a promise.Advice) { s.runAdvice(a, "--forget", 0) },
	},
	{
		Row: promise.Row{Fault: "a verification finds damage", State: promise.Degraded, Says: "is damaged",
			Check: "backup-damaged", Within: 10 * time.Second, Alert: "OstorBackupDamaged"},
		prepare: backedUp,
		cause: func(s *store) {
			s.run(`file=$(find "$BACKUP" -type f -printf '%s %p\n' | sort -n | tail -1 | cut -d' ' -f2)
				printf damage | dd of="$file" bs=1 seek=5000 conv=notrunc; `+verify, 1)
		},
		follow: func(s *store, a promise.Advice) { s.runAdvice(a, "backup", 0) },
	},
	{
		Row: promise.Row{Fault: "the last backup is overdue", State: promise.Degraded, Says: "is older than",
			Check: "backup-overdue", Within: 10 * time.Second, Alert: "OstorBackupOverdue"},
		prepare: backedUp,
		cause: func(s *store) { // Backdate the record of the last good backup, instead of waiting two days.
			good, err := filepath.Glob(filepath.Join(s.Dir, "control/backups/good.*"))
			must.Succeed(s, err)
			must.Succeed(s, os.Rename(good[0], filepath.Join(s.Dir, "control/backups/good.1700000000.0000000000")))
		},
		follow: func(s *store, a promise.Advice) { s.runAdvice(a, "backup", 0) },
	},
	{
		Row: promise.Row{Fault: "there are only name backups", State: promise.Degraded, Says: "the only backups are",
			Check: "backup-only-names", Within: 10 * time.Second, Alert: "OstorOnlyNameBackups"},
		cause:  func(s *store) { s.run(`ostor ctl backup --all --backup-dir "$NAMES"`, 0) },
		follow: func(s *store, a promise.Advice) { s.runAdvice(a, "backup", 0) },
	},
}

// TestBackupAdvice checks that the advice of `ostor status` about a lost repository works in a
// shell that lacks the flags and variables with which the backup was made.
func TestBackupAdvice(t *testing.T) {
	t.Parallel()
	const (
		status = `env -u INVOCATION_ID -u KUBERNETES_SERVICE_HOST ostor status "$OSTOR_MOUNT"`
		secret = "correct-horse-battery-staple"
		empty  = `; rm -r "$BACKUP"/*` // appended to a backup command, this loses the repository
	)

	// says runs a script that must exit with code, and returns its output with single spaces. The
	// output must contain all words, and never the passphrase.
	says := func(s *store, script string, code int, words ...string) string {
		s.Helper()
		out := strings.Join(strings.Fields(s.run(script, code)), " ")
		for _, word := range words {
			if !strings.Contains(out, word) || strings.Contains(out, secret) {
				s.Fatalf("want %q, and no secret: %s", word, out)
			}
		}
		return out
	}

	// Each case makes a backup in another way, and then loses the repository. The last argument of
	// s.run is the exit code that the script must have.
	for name, test := range map[string]func(s *store){
		"flags": func(s *store) {
			s.run(`printf 'backup-keep: 1s\nbackup-passphrase: `+secret+`\n' >c.yaml; chmod 600 c.yaml; `+
				backUp+" --config c.yaml --keep 365d --rate 50MiB"+empty, 0)
			out := says(s, status, 1, "--config /", "--keep 365d", "--rate 50MiB")

			// The advised command must work in another directory, and encrypt the new repository.
			_, again, _ := strings.Cut(out, "Then run ")
			again, _, _ = strings.Cut(again, "50MiB")
			s.run(backUp+" --forget; cd /; "+again+`50MiB --json | grep '"encrypted": *true'`, 0)
		},
		"variables": func(s *store) {
			s.run("OSTOR_BACKUP_KEEP=365d OSTOR_BACKUP_PASSPHRASE="+secret+" "+backUp+empty, 0)
			says(s, status, 1, "--keep 365d", "passphrase")
			says(s, backUp+" --forget; "+backUp, 1, "were encrypted")
			says(s, status, 1, "OSTOR_BACKUP_PASSPHRASE")
			s.run(backUp+" --new-repository && "+status, 0)
		},
		"commands that keep differently": func(s *store) {
			s.run(backUp+" --keep 1d"+empty+"; "+backUp+" --keep 365d", 1)
			says(s, status, 1, "--keep never")
		},
		"remains": func(s *store) {
			s.run(backUp+`; rm -r "$BACKUP/header"; `+backUp+" --forget; "+backUp, 1)
			says(s, status, 1, "move away any files")
			s.run(backUp+` --forget; mkdir left; mv "$BACKUP"/* left; `+backUp+" && "+status, 0)
		},
		"a catalog of 0.4.0": func(s *store) {
			// Release 0.4.0 wrote no files maker.*, which say how a backup was made.
			s.run(backUp+`; rm "$OSTOR_MOUNT"/control/backups/maker.*; `+status, 0)
			says(s, `rm -r "$BACKUP"/*; `+status, 1, "are gone", s.Dir+" "+s.backup+" --forget", "--keep never")
			s.run(backUp+" --forget; "+backUp+" && "+status, 0)
		},
		"a pod": func(s *store) {
			s.run("KUBERNETES_SERVICE_HOST=127.0.0.1 "+backUp+empty, 0)
			says(s, status, 1, "run kubectl exec ", " -- ostor backup ")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStore(t, nil)
			s.up()
			test(s)
		})
	}
}

// bucketFault returns a fault of a repository in an S3 bucket. Scheduled backups go to a second
// store through a proxy, which answers with fail while the fault lasts. The status must contain the
// text "says", and its advice must contain the text "advice".
func bucketFault(name, says, advice string, fail func(http.ResponseWriter)) fault {
	var broken atomic.Bool
	return fault{
		Row: failing(name, says, time.Minute),
		prepare: func(s *store) {
			vault := newStore(s.T, s.page)
			vault.up()
			vault.put("x", 0) // With no objects, this only creates the bucket.
			target, err := url.Parse(vault.Endpoint)
			must.Succeed(s, err)
			forward := httputil.NewSingleHostReverseProxy(target)
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if broken.Load() {
					fail(w)
				} else {
					forward.ServeHTTP(w, r)
				}
			}))
			s.Cleanup(proxy.Close)
			s.scheduled("--backup-dir s3://"+bucket+"/backup", "AWS_ENDPOINT_URL="+proxy.URL, "AWS_REGION=us-east-1",
				"AWS_ACCESS_KEY_ID="+vault.Keys.AccessKey, "AWS_SECRET_ACCESS_KEY="+vault.Keys.SecretKey)
		},
		cause: func(*store) { broken.Store(true) },
		follow: func(_ *store, a promise.Advice) {
			a.Says(advice)
			broken.Store(false)
		},
	}
}

// backedUp starts the store, uploads six objects, and backs it up.
func backedUp(s *store) {
	s.up()
	s.put("a", 6)
	const exitOK = 0
	s.run(backUp, exitOK)
}

// scheduled starts the store with a backup every two seconds, and waits for a verified backup.
// flags name the repository, and variables are set for the server.
func (s *store) scheduled(flags string, variables ...string) {
	s.upAs(strings.Join(variables, " ") + " " + serve + " --backup-every 2s " + flags)
	s.awaitBackup()
}

// awaitBackup waits until the status says that a backup was verified.
func (s *store) awaitBackup() {
	rig.Wait.Every(time.Second).Until(s, "a verified backup", func() bool {
		out, _ := s.Shell("ostor status").CombinedOutput() // Ignore the exit code: the store may be degraded.
		_, verified, _ := strings.Cut(string(out), "last verified")
		// The status shows the time of a verification as "... ago (...)".
		return strings.Contains(verified, " ago (")
	})
}

// runLastAdvice runs the command with which the advice ends.
func (s *store) runLastAdvice(a promise.Advice) {
	_, command, _ := strings.Cut(a.Text, "Then run ")
	a.Says("Then run ")
	const exitOK = 0
	s.run("unset OSTOR_MOUNT; "+command, exitOK)
}

// mountBackup calls mount(2) for the directory of the backups, and unmounts it at the end of the
// test. It skips the test if the mount fails.
func (s *store) mountBackup(source, kind string, flags uintptr, options string) {
	if err := syscall.Mount(source, s.backup, kind, flags, options); err != nil {
		s.Skip("needs the right to mount:", err)
	}
	s.Cleanup(func() { _ = syscall.Unmount(s.backup, syscall.MNT_FORCE|syscall.MNT_DETACH) })
}
