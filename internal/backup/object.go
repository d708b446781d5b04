package backup

import (
	"cmp"

	"ostor/internal/cluster"
	"ostor/internal/text/escape"
	"ostor/nameserver"
)

// Object describes a version or an upload in a report. If Bucket is empty, it describes a file of
// the store.
type Object struct {
	Volume  cluster.ServiceID `json:"volume,omitempty"`
	Bucket  string            `json:"bucket,omitempty"`
	Key     string            `json:"key"`
	Version string            `json:"version,omitempty"` // "" for the null version
	Upload  string            `json:"upload,omitempty"`
	Size    int64             `json:"size"`
}

// String returns the object's name. It escapes control characters, because clients choose the keys
// and the text goes to a terminal.
func (o Object) String() string {
	switch {
	case o.Bucket == "":
		return escape.Sprintf("the file %s", o.Key)
	case o.Upload != "":
		return escape.Sprintf("%s/%s (upload %s)", o.Bucket, o.Key, o.Upload)
	case o.Version != "":
		return escape.Sprintf("%s/%s (version %s)", o.Bucket, o.Key, o.Version)
	}
	return escape.Sprintf("%s/%s", o.Bucket, o.Key)
}

// namer turns items into Objects for reports. It learns the names of the buckets from the items
// that it sees, which works because all buckets sort before all objects.
type namer struct {
	volume  cluster.ServiceID
	buckets map[cluster.BucketID]string
}

// see remembers the bucket's name if the item is a bucket.
func (n *namer) see(it *nameserver.Item) {
	if it.Bucket == nil {
		return
	}
	if n.buckets == nil {
		n.buckets = map[cluster.BucketID]string{}
	}
	n.buckets[it.Bucket.ID] = it.Bucket.Name
}

// name returns the description of a version or an upload for a report.
func (n *namer) name(it *nameserver.Item) Object {
	o := Object{Volume: n.volume, Bucket: cmp.Or(n.buckets[it.In], "(deleted bucket)"), Key: it.Entry.Key,
		Size: it.Entry.Size}
	if it.Upload != nil {
		o.Upload = it.Upload.ID.String()
	} else {
		o.Version = it.Entry.ClientID()
	}
	return o
}
