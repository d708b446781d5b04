package objserver

import (
	"context"
	"path"
	"strings"

	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/fault"
	"ostor/pools"
)

// FindNewer returns an error if a newer ostor has written a file, a record or the header of a block
// of the object server in dir. It ignores damage, and writes nothing. A rebuild calls it first,
// because it would take the objects of a newer ostor for lost.
func FindNewer(ctx context.Context, fsys fsbackend.FS, dir string) error {
	err := store.FindNewer(ctx, fsys, dir, func(key, value []byte) error {
		_, err := (&Decoder{NoText: true}).Decode(key, value)
		return err
	})
	if err != nil {
		return err
	}

	// Look at the headers in the pool files of all generations. Errors of the listings are ignored,
	// because FindNewer ignores all damage.
	generations, _ := fsys.List(path.Join(dir, fsbackend.GenDir))
	for _, g := range generations {
		gen := path.Join(dir, fsbackend.GenDir, g)
		if strings.Contains(g, ".") { // a claim file or release file of the lease, not a directory
			continue
		}
		files, _ := fsys.List(gen)
		for _, name := range files {
			if !strings.HasPrefix(name, "pool-") {
				continue
			}
			const readPayloads = false
			_, err := pools.Inspect(ctx, fsys, path.Join(gen, name), readPayloads, func(in pools.Inspected) error {
				if fault.IsNewer(in.Err) {
					return in.Err
				}
				return nil
			})
			if fault.IsNewer(err) {
				return err
			}
		}
	}
	return ctx.Err()
}
