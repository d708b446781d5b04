package ctl

import (
	"context"
	"encoding/json"
	"io"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// checkReplaceable returns an error if a newer ostor has written files of a name server. A restore
// calls it before it changes anything.
func checkReplaceable(ctx context.Context, e *daemon.Env, id cluster.ServiceID) error {
	dir := discovery.ServiceDir(id)
	if err := lease.FindNewer(e.FS, dir); err != nil {
		return err
	}
	return store.FindNewer(ctx, e.FS, dir, nameserver.Verify)
}

// printNewer writes a line of JSON if data of a newer ostor has ended a check, so that scripts can
// tell that from other failures. It returns err.
func printNewer(w io.Writer, asJSON bool, err error) error {
	if asJSON && fault.IsNewer(err) {
		_ = json.NewEncoder(w).Encode(map[string]string{"kind": "newer", "error": err.Error()})
	}
	return err
}
