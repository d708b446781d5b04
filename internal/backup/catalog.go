package backup

import (
	"context"
	"errors"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/backup/repository"
	"ostor/internal/fault"
)

// publishCatalog tells the console which snapshots the repository has, if this run has changed
// them.
func (r *run) publishCatalog(ctx context.Context) {
	if r.report.Snapshot == nil && r.report.Removed == 0 {
		return
	}
	c, err := r.catalog(ctx)
	if err == nil {
		err = discovery.PublishCatalog(r.Env.FS, r.Env.Host.ID, c)
	}
	if err != nil {
		r.note("the console will not list this backup: %v", err)
	}
}

// catalog returns the list of the repository's newest snapshots for the console, without damaged
// ones. It reads only the snapshots that the last catalog lacks, so a continuous backup reads none.
func (r *run) catalog(ctx context.Context) (c discovery.Catalog, err error) {
	names := r.repo.Snapshots()
	// After a prune, the last listing still has the removed snapshots.
	if r.report.Removed > 0 {
		names, err = r.repo.ListSnapshots(ctx)
		if err != nil {
			return c, err
		}
	}
	c = discovery.Catalog{Repository: r.repo.ID(), Location: r.Backend.String(), Hostname: hostname(),
		Time: time.Now().UTC().Truncate(time.Millisecond), Count: len(names), Maker: r.Runner}
	if len(names) > 0 {
		c.Oldest = names[0].Time
	}

	// Describe the newest snapshots, the newest first.
	known, err := r.knownSnapshots()
	if err != nil {
		return c, err
	}
	for _, name := range slices.Backward(names[max(0, len(names)-discovery.MaxCatalogSnapshots):]) {
		if s, ok := known[name.Time.UnixMilli()]; ok {
			c.Snapshots = append(c.Snapshots, s)
			continue
		}
		// Read the snapshot from the repository, and leave it out if it is damaged.
		switch s, err := r.repo.Snapshot(ctx, name); {
		case err == nil:
			c.Snapshots = append(c.Snapshots, catalogEntry(s))
		case !errors.Is(err, fault.Corrupt):
			return c, err
		}
	}
	return c, nil
}

// knownSnapshots returns the snapshots that need not be read for the catalog: the new one, and all
// in the last catalog. The key is their time in milliseconds.
func (r *run) knownSnapshots() (map[int64]discovery.CatalogSnapshot, error) {
	catalogs, err := discovery.ReadCatalogs(r.Env.FS)
	if err != nil {
		return nil, err
	}
	known := map[int64]discovery.CatalogSnapshot{}
	for _, c := range catalogs {
		if c.Repository != r.repo.ID() {
			continue
		}
		for _, s := range c.Snapshots {
			known[s.Time.UnixMilli()] = s
		}
	}
	if s := r.report.Snapshot; s != nil {
		known[s.Name.Time.UnixMilli()] = catalogEntry(s)
	}
	return known, nil
}

// catalogEntry returns the summary of a snapshot that the console shows.
func catalogEntry(s *repository.Snapshot) discovery.CatalogSnapshot {
	e := discovery.CatalogSnapshot{Time: s.Name.Time, Written: s.Written, Lost: s.Lost}
	for _, v := range s.Volumes {
		e.Bytes += v.Bytes
	}
	return e
}
