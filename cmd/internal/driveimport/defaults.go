package driveimport

import (
	"context"

	"ostor/cmd/internal/miniodefaults"
	"ostor/migrate"
)

// adoptDefaults makes the store clean up abandoned uploads as MinIO did, and reports the defaults
// of MinIO that ostor does not have. It runs after the copy, so that the clean-up cannot remove the
// import's own uploads.
func (r *run) adoptDefaults(ctx context.Context) error {
	expiry, err := miniodefaults.OfDrive(r.drive, r.options.UploadExpiry)
	if err != nil {
		return err
	}
	expiry.Store = r.drive.Dir
	client := r.server.As(r.server.Keys)
	plan, err := miniodefaults.ForImport(ctx, client, expiry)
	if err != nil {
		return err
	}
	if err := plan.Apply(ctx, client); err != nil {
		return err
	}
	if plan.Set > 0 {
		r.options.Log.Info("took over a default of MinIO", "setting", plan.Effect())
	}
	if plan.Note != "" {
		r.report.add(migrate.Finding{Bucket: miniodefaults.Subject, What: "abandoned uploads", Reason: plan.Note})
	}
	for _, f := range miniodefaults.Others() {
		// These defaults differ from ostor's on every drive, so they go into the report without a
		// warning in the log.
		r.report.write(f)
	}
	return nil
}
