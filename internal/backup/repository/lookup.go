package repository

import (
	"context"
	"fmt"
	"sync"

	"ostor/internal/backup/backend"
)

// After Open, the first read lists all packs, which takes seconds for a repository of a few TB.
// OpenSparse is for fetching a few objects, and lists no packs in advance. Instead, the number of a
// blob tells in which directory its pack probably is.

const (
	packDirs = 256

	// The bits of a blob's serial from dirShift upwards choose the directory of its pack. Serials
	// follow the clock, so each directory gets the packs of about a minute.
	dirShift = 20

	// These limit the caches of a repository that was opened with OpenSparse.
	sparsePacks  = 4096
	sparseTables = 32
	sparseBlocks = 32
)

// packDir returns the directory for a pack that begins with the blob "first". If "before" is
// positive, it steps back by that many directories, to those of earlier minutes. The 256
// directories form a ring.
func packDir(first Ref, before int) string {
	return fmt.Sprintf("%s/%02x", first.kind().dir(), byte(first.serial()>>dirShift)-byte(before))
}

// OpenSparse opens a repository for reading a few entries and their blobs. Its memory does not
// depend on the size of the repository. It does not list the snapshots, so use ListSnapshots and
// not Snapshots.
func OpenSparse(ctx context.Context, be backend.Backend, passphrase string) (*Repository, error) {
	repo, err := openHeaders(ctx, be, passphrase)
	if err != nil {
		return nil, err
	}
	repo.sparse = true
	repo.tables.Limit = sparseTables
	return repo, nil
}

// search reads a blob that is in none of the known packs, or returns nil if it finds no copy. It
// lists the blob's own directory first, and then earlier directories in growing batches. A pack
// begins in the same minute as its blob or earlier. It begins much earlier only if a prune has
// merged it from mostly empty packs.
//
// search goes through the directories twice, because a prune can move the blob to a directory that
// was just listed.
func (r *Repository) search(ctx context.Context, ref Ref) ([]byte, error) {
	for range 2 {
		// List n directories at a time. The variable "before" says how many steps back from the
		// blob's own directory the batch begins.
		for before, n := 0, 1; before < packDirs; before, n = before+n, min(2*n, atOnce) {
			var mu sync.Mutex
			var found []pack
			err := each(ctx, indexesBelow(min(n, packDirs-before)), func(ctx context.Context, i int) error {
				return r.scan(ctx, packDir(ref, before+i), func(f file) error {
					if p, ok := parsePack(f); ok && p.first <= ref && ref <= p.last {
						mu.Lock()
						defer mu.Unlock()
						found = append(found, p)
					}
					return nil
				})
			})
			if err != nil {
				return nil, err
			}
			if len(found) == 0 {
				continue
			}

			// Some packs cover the blob's number. Add them to the known packs, and try to read the
			// blob from them.
			r.learn(found)
			blobs, err := r.readListed(ctx, []Ref{ref}, nil)
			if err != nil {
				return nil, err
			}
			if blobs[0] != nil {
				return blobs[0], nil
			}
		}
	}
	return nil, nil
}

// learn adds packs of one kind to those that a repository from OpenSparse knows. If it knows too
// many, it forgets them all first.
func (r *Repository) learn(packs []pack) {
	if r.packs.Load().len(packs[0].first.kind()) >= sparsePacks {
		r.packs.Store(newPackList(r.Local, 0))
	}
	for _, p := range packs {
		// The cache may hold an error from a time when the pack was missing.
		r.tables.Drop(p.name)
		r.addPack(p)
	}
}

// FindSourceIDs returns the stored blob for each source id, or a zero Blob if there is none. It
// reads the index files, and caches nothing of them. Equal contents are stored once, so they can be
// found only by the source id of the first one that was saved.
func (r *Repository) FindSourceIDs(ctx context.Context, sourceIDs []SourceID) ([]Blob, error) {
	files, err := r.list(ctx, indexDir)
	if err != nil {
		return nil, err
	}

	// Compute the fingerprints to look for, and the position of each source id in the result.
	prints := map[[fingerprintBytes]byte]bool{}
	indexes := map[SourceID]int{}
	for i, o := range sourceIDs {
		prints[[fingerprintBytes]byte(sourceKey(o).appendFingerprint(nil))] = true
		indexes[o] = i
	}

	// Search all index files. If several blobs have the same source id, the newest wins.
	var mu sync.Mutex
	blobs := make([]Blob, len(sourceIDs))
	err = each(ctx, files, func(ctx context.Context, f file) error {
		b, err := r.readSealed(ctx, f)
		if err != nil {
			return unlessDamage(err)
		}
		for _, record := range decodeIndex(b) {
			labels, err := r.labelsWith(ctx, record, prints)
			if err != nil {
				return err
			}
			mu.Lock()
			for i := range labels {
				if at, ok := indexes[labels[i].sourceID]; ok && labels[i].ref > blobs[at].Ref {
					blobs[at] = labels[i].blob()
				}
			}
			mu.Unlock()
		}
		return nil
	})
	return blobs, err
}

// labelsWith reads from a pack each page of labels in which a source id has one of the fingerprints
// in prints. It returns all labels of these pages, and skips damaged pages.
func (r *Repository) labelsWith(ctx context.Context, record indexRecord, prints map[[fingerprintBytes]byte]bool) (
	found []label, _ error) {
	// Each label has two fingerprints in the record, and the first is that of its source id.
	total := len(record.prints) / (2 * fingerprintBytes)
	for i := 0; i < total; i++ {
		if !prints[[fingerprintBytes]byte(record.prints[2*fingerprintBytes*i:])] {
			continue
		}
		page := i / labelsPerPage
		labels, err := r.readLabels(ctx, record.pack.file, total, page, labelsPerPage)
		if unlessDamage(err) != nil {
			return nil, err
		}
		found = append(found, labels...)
		i = (page+1)*labelsPerPage - 1 // continue with the first label of the next page
	}
	return found, nil
}
