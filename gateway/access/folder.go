package access

import "strings"

// Folder is a place in which a caller may list or upload.
type Folder struct {
	Bucket string
	Prefix string // "" = the top of the bucket. It lacks a last slash if a policy says "logs*"

	Lists      bool // the caller may list it
	ListsBelow bool // and its subfolders
	Uploads    bool
}

// Covers reports whether another folder lies in f, and allows nothing that f does not allow.
func (f Folder) Covers(other Folder) bool {
	return f.Bucket == other.Bucket && strings.HasPrefix(other.Prefix, f.Prefix) &&
		(f.ListsBelow || !other.Lists) && (f.Uploads || !other.Uploads)
}
