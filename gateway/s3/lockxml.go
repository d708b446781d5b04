package s3

import "time"

// LockConfiguration is the request body of PutObjectLockConfiguration.
type LockConfiguration struct {
	Enabled string `xml:"ObjectLockEnabled"`
	Rule    *struct {
		Default *DefaultRetention `xml:"DefaultRetention"`
	} `xml:"Rule"`
}

// DefaultRetention is the retention that new versions in a bucket get. Either Days or Years is set.
type DefaultRetention struct {
	Mode  string `xml:"Mode"`
	Days  *int64 `xml:"Days"`
	Years *int64 `xml:"Years"`
}

// Modes of a retention.
const (
	Governance = "GOVERNANCE"
	Compliance = "COMPLIANCE"
)

// maxRetentionDays is the limit of S3 for a default retention: a hundred years.
const maxRetentionDays = 36500

// Check returns ErrMalformedXML or ErrInvalidRetentionPeriod when the configuration is not valid.
func (c *LockConfiguration) Check() error {
	if c.Enabled != "Enabled" {
		return ErrMalformedXML
	}
	if c.Rule == nil {
		return nil
	}
	d := c.Rule.Default
	if d == nil {
		return ErrMalformedXML
	}
	if d.Mode != Governance && d.Mode != Compliance {
		return ErrMalformedXML
	}
	hasDays, hasYears := d.Days != nil, d.Years != nil
	if hasDays == hasYears { // exactly one of Days and Years must be set
		return ErrMalformedXML
	}
	period := d.Days
	longest := int64(maxRetentionDays)
	if hasYears {
		period = d.Years
		longest = maxRetentionDays / 365
	}
	if *period < 1 || *period > longest {
		return ErrInvalidRetentionPeriod
	}
	return nil
}

// WriteLockConfiguration writes the reply of GetObjectLockConfiguration. d is nil when the bucket
// has no default retention.
func WriteLockConfiguration(x *XML, d *DefaultRetention) {
	x.Begin("ObjectLockConfiguration")
	x.Text("ObjectLockEnabled", "Enabled")
	if d != nil {
		x.Open("Rule")
		x.Open("DefaultRetention")
		x.Text("Mode", d.Mode)
		if d.Days != nil {
			x.Int("Days", *d.Days)
		} else {
			x.Int("Years", *d.Years)
		}
		x.Close("DefaultRetention")
		x.Close("Rule")
	}
	x.Close("ObjectLockConfiguration")
}

// ObjectRetention is the request body of PutObjectRetention. An empty one removes the retention.
type ObjectRetention struct {
	Mode  string `xml:"Mode"`
	Until string `xml:"RetainUntilDate"`
}

// WriteRetention writes the reply of GetObjectRetention.
func WriteRetention(x *XML, mode string, until time.Time) {
	x.Begin("Retention")
	x.Text("Mode", mode)
	x.Time("RetainUntilDate", until)
	x.Close("Retention")
}

// LegalHold is the request body of PutObjectLegalHold.
type LegalHold struct {
	Status string `xml:"Status"`
}

// WriteLegalHold writes the reply of GetObjectLegalHold.
func WriteLegalHold(x *XML, status string) {
	x.Begin("LegalHold")
	x.Text("Status", status)
	x.Close("LegalHold")
}
