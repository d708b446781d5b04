package access

import "strings"

// Folder is a prefix in a bucket under which a caller may list or upload.
type Folder struct {
	Bucket string
	// Prefix is "" for the top of the bucket. It need not end in a slash, because a policy can say
	// "logs*".
	Prefix string

	Lists      bool // the caller may list the folder
	ListsBelow bool // the caller may also list its subfolders
	Uploads    bool
}

// Covers reports whether another folder lies in f, and allows nothing that f does not allow.
func (f Folder) Covers(other Folder) bool {
	if f.Bucket != other.Bucket || !strings.HasPrefix(other.Prefix, f.Prefix) {
		return false
	}
	// The other folder may be a subfolder of f, so its listing is covered only by f.ListsBelow.
	coversListing := f.ListsBelow || !other.Lists
	coversUploads := f.Uploads || !other.Uploads
	return coversListing && coversUploads
}
