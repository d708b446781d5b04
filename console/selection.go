package console

import (
	"slices"
	"strings"
)

// selection has the keys that a user has selected, in sorted order. Folders end with a slash. No
// key lies in a folder that is selected too.
type selection []string

var errNoSelection = invalid("Nothing is selected", "Select objects or folders first.")

// newSelection sorts the selected keys, and drops those that a selected folder covers already.
func newSelection(keys []string) (s selection) {
	for _, key := range slices.Sorted(slices.Values(keys)) {
		// A search can show a folder together with its content, so the user may have selected both.
		if key != "" && !s.covers(key) {
			s = append(s, key)
		}
	}
	return s
}

// covers reports whether a key is selected, or lies in a selected folder.
func (s selection) covers(key string) bool {
	i, found := slices.BinarySearch(s, key)
	if found {
		return true
	}
	// Only the selected key just before this one can be a folder that contains it.
	return i > 0 && isFolder(s[i-1]) && strings.HasPrefix(key, s[i-1])
}

func isFolder(key string) bool { return strings.HasSuffix(key, "/") }

// folderOf returns the folder that contains an object or a folder. The result ends with a slash, or
// is "" for the top of the bucket.
func folderOf(key string) string {
	return key[:strings.LastIndexByte(strings.TrimSuffix(key, "/"), '/')+1]
}
