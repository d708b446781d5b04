package daemon

import (
	"context"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
)

// HasProof implements cfgd.Options.HasProof. It looks for the proof only in the store with which
// this host was added to the cluster. Other mounts may belong to local users, who could imitate a
// store there.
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
