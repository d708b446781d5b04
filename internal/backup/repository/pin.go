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

// Pin keeps prunes away from a snapshot and all later ones, while a restore or a verification reads
// them. Like a [Lock], it is an empty file that its holder replaces, and that counts for
// staleAfter. It does not hold up backups.
//
//  1. A reader writes its pin first. Then it lists the snapshots and the packs.
//
//  2. A prune looks for pins before it removes snapshots, and again before it removes packs.
//
//     Why again: a reader may have pinned and read a snapshot between the first look and the
//     removal. It has that snapshot in memory, and needs only the packs.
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
//     Why: the documented keys for restores only list and get. Every prune has the store.
type Pin struct {
	backend backend.Backend
	prefix  string
	files   []string // the oldest first
	stop    func()
}

// The name of a pin goes on with REPOSITORY-SERIAL-RANDOM. It is longer than the name of a lock, so
// no release takes it for one.
const pinPrefix = locksDir + "/pin-"

// Pin pins a snapshot and all later ones, or all for a zero name. The caller must then call
// Refresh, because a prune may just have removed the snapshot (rule 1). After an error nothing is
// pinned, but the repository can be read.
func (r *Repository) Pin(ctx context.Context, from SnapshotName) (p *Pin, err error) {
	serial, _, _ := strings.Cut(from.ID, "-")
	for _, be := range r.pinBackends() {
		p = &Pin{backend: be, prefix: fmt.Sprintf("%s%s-%s-", pinPrefix, r.ID(), serial)}
		failure := p.renew(ctx)
		if failure == nil {
			p.stop = pause.Every(renewEvery, func() { _ = p.renew(ctx) }) // the next renewal may work
			return p, nil
		}
		if err == nil {
			err = failure
		}
	}
	return nil, err
}

func (r *Repository) pinBackends() []backend.Backend {
	if r.StorePins == nil {
		return []backend.Backend{r.backend}
	}
	return []backend.Backend{r.backend, r.StorePins}
}

// renew adds a file, and removes those before the last one (rule 4).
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

// writeEmpty writes a file with a new name. It tries again if a backup has just begun, and has
// taken the unfinished file for one that a kill has left.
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

// Release ends the pin, also when ctx has ended.
func (p *Pin) Release(ctx context.Context) {
	p.stop()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	for _, name := range p.files {
		_ = p.backend.Remove(ctx, name) // otherwise it becomes stale
	}
}

// pins are the serials of the first snapshots that readers have pinned. "" is before all serials.
type pins []string

// cover reports whether a reader may use a snapshot.
func (all pins) cover(name SnapshotName) bool {
	return slices.ContainsFunc(all, func(serial string) bool { return serial <= name.ID })
}

// reachBefore reports whether a reader may use a snapshot that is older than one.
func (all pins) reachBefore(name SnapshotName) bool {
	first, _, _ := strings.Cut(name.ID, "-")
	return slices.ContainsFunc(all, func(serial string) bool { return serial < first })
}

// readPins returns the pins of this repository that count.
func (r *Repository) readPins(ctx context.Context) (all pins, _ error) {
	for _, be := range r.pinBackends() {
		files, err := freshPins(ctx, be)
		if err != nil {
			return nil, fmt.Errorf("look for running restores: %w", err)
		}
		for _, f := range files {
			id, rest, _ := strings.Cut(strings.TrimPrefix(f.Name, pinPrefix), "-")
			if serial, _, _ := strings.Cut(rest, "-"); slices.Contains(r.ids, id) {
				all = append(all, serial)
			}
		}
	}
	return all, nil
}

// freshPins lists the pins of a backend, and removes the stale ones. It learns the time of the
// backend from a file of its own. If it cannot write that file, all pins count.
func freshPins(ctx context.Context, be backend.Backend) ([]backend.File, error) {
	files, err := listPins(ctx, be)
	if err != nil || len(files) == 0 {
		return nil, err
	}
	clock, err := writeEmpty(ctx, be, pinPrefix+"clock-")
	if err != nil {
		return files, ctx.Err()
	}
	defer func() { _ = be.Remove(ctx, clock) }() // otherwise it becomes stale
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
			_ = be.Remove(ctx, f.Name) // it counts no more
		}
		return stale
	}), nil
}

func listPins(ctx context.Context, be backend.Backend) ([]backend.File, error) {
	files, err := be.List(ctx, locksDir)
	return slices.DeleteFunc(files, func(f backend.File) bool { return !strings.HasPrefix(f.Name, pinPrefix) }), err
}
