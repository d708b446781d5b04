package console

import (
	"slices"
	"strings"
)

// selection is the sorted keys that a user has chosen. Folders end with a slash, and no key lies
// in a selected folder.
type selection []string

var errNoSelection = invalid("Nothing is selected", "Select objects or folders first.")

func newSelection(keys []string) (s selection) {
	for _, key := range slices.Sorted(slices.Values(keys)) {
		if key != "" && !s.covers(key) { // a search can show a folder and its content
			s = append(s, key)
		}
	}
	return s
}

// covers reports whether a key is selected, or lies in a selected folder.
func (s selection) covers(key string) bool {
	i, found := slices.BinarySearch(s, key)
	return found || i > 0 && isFolder(s[i-1]) && strings.HasPrefix(key, s[i-1])
}

func isFolder(key string) bool { return strings.HasSuffix(key, "/") }

// folderOf returns the folder that holds an object or a folder: "", or with a slash at its end.
func folderOf(key string) string {
	return key[:strings.LastIndexByte(strings.TrimSuffix(key, "/"), '/')+1]
}
