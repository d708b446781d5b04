package faults

import (
	"errors"
	"fmt"
	"time"

	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// Storage is a real cluster file system.
type Storage interface {
	rig.FaultyFileSystem
	// LoseServer kills one of the file system's own storage servers, and ReturnServer starts that
	// server again.
	LoseServer() error
	ReturnServer() error
	// Used returns the bytes that count against the quota of a directory. That is the lowest quota
	// which would not be full at the moment.
	Used(dir string) (int64, error)
	// SetQuota limits the bytes in a directory. 0 means no limit.
	SetQuota(dir string, bytes int64) error
	// AllowFencing creates the key for fencing. It returns the environment variables with which
	// agents find the key.
	AllowFencing() (variables []string, _ error)
}

// ErrStorage is a failure of the file system itself, which says nothing about ostor.
var ErrStorage = errors.New("the file system itself failed")

// storage returns the site's file system. It fails the test unless that is a real cluster file
// system.
func (s *Site) storage() Storage {
	storage, ok := s.FS.(Storage)
	if !ok {
		s.t.Fatalf("the file system is a %T, want a real one", s.FS)
	}
	return storage
}

// stall makes the file system hang on all hosts for at least a minute. It sets x.undo to a function
// that ends the stall, and checks that no process has exited and no service has changed its owner.
func (x *Trial) stall() {
	// owners returns a text that changes when a process ends, or a service gets a new claim.
	owners := func() string {
		const newestClaims = `/services; for d in */gen; do ls $d/*.claim | tail -n 1; done`
		return x.describeProcesses() + x.observer.Run("cd "+rig.Quote(x.observer.Dir())+newestClaims)
	}
	before := owners()
	x.Stall()
	end := time.Now().Add(time.Minute)

	x.undo = func() {
		time.Sleep(time.Until(end))
		x.EndStall()
		// Wait for five units of the lease profile before comparing. Agents suspect a silent host
		// after four units, so a wrong takeover would have begun by then.
		time.Sleep(5 * x.unit)
		if after := owners(); after != before {
			x.t.Errorf("the processes and claims were\n%s\nand are after the stall\n%s", before, after)
		}
	}
}

// loseStorageServer takes one of the file system's own storage servers away for 20 s.
func (x *Trial) loseStorageServer() {
	must.Succeed(x.t, x.storage().LoseServer())
	time.Sleep(20 * time.Second)
	must.Succeed(x.t, x.storage().ReturnServer())
	time.Sleep(5 * time.Second) // let clients write while the storage server catches up
}

// readAllFiles is the template of a script that reads all files of all services in a background
// loop. Its arguments are the directory of the store, a file that the script touches after each
// round, and a command that it runs after each round.
//
// On ceph-fuse a read can hang for ever if another host opens the file for writing at the same
// time, because the client wants to drop a page that the read has locked. So each cat is killed
// after 5 s.
const readAllFiles = `while :; do
	find %s/services -type f -exec timeout -s KILL 5 cat {} \; || true
	touch %s
	%s
done >/dev/null 2>&1 &`

// startReaders makes each host read all files of all services in a loop, as a backup does. That
// puts the files into the page cache of each host. The readers keep running during all later rows.
func (x *Trial) startReaders() {
	// next is the shell command that each reader runs after a round.
	next := "sleep 1"
	if x.options.Slow {
		// Read only once, because a loop would take most of the CPU of a slow host.
		next = "break"
	}
	doneFile := func(h *rig.Host) string { return rig.Quote(h.Plain.LocalDir + "/read") }
	for _, h := range x.Hosts {
		h.Run(fmt.Sprintf(readAllFiles, rig.Quote(h.Dir()), doneFile(h), next))
	}

	// Wait until each host has finished its first round.
	for _, h := range x.Hosts {
		hasRead := func() bool {
			_, err := h.Try("test -e " + doneFile(h))
			return err == nil
		}
		if !x.Poll.Reached(hasRead) {
			x.t.Fatal(fmt.Errorf("%w: %s cannot read all files", ErrStorage, h.Name))
		}
	}
	// Give the clients time to write new data to pages that the readers have cached.
	time.Sleep(5 * time.Second)
}
