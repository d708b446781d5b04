package bucketconf

import (
	"time"

	"ostor/gateway/s3"
	"ostor/internal/cluster/lifecycle"
)

// WriteLifecycle writes the reply of GetBucketLifecycleConfiguration. Elements are in
// the same order as in S3.
func WriteLifecycle(x *s3.XML, conf *lifecycle.Configuration) {
	x.Begin("LifecycleConfiguration")
	for i := range conf.Rules {
		r := &conf.Rules[i]
		x.Open("Rule")
		x.Text("ID", r.ID)
		if r.Filter == nil {
			x.Text("Prefix", *r.Prefix)
		} else {
			writeFilter(x, "Filter", r.Filter)
		}
		x.Text("Status", r.Status)
		for _, t := range r.Transitions {
			x.Open("Transition")
			writeWhen(x, "Days", t.Days, t.Date)
			x.Text("StorageClass", t.StorageClass)
			x.Close("Transition")
		}
		if e := r.Expiration; e != nil {
			x.Open("Expiration")
			writeWhen(x, "Days", e.Days, e.Date)
			if e.ExpiredMarker != nil {
				x.Bool("ExpiredObjectDeleteMarker", *e.ExpiredMarker)
			}
			x.Close("Expiration")
		}
		for _, t := range r.NoncurrentTransitions {
			x.Open("NoncurrentVersionTransition")
			writeWhen(x, "NoncurrentDays", t.Days, nil)
			writeNewer(x, t.Newer)
			x.Text("StorageClass", t.StorageClass)
			x.Close("NoncurrentVersionTransition")
		}
		if e := r.NoncurrentExpiration; e != nil {
			x.Open("NoncurrentVersionExpiration")
			writeWhen(x, "NoncurrentDays", e.Days, nil)
			writeNewer(x, e.Newer)
			x.Close("NoncurrentVersionExpiration")
		}
		if a := r.AbortUploads; a != nil {
			x.Open("AbortIncompleteMultipartUpload")
			writeWhen(x, "DaysAfterInitiation", a.Days, nil)
			x.Close("AbortIncompleteMultipartUpload")
		}
		x.Close("Rule")
	}
	x.Close("LifecycleConfiguration")
}

// writeWhen writes when a lifecycle action is due: days as an element with the given name, and date
// as the element Date. It leaves out whichever is nil.
func writeWhen(x *s3.XML, name string, days *int, date *time.Time) {
	if days != nil {
		x.Int(name, int64(*days))
	}
	if date != nil {
		x.Time("Date", *date)
	}
}

func writeNewer(x *s3.XML, newer *int) {
	if newer != nil {
		x.Int("NewerNoncurrentVersions", int64(*newer))
	}
}

// writeFilter writes the conditions of a lifecycle rule. name is the XML element that encloses
// them, "Filter" or "And".
func writeFilter(x *s3.XML, name string, f *lifecycle.Filter) {
	x.Open(name)
	if f.And != nil {
		writeFilter(x, "And", f.And)
	}
	if f.Prefix != nil {
		x.Text("Prefix", *f.Prefix)
	}
	for _, t := range f.Tags {
		x.Open("Tag")
		x.Text("Key", t.Key)
		x.Text("Value", t.Value)
		x.Close("Tag")
	}
	if f.GreaterThan != nil {
		x.Int("ObjectSizeGreaterThan", *f.GreaterThan)
	}
	if f.LessThan != nil {
		x.Int("ObjectSizeLessThan", *f.LessThan)
	}
	x.Close(name)
}
