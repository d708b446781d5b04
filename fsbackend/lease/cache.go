package lease

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"path"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// Ownership needs a mount that shows new names at once. This file has the defences against mounts
// that answer from a cache instead (rules 13 and 14 in doc.go).

// listPastCache returns the names in gen/ for a renewal. On a mount that may cache, it changes the
// directory before it lists, and also looks up the next generation's claim by name (rule 13 in
// doc.go).
func (l *Lease) listPastCache() ([]string, error) {
	o := &l.opts
	if !o.MayCache {
		return o.FS.List(o.gen())
	}
	if err := l.changeDirectory(); err != nil {
		return nil, err
	}
	names, err := o.FS.List(o.gen())
	if err != nil {
		return nil, err
	}

	// Look up the claim of the next generation by its name. If it exists, add it to the names,
	// because the listing may have missed it.
	next := o.claimName(l.claim.generation + 1)
	_, err = o.FS.Stat(next)
	if errors.Is(err, fs.ErrNotExist) {
		return names, nil
	}
	if err != nil {
		return nil, err
	}
	return append(names, path.Base(next)), nil
}

// changeDirectory creates and removes a name in gen/, so that the mount drops its cached listing. A
// full disk is no error.
func (l *Lease) changeDirectory() error {
	o := &l.opts
	name := o.gen() + "/" + fsbackend.GenerationName(l.claim.generation) + awakeSuffix
	h, err := o.FS.Create(name)
	if err == nil {
		err = h.Close()
	}
	if err != nil && !errors.Is(err, fs.ErrExist) && !errors.Is(err, fault.NoSpace) {
		return err
	}
	if err := o.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fault.NoSpace) {
		return err
	}
	return nil
}

// checkMountForTakeover does nothing unless the next claim would be a takeover. Then it checks that
// the mount shows new names at once (rule 14 in doc.go). It returns fs.ErrExist if it finds a newer
// generation than s shows.
func (o *Options) checkMountForTakeover(s generations) error {
	needed, err := o.needsTakeover(s)
	if err != nil || !needed {
		return err
	}
	// o.NoTakeover is an error that says why this mount is not safe for a takeover.
	if o.NoTakeover != nil {
		return o.NoTakeover
	}
	probeName := fsbackend.GenerationName(s.highest) + "." + rand.Text() + awakeSuffix
	names, err := o.listWithNewName(probeName)
	if err != nil {
		return err
	}
	for _, name := range names {
		if g, ok := generationOf(name); ok && g > s.highest {
			return fs.ErrExist
		}
	}
	return nil
}

// needsTakeover reports whether a former owner on another host may still be running.
func (o *Options) needsTakeover(s generations) (bool, error) {
	for _, f := range s.old {
		if !f.readable || f.hadRelease || f.claim.host == o.Host {
			continue
		}
		p, err := o.findProof(f)
		if err != nil {
			return false, err
		}
		if p == unproven {
			return true, nil
		}
	}
	return false, nil
}

// listWithNewName creates a file in gen/, lists the directory, and removes the file again. It
// returns fault.NotSupported if the mount does not show the file at once.
func (o *Options) listWithNewName(name string) ([]string, error) {
	file := o.gen() + "/" + name
	// Look the name up first, so that a mount that caches missing names remembers it as missing.
	_, _ = o.FS.Stat(file)
	h, err := o.FS.Create(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = o.FS.Remove(file) }() // If this fails, a later owner removes the file.
	if err := h.Close(); err != nil {
		return nil, err
	}

	// Both a listing and a look-up must show the new name.
	names, err := o.FS.List(o.gen())
	if err != nil {
		return nil, err
	}
	_, err = o.FS.Stat(file)
	if errors.Is(err, fs.ErrNotExist) || !slices.Contains(names, name) {
		return nil, fault.New(fault.NotSupported, "lease: cannot take over %s, because the mount does not show a "+
			"new name at once: turn off its caches of names and listings", o.Dir)
	}
	return names, err
}
