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
	// LoseServer kills a storage server, and ReturnServer starts it again.
	LoseServer() error
	ReturnServer() error
	// Used returns the lowest quota of a directory that would not be full now.
	Used(dir string) (int64, error)
	// SetQuota limits the bytes in a directory. 0 means no limit.
	SetQuota(dir string, bytes int64) error
	// AllowFencing makes the key for fencing. It returns the variables with which agents find it.
	AllowFencing() (variables []string, _ error)
}

// ErrStorage is a failure of the file system itself, which says nothing about ostor.
var ErrStorage = errors.New("the file system itself failed")

func (s *Site) storage() Storage {
	storage, ok := s.FS.(Storage)
	if !ok {
		s.t.Fatalf("the file system is a %T, want a real one", s.FS)
	}
	return storage
}

// stall stops the file system for at least a minute. No process may end, and no service may be
// claimed.
func (x *Trial) stall() {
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
		time.Sleep(5 * x.unit) // agents would have suspected a host by now
		if after := owners(); after != before {
			x.t.Errorf("the processes and claims were\n%s\nand are after the stall\n%s", before, after)
		}
	}
}

func (x *Trial) loseStorageServer() {
	must.Succeed(x.t, x.storage().LoseServer())
	time.Sleep(20 * time.Second)
	must.Succeed(x.t, x.storage().ReturnServer())
	time.Sleep(5 * time.Second) // clients write while the server catches up
}

// readAllFiles needs the directory of the store, a file that it makes after each round, and a
// command for the end of a round.
//
// On ceph-fuse a read can hang for ever if another host opens the file for writing at the same
// time, because the client wants to drop a page that the read has locked. So each reader has 5 s.
const readAllFiles = `while :; do
	find %s/services -type f -exec timeout -s KILL 5 cat {} \; || true
	touch %s
	%s
done >/dev/null 2>&1 &`

// startReaders lets each host read all files of all services again and again, as a backup does. So
// the files are in the page cache of each host. The readers go on during all later rows.
func (x *Trial) startReaders() {
	next := "sleep 1"
	if x.options.Slow {
		next = "break" // a reader would take most of the processor
	}
	mark := func(h *rig.Host) string { return rig.Quote(h.Plain.LocalDir + "/read") }
	for _, h := range x.Hosts {
		h.Run(fmt.Sprintf(readAllFiles, rig.Quote(h.Dir()), mark(h), next))
	}
	for _, h := range x.Hosts {
		hasRead := func() bool {
			_, err := h.Try("test -e " + mark(h))
			return err == nil
		}
		if !x.Poll.Reached(hasRead) {
			x.t.Fatal(fmt.Errorf("%w: %s cannot read all files", ErrStorage, h.Name))
		}
	}
	time.Sleep(5 * time.Second) // new data is then in places that the readers have in their caches
}
