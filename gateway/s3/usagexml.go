package s3

import "time"

// BucketUsage says what a bucket stores.
type BucketUsage struct {
	Name    string
	Bytes   int64 // of all versions and unfinished uploads
	Objects int64 // with old versions
	Created time.Time
	Hidden  bool // the caller may not know Bytes and Objects

	OldVersions          int64 // of Objects
	Uploads, UploadBytes int64 // unfinished uploads, and their part of Bytes
}

// UsageResult is the reply of GetUsage, as Ceph's gateway sends it.
type UsageResult struct {
	Buckets   []BucketUsage // sorted by name
	Quota     int64         // bytes that the user may store; 0 = no limit
	NextToken string        // "" = this is the last page
}

// Write writes the document. Objects, OldVersions, Uploads, UploadBytes, CreationDate and
// ContinuationToken are not in Ceph's.
func (r *UsageResult) Write(x *XML) {
	x.Begin("Usage")
	x.Empty("Entries") // requests, which ostor counts elsewhere
	var all, rounded, objects int64
	for i := range r.Buckets {
		b := &r.Buckets[i]
		all, rounded, objects = all+b.Bytes, rounded+blocks(b.Bytes), objects+b.Objects
	}
	x.Open("Summary")
	if r.Quota > 0 {
		x.Int("QuotaMaxBytes", r.Quota)
	}
	x.Int("TotalBytes", all)
	x.Int("TotalBytesRounded", rounded)
	x.Int("TotalEntries", objects)
	x.Close("Summary")
	x.Open("CapacityUsed")
	x.Open("User")
	x.Open("Buckets")
	for i := range r.Buckets {
		b := &r.Buckets[i]
		x.Open("Entry")
		x.Text("Bucket", b.Name)
		if !b.Hidden {
			x.Int("Bytes", b.Bytes)
			x.Int("Bytes_Rounded", blocks(b.Bytes))
			x.Int("Objects", b.Objects)
		}
		if b.OldVersions > 0 {
			x.Int("OldVersions", b.OldVersions)
		}
		if b.Uploads > 0 {
			x.Int("Uploads", b.Uploads)
			x.Int("UploadBytes", b.UploadBytes)
		}
		x.Time("CreationDate", b.Created)
		x.Close("Entry")
	}
	x.Close("Buckets")
	x.Close("User")
	x.Close("CapacityUsed")
	x.Optional("ContinuationToken", r.NextToken)
	x.Close("Usage")
}

// blocks rounds up to 4 KiB.
func blocks(bytes int64) int64 { return (bytes + 4095) &^ 4095 }
