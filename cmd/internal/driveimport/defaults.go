package driveimport

import (
	"context"

	"ostor/cmd/internal/miniodefaults"
	"ostor/migrate"
)

// adoptDefaults gives the store MinIO's clean-up of abandoned uploads, and reports the defaults of
// MinIO that ostor does not have. It follows the copy, so that the import's own uploads are safe.
func (r *run) adoptDefaults(ctx context.Context) error {
	expiry, err := miniodefaults.OfDrive(r.drive, r.options.UploadExpiry)
	if err != nil {
		return err
	}
	expiry.Store = r.drive.Dir
	ostor := r.server.As(r.server.Keys)
	plan, err := miniodefaults.ForImport(ctx, ostor, expiry)
	if err != nil {
		return err
	}
	if err := plan.Apply(ctx, ostor); err != nil {
		return err
	}
	if plan.Set > 0 {
		r.options.Log.Info("took over a default of MinIO", "setting", plan.Effect())
	}
	if plan.Note != "" {
		r.report.add(migrate.Finding{Bucket: miniodefaults.Subject, What: "abandoned uploads", Reason: plan.Note})
	}
	for _, f := range miniodefaults.Others() {
		r.report.write(f) // each drive has these, so they are no reason for a warning
	}
	return nil
}
