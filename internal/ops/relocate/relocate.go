// Package relocate moves the bytes of an object to another object server, while clients read them.
// It uses the calls that gateways use, and works for every kind of object server. The id of a copy
// tells which object it has replaced ([Lineage]), so that names from a backup find their bytes.
package relocate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const (
	guardTime = 24 * time.Hour   // the timeout of a copy's guard, the same as for uploads of clients
	dropTime  = 10 * time.Second // the timeout for dropping a guard; if that fails, the guard expires
)

// LossError says that the bytes of an object are missing or damaged. Other errors say nothing about
// the object, and a server that cannot be reached is no loss.
type LossError struct{ Err error }

func (e *LossError) Error() string { return e.Err.Error() }
func (e *LossError) Unwrap() error { return e.Err }

// Stat returns the size and checksum of the object that the link l names. It returns a LossError if
// the bytes are lost.
func Stat(ctx context.Context, objects cluster.ObjectServers, l cluster.Link) (cluster.ObjectInfo, error) {
	server, err := objects.ObjectServer(l.Server)
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	info, err := server.StatObject(ctx, l.Object)
	if err != nil {
		return cluster.ObjectInfo{}, readError(l, err)
	}
	return info, nil
}

// readError adds the object's id and server to the error of a read. The result is a LossError if
// the server says that the bytes are not there, or are damaged.
func readError(l cluster.Link, err error) error {
	err = fmt.Errorf("object %s on %s: %w", l.Object, l.Server, err)
	if kind := fault.KindOf(err); kind == fault.NotFound || kind == fault.Corrupt {
		return &LossError{err}
	}
	return err
}

// Move copies the object r.Old to r.New, and points the name in r at the copy. The parameter "want"
// is the result of Stat for r.Old. r.New must have the id that [Successor] returns. After an error,
// the name still refers to the old object.
//
// It returns the errors of Guard and ReplaceLink. When the bytes are lost, it returns a LossError.
func Move(ctx context.Context, names cluster.Keys, objects cluster.ObjectServers, r cluster.ReplaceLinkRequest,
	want cluster.ObjectInfo) error {
	g := cluster.Guard{Bucket: r.Bucket, Key: r.Key, Content: r.New, Timeout: guardTime}
	if err := names.Guard(ctx, g); err != nil {
		return err
	}
	err := copyObject(ctx, objects, want, r.Old, r.New)
	if err == nil {
		err = names.ReplaceLink(ctx, r)
	}
	if err != nil {
		// Dropping the guard is harmless if ReplaceLink was executed and only its reply was lost.
		drop, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTime)
		defer cancel()
		_ = names.DropGuard(drop, []cluster.Link{r.New})
	}
	return err
}

// copyObject copies the bytes of an object from one link to another. It returns a LossError if the
// original is missing or damaged, or if the copy does not have the size and checksum in want.
func copyObject(ctx context.Context, objects cluster.ObjectServers, want cluster.ObjectInfo,
	from, to cluster.Link) error {
	source, err := objects.ObjectServer(from.Server)
	if err != nil {
		return err
	}
	target, err := objects.ObjectServer(to.Server)
	if err != nil {
		return err
	}

	// Stream the bytes through a pipe from the source to the target.
	r, w := io.Pipe()
	read := make(chan error, 1)
	go func() {
		err := source.ReadObject(ctx, from.Object, 0, want.Size, w)
		_ = w.CloseWithError(err) // With a nil error, the reader gets io.EOF.
		read <- err
	}()
	got, err := target.CreateObject(ctx, to.Object, want.Size, r)
	_ = r.CloseWithError(io.ErrClosedPipe) // This ends ReadObject if the target has failed.

	// Report an error of the source rather than one of the target, unless the source has failed
	// only because the pipe was closed.
	if rerr := <-read; rerr != nil && !errors.Is(rerr, io.ErrClosedPipe) {
		return readError(from, rerr)
	}
	if err != nil {
		// Report Unavailable even if the target has found the body damaged, because that says
		// nothing about the original object.
		return fault.Wrap(fault.Unavailable, err, "copy object %s to %s", from.Object, to.Server)
	}
	if got != want {
		// Delete the wrong copy at once, and do not leave it to the garbage queue. Its id has the
		// lineage of the original, so a repair could take it for a true copy, and point a name from
		// a backup at it.
		_ = target.DeleteObjects(ctx, []cluster.ObjectID{to.Object})
		return &LossError{
			fault.New(fault.Corrupt, "the copy of object %s on %s has %d bytes with checksum %08x, want "+
				"%d with %08x", from.Object, from.Server, got.Size, got.CRC32C, want.Size, want.CRC32C),
		}
	}
	return nil
}
