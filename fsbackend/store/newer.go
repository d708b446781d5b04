package store

import (
	"context"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/internal/fault"
)

// FindNewer returns an error if a newer ostor has written a manifest, root, segment, record or page
// of the store in dir. It calls verify for each entry, which must decode the value and return its
// error, so that values of a newer ostor are found too.
// Damage is ignored, and nothing is written.
//
// Call it before you replace a store that does not open or is damaged: what this program cannot
// read may be intact.
func FindNewer(ctx context.Context, fsys fsbackend.FS, dir string, verify func(key, value []byte) error) error {
	gens, err := generations(fsys, dir)
	if err != nil || len(gens) == 0 {
		return err
	}
	for _, g := range gens {
		if _, err := ReadManifest(fsys, dir, g); fault.IsNewer(err) {
			return err
		}
		if _, _, err := btree.NewestRoot(fsys, dir, g); fault.IsNewer(err) {
			return err
		}
	}
	// Salvage reads every record and page of the generations below a limit. This limit includes all
	// generations.
	aboveNewest := gens[len(gens)-1] + 1
	_, err = Salvage(ctx, fsys, dir, aboveNewest, func(key, value []byte) error {
		if err := verify(key, value); fault.IsNewer(err) {
			return fault.Wrap(fault.NotSupported, err, "store: %s", dir)
		}
		return nil
	})
	if fault.IsNewer(err) {
		return err
	}
	return ctx.Err()
}
