package miniodefaults

import (
	"cmp"
	"fmt"
	"time"

	"ostor/discovery"
	"ostor/internal/miniodrive"
	"ostor/internal/text/parse"
)

// ExpiryVariable is the variable for MinIO's expiry of uploads, without its prefix MINIO_.
const ExpiryVariable = "API_STALE_UPLOADS_EXPIRY"

const (
	usualExpiry = parse.Day
	// oldExpiry is the longest expiry that old releases of MinIO have used. These releases had no
	// setting for it, and their config.json has a version number.
	oldExpiry = 14 * parse.Day
)

// Expiry says after what time a MinIO removed unfinished uploads.
type Expiry struct {
	After time.Duration // in whole seconds; 0 if it is not known
	// Doubt explains why the field After is 0, or why the field differs from MinIO's setting.
	Doubt string
	// Store is the store's directory, which appears in the commands that are suggested to the user.
	// It is "" if unknown.
	Store string
}

// ExpiryOf returns the expiry of uploads that MinIO would use, given the values of its environment
// variable and of its stored setting. As in MinIO, the variable wins even if it is invalid, and "d"
// for days is no valid unit.
func ExpiryOf(variable, stored string) Expiry {
	text := cmp.Or(variable, stored, "0")
	d, err := time.ParseDuration(text)
	switch {
	case err != nil:
		return Expiry{After: usualExpiry,
			Doubt: fmt.Sprintf("MinIO cannot read its expiry %.40q, and uses its default", text)}
	case d < 0:
		return Expiry{After: usualExpiry,
			Doubt: fmt.Sprintf("MinIO's expiry %.40q would also remove running uploads, "+
				"so its default counts", text)}
	case d == 0:
		return Expiry{After: usualExpiry}
	case d > discovery.MaxAbandonedUploads:
		return Expiry{Doubt: fmt.Sprintf("MinIO's expiry %.40q is more than ten years", text)}
	}
	// Round up to whole seconds.
	return Expiry{After: (d + time.Second - 1).Truncate(time.Second)}
}

// OfDrive returns the expiry of the MinIO that has used a drive. variable is the value of MinIO's
// variable for the expiry.
func OfDrive(d *miniodrive.Drive, variable string) (Expiry, error) {
	// The variable wins, so the stored setting need not be read.
	if variable != "" {
		return ExpiryOf(variable, ""), nil
	}
	c, err := d.Config()
	switch {
	case miniodrive.IsUnreadable(err):
		return Expiry{Doubt: "MinIO's expiry is unknown, because its config.json cannot be read"}, nil
	case err != nil:
		return Expiry{}, err
	case c.IsNumbered():
		return Expiry{After: oldExpiry}, nil
	}
	return ExpiryOf("", c.UploadExpiry()), nil
}
