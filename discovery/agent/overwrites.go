package agent

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// On some mounts, a host keeps seeing the old bytes of a file that another host overwrites. An
// agent tests its mount for this fault once after its start. The agent asks the agent of another
// host to write a number to a file, and reads the file. Then it has the other agent overwrite the
// number, and reads the file again.
//
// The result of the test is logged for administrators. Services always read the files of other
// hosts uncached, and ostor status reports a mount on which even uncached reads get old bytes.
//
// The other host never writes while the testing host reads through its cache, because both hosts
// could hang for ever on ceph-fuse 16.

// OverwrittenPrefix begins the names of the files with which agents test their mounts. Each file is
// in the directory of the host that writes it.
const OverwrittenPrefix = "overwritten."

// maxOverwritten limits the files that an agent keeps open for other hosts.
const maxOverwritten = 16

// overwrittenName returns the path of a test file. The host writer writes the file, and the host
// reader reads the file to test its own mount.
func overwrittenName(writer, reader cluster.HostID) string {
	return discovery.HostsDir + "/" + writer.String() + "/" + OverwrittenPrefix + reader.String()
}

// Overwrite helps another host, the reader, to test its mount. It durably writes n to a file that
// this host keeps for that reader, and leaves the file open. With n = 0 it closes and removes the
// file instead. Agents of other hosts call it over RPC.
func (a *Agent) Overwrite(reader cluster.HostID, n uint64) error {
	a.overwritten.Lock()
	defer a.overwritten.Unlock()
	name := overwrittenName(a.opts.Host, reader)
	f := a.overwritten.files[reader]
	if n == 0 {
		if f == nil {
			return nil
		}
		delete(a.overwritten.files, reader)
		return errors.Join(f.Close(), a.opts.FS.Remove(name))
	}

	// The first write creates the file. A former agent may have left one with the same name.
	if f == nil {
		if len(a.overwritten.files) >= maxOverwritten {
			return fault.New(fault.Unavailable, "agent: %d hosts try their mounts with this one: try again later",
				maxOverwritten)
		}
		if err := a.opts.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		var err error
		f, err = a.opts.FS.Create(name)
		if err != nil {
			return err
		}
		a.overwritten.files[reader] = f
	}
	_, err := f.WriteAt(binary.LittleEndian.AppendUint64(nil, n), 0)
	return errors.Join(err, f.Datasync())
}

// endOverwrites closes and removes the test files whose readers have not asked for their removal.
// It ignores errors, because Overwrite replaces a file that a former agent has left.
func (a *Agent) endOverwrites() {
	a.overwritten.Lock()
	defer a.overwritten.Unlock()
	for reader, f := range a.overwritten.files {
		_ = f.Close()
		_ = a.opts.FS.Remove(overwrittenName(a.opts.Host, reader))
		delete(a.overwritten.files, reader)
	}
}

// View says whether a host sees the overwrites of another host.
type View int

// The values of View.
const (
	ViewUnknown  View = iota // no other agent has answered yet
	ViewFresh                // all reads see overwrites
	ViewUncached             // only uncached reads see overwrites
	ViewOld                  // no read sees overwrites
)

// tryOverwrites finds out whether this host sees the overwrites of another host. The parameter
// "last" is a heartbeat of that host.
func (a *Agent) tryOverwrites(ctx context.Context, last discovery.Heartbeat) (View, error) {
	write := func(n uint64) error { return a.opts.Overwrite(ctx, last, n) }
	const removeFile = 0 // Asked to write this number, the other host removes the file.
	defer func() { _ = write(removeFile) }()
	view := ViewOld
	// In the first round, the other host writes the number 1, and a read brings that number into
	// this host's cache. In the second round, the other host overwrites the number with 2, and this
	// host finds the first way of reading that sees the new number.
	for n := uint64(1); n <= 2; n++ {
		if err := write(n); err != nil {
			return ViewUnknown, err
		}
		f, err := a.opts.FS.OpenRead(overwrittenName(last.Host, a.opts.Host))
		if err != nil {
			return ViewUnknown, err
		}
		// Try a read through the cache, and then an uncached read.
		for _, way := range []struct {
			view   View
			readAt fsbackend.ReadFunc
		}{{ViewFresh, fsbackend.File.ReadAt}, {ViewUncached, fsbackend.File.ReadUncachedAt}} {
			var b [8]byte
			if _, err := way.readAt(f, b[:], 0); err != nil {
				_ = f.Close()
				return ViewUnknown, err
			}
			if n == 1 { // The first read only serves to fill the cache.
				break
			}
			if binary.LittleEndian.Uint64(b[:]) == n {
				view = way.view
				break
			}
		}
		_ = f.Close()
	}
	return view, nil
}

// tryMountWithOthers runs two different tests of the mount with the help of other hosts. It returns
// when ctx ends.
//
//   - The test of new names checks that this host lists a file as soon as another host has created
//     the file. This test runs after the agent's start, and again after a file was listed late.
//   - The test of overwrites checks that this host reads the bytes that another host has
//     overwritten. This test is tried until it has once run without an error. Its result is logged,
//     and stored in a.view.
func (a *Agent) tryMountWithOthers(ctx context.Context) {
	triedOverwrites := false
	for a.opts.Overwrite != nil && pause.For(ctx, 2*a.opts.Unit) == nil {
		a.testNewNames(ctx)
		if triedOverwrites {
			continue
		}
		a.withAnyOther(ctx, func(ctx context.Context, last discovery.Heartbeat) error {
			view, err := a.tryOverwrites(ctx, last)
			if err != nil {
				return err
			}
			a.logView(view, last.Host)
			a.mu.Lock()
			a.view = view
			a.mu.Unlock()
			triedOverwrites = true
			return nil
		})
	}
}

// withAnyOther calls try for each of the other living hosts in turn, until try returns nil. try
// gets the last heartbeat of the host. Each call has a timeout of four times Options.Unit.
func (a *Agent) withAnyOther(ctx context.Context, try func(context.Context, discovery.Heartbeat) error) {
	for _, last := range a.others() {
		limited, cancel := context.WithTimeout(ctx, 4*a.opts.Unit)
		err := try(limited, last)
		cancel()
		if err == nil {
			return
		}
		a.log.Debug("cannot try the mount with another host", logkey.Host, last.Host.String(), logkey.Error, err)
	}
}

// logView logs whether this host has seen the overwrites of another host.
func (a *Agent) logView(v View, other cluster.HostID) {
	switch v {
	case ViewFresh:
		a.log.Info("this host sees what other hosts overwrite", logkey.Host, other.String())
	case ViewUncached:
		a.log.Warn("only uncached reads see what other hosts overwrite: services use them", logkey.Host, other.String())
	default:
		a.log.Error("this host does not see what other hosts overwrite: takeovers may fail; check the mount options",
			logkey.Host, other.String())
	}
}

// others returns the last heartbeats of the other living hosts that have an address.
func (a *Agent) others() (list []discovery.Heartbeat) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, s := range a.placement.hosts {
		if id != a.opts.Host && s.live && len(s.beat.Addresses) > 0 {
			list = append(list, s.beat)
		}
	}
	return list
}
