package ctl

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsck"
	"ostor/internal/cluster"
	"ostor/internal/plain"
	"ostor/internal/progress"
)

// findMoved follows the restore of the name server id, or of all in its volume. It gives the names
// the objects that have moved since the backup. It adds the result to facts, and returns a text
// that says what to do next.
//
// The restore has succeeded by then. So a search that is not possible is no error: ostor-ctl fsck
// --rebuild makes it later, and the objects are kept until then.
func findMoved(cmd *cobra.Command, e *daemon.Env, id cluster.ServiceID, facts fields) string {
	bar := progress.Start(cmd.ErrOrStderr(), "comparing the names with the objects", progress.Bytes)
	found, err := searchVolume(cmd.Context(), *e, id, bar.Title)
	bar.Finish()
	if err == nil && !found.Complete {
		err = errors.New("a service is damaged, or its files are lost")
	}
	facts["compared"], facts["moved"], facts["lost"] = err == nil, found.Moved, found.Lost
	text := ""
	if found.Moved > 0 {
		text = fmt.Sprintf("found the bytes of %s that ostor has moved since\n", plural(int(found.Moved), "name"))
	}
	switch {
	case err != nil:
		return text + plain.Sprintf("the names could not be compared with the objects: %v\n", err) + thenRebuild
	case found.Lost > 0:
		return text + fmt.Sprintf("the bytes of %s are missing\n%s", plural(int(found.Lost), "name"), thenRebuild)
	}
	return text + "each name has its bytes"
}

// searchVolume owns all services of the volume of a name server, if they are stopped.
func searchVolume(ctx context.Context, e daemon.Env, id cluster.ServiceID, step func(string)) (
	found fsck.Found, err error) {
	volume, err := discovery.VolumeOf(e.FS, id)
	if err != nil {
		return found, err
	}
	v, err := discovery.LoadVolume(e.FS, volume)
	if err != nil {
		return found, err
	}
	e.Config.Takeover = false // it was meant for the restored servers: the others may still run
	if err := e.OwnAll(ctx, append(v.Objects(), v.Names...)); err != nil {
		return found, err
	}
	defer func() { err = errors.Join(err, e.DropOwned(ctx)) }()
	return fsck.FindMoved(ctx, fsck.Options{FS: e.FS, Volume: v, Logger: e.Log, Progress: step,
		ObjectKey: e.ObjectKey(),
		Own:       func(ctx context.Context, id cluster.ServiceID) (fsck.Owner, error) { return e.Own(ctx, id) }})
}
