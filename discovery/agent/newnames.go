package agent

import (
	"context"
	"path"
	"slices"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Ownership needs a mount that lists the new files of other hosts at once. One host cannot test
// that, but two can: an agent asks another agent to create a file, and then lists its directory. It
// does so once after its start. It also notices a late file name when a ping returns a heartbeat
// that the mount does not show.
//
// Once it has seen a late name, the agent reports that its mount is not safe, and repeats the test.
// It withdraws the report when the mount has passed several tests in a row.

// passesAfterLateName is the number of tests in a row that the mount must pass after it has shown a
// name late. A single test can pass by chance, if a cached listing expires at the right moment.
const passesAfterLateName = 3

// newNames records whether the mount shows the new file names of other hosts at once.
type newNames struct {
	testsDue int  // how many tests the mount still has to pass
	late     bool // the mount has listed a file late, and has not passed enough tests since
}

// noteLateNameLocked records that the mount has not listed a file that another host had created.
// That makes further tests of the mount due.
func (a *Agent) noteLateNameLocked(creator cluster.HostID, name string) {
	a.stats.LateNames++
	if !a.names.late {
		a.log.Error("the mount shows a new name late: a service could get two owners",
			logkey.Host, creator.String(), "name", name)
	}
	a.names = newNames{testsDue: passesAfterLateName, late: true}
}

// testNewNames tests whether the mount lists the new files of other hosts at once, if a test is
// due. It works with the first other host that answers.
func (a *Agent) testNewNames(ctx context.Context) {
	a.mu.Lock()
	isDue := a.names.testsDue > 0
	a.mu.Unlock()
	if !isDue {
		return
	}
	a.withAnyOther(ctx, func(ctx context.Context, last discovery.Heartbeat) error {
		shown, err := a.showsNewName(ctx, last)
		if err != nil {
			return err
		}
		a.noteTest(last.Host, shown)
		return nil
	})
}

// noteTest records whether the mount has shown the file that another host created for a test.
func (a *Agent) noteTest(other cluster.HostID, shown bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !shown {
		a.noteLateNameLocked(other, overwrittenName(other, a.opts.Host))
		return
	}
	a.names.testsDue--
	if a.names.late && a.names.testsDue == 0 {
		a.names.late = false
		a.log.Info("the mount shows new names at once again")
	}
}

// showsNewName reports whether a listing shows a file that another host has just created. The
// parameter "last" is a heartbeat of that host.
func (a *Agent) showsNewName(ctx context.Context, last discovery.Heartbeat) (bool, error) {
	// The other agent removes its file when it is asked to write 0. Any other number creates the
	// file.
	const remove, create = 0, 1
	file := overwrittenName(last.Host, a.opts.Host)
	isListed := func() (bool, error) {
		names, err := a.opts.FS.List(path.Dir(file))
		return slices.Contains(names, path.Base(file)), err
	}
	defer func() { _ = a.opts.Overwrite(ctx, last, remove) }()

	// This listing fills the cache, if the mount has one.
	listed, err := isListed()
	if err != nil {
		return false, err
	}
	if listed {
		// An agent removes only files that it has open. So make the other agent open the file, and
		// the deferred call will remove it.
		_ = a.opts.Overwrite(ctx, last, create)
		return false, fault.New(fault.Exists, "%s is still listed from an earlier test", file)
	}
	// Try twice. If the other agent is stopping, it removes the file by itself, so a single listing
	// without the file proves nothing.
	for range 2 {
		if err := a.opts.Overwrite(ctx, last, create); err != nil {
			return false, err
		}
		listed, err := isListed()
		if err != nil || listed {
			return listed, err
		}
	}
	return false, nil
}
