package serve

import (
	"context"
	"io"
	"time"

	"ostor/cmd/internal/miniodefaults"
	"ostor/gateway/admin"
	"ostor/internal/miniodrive"
	"ostor/migrate"
)

// endCopyLimit is the timeout for setting the final expiry of uploads after a copy. That step must
// also run after Ctrl-C, so the command's context cannot limit it.
const endCopyLimit = 30 * time.Second

// adoptDefaults gives the target MinIO's expiry of uploads, and reports the defaults of MinIO that
// ostor does not have. Call it before anything is copied, and call end after the copy.
func (o *migrateOptions) adoptDefaults(ctx context.Context, m *migrate.Migration, out io.Writer) (
	end func() error, err error) {
	end = func() error { return nil }
	if o.compare {
		return end, nil
	}
	expiry, isMinIO, err := o.expiryOfSource(ctx, m)
	if err != nil || !isMinIO {
		return end, err
	}

	// Plan the change of the setting. A dry run may have no target, and then assumes a new store.
	var send admin.Sender
	plan := miniodefaults.ForNewStore(expiry)
	if m.To != nil {
		target, err := o.findOstor(ctx)
		if err != nil {
			return end, err
		}
		send = target.As(target.Keys)
		plan = miniodefaults.ForCopy(ctx, send, expiry)
	}

	note := func(text string) { printLine(out, o.json, "note", text, text) }
	switch {
	case plan.Set == 0:
		// The setting stays as it is.
	case o.dryRun:
		note("an import into a new store sets " + plan.Effect())
	default:
		if err := plan.BeginCopy(ctx, send); err != nil {
			return end, err
		}
		note("setting " + plan.Effect())
		end = func() error {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endCopyLimit)
			defer cancel()
			return plan.EndCopy(ctx, send)
		}
	}
	if plan.Note != "" {
		note(plan.Note)
	}
	for _, f := range miniodefaults.Others() {
		note(f.String())
	}
	return end, nil
}

// expiryOfSource reports whether the source is a MinIO, and after what time it removes unfinished
// uploads.
func (o *migrateOptions) expiryOfSource(ctx context.Context, m *migrate.Migration) (
	e miniodefaults.Expiry, isMinIO bool, err error) {
	switch {
	case o.drive == nil:
		// List the buckets first, only to wait until the source answers. BucketNames retries,
		// whereas OfServer would conclude that an unreachable source is no MinIO.
		if _, err := m.BucketNames(ctx); err != nil {
			return e, false, stopped(ctx, err)
		}
		e, isMinIO = miniodefaults.OfServer(ctx, m.From)
		return e, isMinIO, nil
	case o.drive.Format == miniodrive.Folder:
		return e, false, nil
	}
	e, err = miniodefaults.OfDrive(o.drive, o.uploadExpiry)
	return e, true, err
}
