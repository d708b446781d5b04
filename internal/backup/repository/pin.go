package repository

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ostor/internal/backup/backend"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
)

// Pin protects a snapshot and all later ones from prunes, while a restore or a verification reads
// them. Like a [Lock], it is an empty file that its holder keeps replacing, and that counts for
// staleAfter. Unlike a lock, it does not block backups.
//
//  1. A reader writes its pin first. Then it lists the snapshots and the packs.
//
//  2. A prune looks for pins before it removes snapshots, and again before it removes packs.
//
//     Why again: a reader may have pinned and read a snapshot between the first check and the
//     snapshot's removal. The reader has that snapshot in memory, and needs only the packs.
//
//  3. While there is any pin, no pack is replaced by a smaller one. A prune looks for pins between
//     the write of the new pack and the removal of the old one.
//
//     Why: a listing takes time, and could miss both packs. A reader that comes later lists the new
//     one.
//
//  4. The holder keeps its last two files.
//
//     Why: a listing during a renewal could miss the old file and the new one.
//
//  5. A reader that may not write to the repository leaves its pin in the store.
//
//     Why: the access keys that the manual recommends for restores may only list and get. Every
//     prune can read the store.
type Pin struct {
	backend backend.Backend
	prefix  string
	files   []string // the names of the pin's files, the oldest first
	stop    func()
}

// pinPrefix begins the name of a pin, which continues with REPOSITORY-SERIAL-RANDOM. That name is
// longer than the name of a lock, so no release mistakes a pin for a lock.
const pinPrefix = locksDir + "/pin-"

// Pin pins the snapshot named by "from" and all later ones. A zero name pins all snapshots. The
// caller must then call Refresh, because a prune may just have removed the snapshot (rule 1 of the
// type Pin). After an error nothing is pinned, but the repository can still be read.
func (r *Repository) Pin(ctx context.Context, from SnapshotName) (p *Pin, err error) {
	// The ID of a snapshot begins with its serial. Write the pin to the first backend that takes
	// it.
	serial, _, _ := strings.Cut(from.ID, "-")
	for _, be := range r.pinBackends() {
		p = &Pin{backend: be, prefix: fmt.Sprintf("%s%s-%s-", pinPrefix, r.ID(), serial)}
		failure := p.renew(ctx)
		if failure == nil {
			// Ignore a failed renewal, because the next one may work.
			p.stop = pause.Every(renewEvery, func() { _ = p.renew(ctx) })
			return p, nil
		}
		// Keep the error of the first backend.
		if err == nil {
			err = failure
		}
	}
	return nil, err
}

// pinBackends returns where pins can be: in the repository, and in the store if that is known.
func (r *Repository) pinBackends() []backend.Backend {
	if r.StorePins == nil {
		return []backend.Backend{r.backend}
	}
	return []backend.Backend{r.backend, r.StorePins}
}

// renew writes a new file for the pin, and removes the oldest file if there are more than two. With
// two files, a listing during a renewal sees at least one.
func (p *Pin) renew(ctx context.Context) error {
	name, err := writeEmpty(ctx, p.backend, p.prefix)
	if err != nil {
		return err
	}
	p.files = append(p.files, name)
	if len(p.files) <= 2 {
		return nil
	}
	old := p.files[0]
	p.files = p.files[1:]
	return p.backend.Remove(ctx, old)
}

// writeEmpty writes an empty file whose name is prefix and random digits. It retries after
// fault.NotFound. That error occurs if a backup starts just then, and removes the unfinished file
// as a leftover of a killed process.
func writeEmpty(ctx context.Context, be backend.Backend, prefix string) (name string, err error) {
	for range 4 {
		name = fmt.Sprintf("%s%x", prefix, random(8))
		_, err = be.Write(ctx, name, nil)
		if fault.KindOf(err) != fault.NotFound {
			break
		}
	}
	return name, err
}

// Release removes the pin. It works even if ctx is cancelled.
func (p *Pin) Release(ctx context.Context) {
	p.stop()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	for _, name := range p.files {
		_ = p.backend.Remove(ctx, name) // if this fails, the file becomes stale by itself
	}
}

// pins has one element for each pin: the serial of the oldest snapshot that it protects. "" sorts
// before all serials, and so protects all snapshots.
type pins []string

// cover reports whether a pin protects the snapshot.
func (all pins) cover(name SnapshotName) bool {
	return slices.ContainsFunc(all, func(serial string) bool { return serial <= name.ID })
}

// reachBefore reports whether a pin protects a snapshot that is older than name.
func (all pins) reachBefore(name SnapshotName) bool {
	first, _, _ := strings.Cut(name.ID, "-")
	return slices.ContainsFunc(all, func(serial string) bool { return serial < first })
}

// readPins returns the pins on this repository that are not stale.
func (r *Repository) readPins(ctx context.Context) (all pins, _ error) {
	for _, be := range r.pinBackends() {
		files, err := freshPins(ctx, be)
		if err != nil {
			return nil, fmt.Errorf("look for running restores: %w", err)
		}
		for _, f := range files {
			// After pinPrefix, the name has the form REPOSITORY-SERIAL-RANDOM. Skip the pins of
			// other repositories.
			id, rest, _ := strings.Cut(strings.TrimPrefix(f.Name, pinPrefix), "-")
			if serial, _, _ := strings.Cut(rest, "-"); slices.Contains(r.ids, id) {
				all = append(all, serial)
			}
		}
	}
	return all, nil
}

// freshPins returns the pins in a backend that are not stale, and removes the stale ones. It learns
// the time of the backend by writing a file of its own. If it cannot write that file, it returns
// all pins.
func freshPins(ctx context.Context, be backend.Backend) ([]backend.File, error) {
	files, err := listPins(ctx, be)
	if err != nil || len(files) == 0 {
		return nil, err
	}

	// Write a file and list again. The time of that file is the backend's present time.
	clock, err := writeEmpty(ctx, be, pinPrefix+"clock-")
	if err != nil {
		return files, ctx.Err()
	}
	defer func() { _ = be.Remove(ctx, clock) }() // if this fails, the file becomes stale by itself
	files, err = listPins(ctx, be)
	if err != nil {
		return nil, err
	}
	own := slices.IndexFunc(files, func(f backend.File) bool { return f.Name == clock })
	if own < 0 {
		return files, nil
	}
	now := files[own].Modified
	return slices.DeleteFunc(files, func(f backend.File) bool {
		stale := now.Sub(f.Modified).Abs() >= staleAfter
		if stale {
			_ = be.Remove(ctx, f.Name) // a stale pin does no harm if it stays
		}
		return stale
	}), nil
}

// listPins returns the files of all pins in a backend, including stale ones.
func listPins(ctx context.Context, be backend.Backend) ([]backend.File, error) {
	files, err := be.List(ctx, locksDir)
	return slices.DeleteFunc(files, func(f backend.File) bool { return !strings.HasPrefix(f.Name, pinPrefix) }), err
}
