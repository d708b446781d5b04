package daemon

import (
	"context"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
)

// HasProof reports whether the store has the file with which a joining host proves that it can
// write there. It looks only in the store with which this host was added to the cluster, because
// other mounts may belong to local users, who could imitate a store. It implements
// cfgd.Options.HasProof.
func HasProof(ctx context.Context, s *configuration.State, name string) bool {
	path := memberMount()
	if path == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	found, _ := onMount(ctx, path, func() bool {
		fsys, err := fsbackend.NewOS(path)
		return err == nil && discovery.HasProof(fsys, s, name)
	})
	return found
}
