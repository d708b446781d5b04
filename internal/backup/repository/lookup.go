package repository

import (
	"context"
	"fmt"
	"sync"

	"ostor/internal/backup/backend"
)

// After Open, the first read lists all packs, which takes seconds for some TB. To fetch a few
// objects, OpenSparse lists none. The number of a blob tells in which directory its pack probably
// is.

const (
	packDirs     = 256
	dirShift     = 20 // of a serial: a directory gets the packs of about a minute
	sparsePacks  = 4096
	sparseTables = 32
	sparseBlocks = 32
)

// packDir returns the directory for the packs that begin with a blob, or an earlier one.
func packDir(first Ref, before int) string {
	return fmt.Sprintf("%s/%02x", first.kind().dir(), byte(first.serial()>>dirShift)-byte(before))
}

// OpenSparse opens a repository for reading a few entries and their blobs. Its memory does not
// depend on the size of the repository. Only ListSnapshots knows the snapshots.
func OpenSparse(ctx context.Context, be backend.Backend, passphrase string) (*Repository, error) {
	repo, err := openHeaders(ctx, be, passphrase)
	if err != nil {
		return nil, err
	}
	repo.sparse = true
	repo.tables.Limit = sparseTables
	return repo, nil
}

// search finds the packs of a blob that the known ones lack, and reads it. A pack begins in the
// minute of the blob or before, and long before only if a prune has joined it from sparse ones.
//
// A prune can move the blob to a directory that was just listed. So it looks twice.
func (r *Repository) search(ctx context.Context, ref Ref) ([]byte, error) {
	for range 2 {
		for before, n := 0, 1; before < packDirs; before, n = before+n, min(2*n, atOnce) {
			var mu sync.Mutex
			var found []pack
			err := each(ctx, positions(min(n, packDirs-before)), func(ctx context.Context, i int) error {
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
			r.learn(found)
			if blobs, err := r.readListed(ctx, []Ref{ref}, nil); err != nil || blobs[0] != nil {
				return append(blobs, nil)[0], err
			}
		}
	}
	return nil, nil
}

// learn adds packs of one kind to those that a sparse repository knows.
func (r *Repository) learn(packs []pack) {
	if r.packs.Load().len(packs[0].first.kind()) >= sparsePacks {
		r.packs.Store(newPackList(r.Local, 0))
	}
	for _, p := range packs {
		r.tables.Drop(p.name) // its file may have been away
		r.addPack(p)
	}
}

// FindSourceIDs returns a blob for each source id, with the number 0 if there is none. It reads the
// files of the index, and keeps nothing of them. Equal contents have only the source id of the
// first.
func (r *Repository) FindSourceIDs(ctx context.Context, sourceIDs []SourceID) ([]Blob, error) {
	files, err := r.list(ctx, indexDir)
	if err != nil {
		return nil, err
	}
	prints := map[[fingerprintBytes]byte]bool{}
	indexes := map[SourceID]int{}
	for i, o := range sourceIDs {
		prints[[fingerprintBytes]byte(sourceKey(o).appendFingerprint(nil))] = true
		indexes[o] = i
	}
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

// labelsWith returns the intact pages of labels in which a source id has one of these fingerprints.
func (r *Repository) labelsWith(ctx context.Context, record indexRecord, prints map[[fingerprintBytes]byte]bool) (
	found []label, _ error) {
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
		i = (page+1)*labelsPerPage - 1
	}
	return found, nil
}
