package usermove

import (
	"context"
	"net/http"
	"net/url"
	"os"

	"ostor/gateway/admin"
	"ostor/gateway/limits"
	"ostor/internal/miniodrive"
	"ostor/migrate"
	"ostor/migrate/iam"
)

// OfDrive returns the users of a drive as an export, or nil if it has none. It assumes that MinIO
// ran with the same environment as this process.
func OfDrive(ctx context.Context, d *miniodrive.Drive) (*iam.Export, error) {
	users, err := d.UsersWith(ctx, os.Environ())
	if err != nil || users == nil {
		return nil, err
	}
	return iam.Of(users)
}

// CopyQuotas gives each copied bucket of a drive its quota from MinIO, unless it already has one.
// Call it after the copy, because a bucket may be above its quota. send needs the keys of a system
// account.
func CopyQuotas(ctx context.Context, m *migrate.Migration, d *miniodrive.Drive, send admin.Sender) error {
	names, err := m.BucketNames(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		b, err := d.Bucket(name)
		// Unreadable settings are no error here, because the copy has already reported them.
		if err != nil && !miniodrive.IsUnreadable(err) {
			return err
		}
		if b.Quota <= 0 {
			continue
		}
		path := "/buckets/" + url.PathEscape(name)
		const anyETag = ""
		present, _, err := admin.Call[admin.Bucket](ctx, send, http.MethodGet, path, anyETag, nil)
		if err != nil {
			return err
		}
		if present.Limits.QuotaBytes != nil {
			continue
		}
		_, _, err = admin.Call[admin.Bucket](ctx, send, http.MethodPatch, path, anyETag,
			admin.BucketChange{Limits: limits.Change{"quotaBytes": new(float64(b.Quota))}})
		if err != nil {
			return err
		}
	}
	return nil
}
