package s3

import "time"

// BucketUsage says what a bucket stores.
type BucketUsage struct {
	Name    string
	Bytes   int64 // the size of all versions and unfinished uploads
	Objects int64 // the number of objects, including old versions
	Created time.Time
	Hidden  bool // the caller may not know Bytes and Objects

	OldVersions          int64 // how many of the Objects are old versions
	Uploads, UploadBytes int64 // the number of unfinished uploads, and their share of Bytes
}

// UsageResult is the reply of GetUsage, as Ceph's gateway sends it.
type UsageResult struct {
	Buckets   []BucketUsage // sorted by name
	Quota     int64         // the bytes that the user may store; 0 for no limit
	NextToken string        // empty on the last page
}

// Write writes the document. The elements Objects, OldVersions, Uploads, UploadBytes, CreationDate
// and ContinuationToken are additions to Ceph's format.
func (r *UsageResult) Write(x *XML) {
	x.Begin("Usage")
	x.Empty("Entries") // Ceph has statistics of requests here; ostor counts them elsewhere

	// The summary has the totals of the listed buckets.
	var all, rounded, objects int64
	for i := range r.Buckets {
		b := &r.Buckets[i]
		all += b.Bytes
		rounded += roundUpTo4KiB(b.Bytes)
		objects += b.Objects
	}
	x.Open("Summary")
	if r.Quota > 0 {
		x.Int("QuotaMaxBytes", r.Quota)
	}
	x.Int("TotalBytes", all)
	x.Int("TotalBytesRounded", rounded)
	x.Int("TotalEntries", objects)
	x.Close("Summary")

	// Each bucket gets an entry of its own.
	x.Open("CapacityUsed")
	x.Open("User")
	x.Open("Buckets")
	for i := range r.Buckets {
		b := &r.Buckets[i]
		x.Open("Entry")
		x.Text("Bucket", b.Name)
		// A bucket is hidden if the caller may not know its size.
		if !b.Hidden {
			x.Int("Bytes", b.Bytes)
			x.Int("Bytes_Rounded", roundUpTo4KiB(b.Bytes))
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

func roundUpTo4KiB(bytes int64) int64 { return (bytes + 4095) &^ 4095 }
