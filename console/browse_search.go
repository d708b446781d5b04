package console

import (
	"net/url"
	"slices"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// scan reads the entries of a view: all of a folder, or the results of a search.
//
// A search has two passes. The first lists the folder's names that begin with the text, which is
// fast in a folder of any size. The second reads every name in the folder and its subfolders.
type scan struct {
	listing
	view folderView

	// previous is the last key that the second pass has read. The folders that contain this key
	// have been matched already, and must not be found again.
	previous string
}

// newScan returns a scan that continues at the position in the query q.
func newScan(view folderView, q url.Values) *scan {
	s := &scan{view: view, previous: q.Get("previous"), listing: listing{prefix: view.Prefix + view.Find,
		deleted: view.Deleted, at: view.At, after: q.Get("after"), afterVersion: q.Get("after-version")}}
	// The second pass of a search reads all names below the folder.
	if view.Find != "" && q.Get("pass") != "" {
		s.prefix = view.Prefix
		s.deep = true
	}
	return s
}

// position returns the query parameters from which newScan continues this scan.
func (s *scan) position() []string {
	params := []string{"after", s.after, "after-version", s.afterVersion}
	if s.deep {
		params = append(params, "pass", "2", "previous", s.previous)
	}
	return params
}

// collect returns the next entries of the view. It stops when it has enough of them, when it has
// listed maxRead entries, or at the end.
func (s *scan) collect(req *request, enough int) (all []entry, err error) {
	for !s.done && len(all) < enough && s.read < maxRead {
		limit := min(listPage, maxRead-s.read)
		// A search has two passes: the first lists the folder's names that begin with the text, and
		// the second (s.deep) reads all names in the folder and its subfolders. Except in the
		// second pass, every entry is a result, so list no more than are needed.
		if !s.deep {
			limit = min(limit, enough)
		}
		found, err := s.next(req, limit)
		if err != nil {
			return nil, err
		}
		if s.deep {
			found = s.matches(found)
		} else if s.done && s.view.Find != "" {
			// The first pass of the search is complete, so begin the second.
			s.listing = listing{prefix: s.view.Prefix, deep: true, deleted: s.deleted, at: s.at, read: s.read}
		}
		all = append(all, found...)
	}

	// The empty object that stands for the shown folder gets no row.
	isFolderItself := func(e entry) bool { return e.Key == s.view.Prefix }
	return slices.DeleteFunc(all, isFolderItself), nil
}

// matchesInKey limits how many folders one key adds to the results of a search. A key can lie in up
// to 512 nested folders.
const matchesInKey = 8

// matches returns those objects, and those folders on their paths, whose names contain the search
// text. If the text has n slashes, each name is compared together with the n folders above it.
func (s *scan) matches(objects []entry) (found []entry) {
	text := folded(s.view.Find)
	slashes := strings.Count(s.view.Find, "/")
	for _, o := range objects {
		path := o.Key[len(s.view.Prefix):]
		plain := folded(path)
		// One object may add at most matchesInKey of its folders to the results.
		most := len(found) + matchesInKey
		// Find the offsets at which the segments of the path begin and end. The variable "plain" is
		// the path with its letter case folded. Folding can change the length of a path, but keeps
		// its slashes. So both paths have the same segments.
		cuts := segmentCuts(path)
		plainCuts := segmentCuts(plain)
		// Try each segment of the path. key is the folder or object that ends with this segment.
		for i := 1; i < min(len(cuts), len(plainCuts)); i++ {
			key := o.Key[:len(s.view.Prefix)+cuts[i]]
			firstSegment := max(0, i-1-slashes)
			name := strings.TrimSuffix(plain[plainCuts[firstSegment]:plainCuts[i]], "/")
			// Skip a name without the text, and one that the first pass of the search has found
			// already.
			if !strings.Contains(name, text) || s.inFirstPass(path[:cuts[i]]) {
				continue
			}
			// A folder is new unless the previous object of the listing was in it too.
			isNewFolder := !strings.HasPrefix(s.previous, key)
			switch {
			case !isFolder(key):
				found = append(found, o)
			case isNewFolder && len(found) < most:
				found = append(found, entry{Key: key, Folder: true})
			}
		}
		s.previous = o.Key
	}
	return found
}

// inFirstPass reports whether the first pass of the search has already found a path, which is
// relative to the folder of the view.
func (s *scan) inFirstPass(path string) bool {
	rest, begins := strings.CutPrefix(path, s.view.Find)
	return begins && !strings.Contains(strings.TrimSuffix(rest, "/"), "/")
}

// segmentCuts returns the offsets that divide a path into segments: 0, and the end of each segment
// including its slash.
func segmentCuts(path string) []int {
	cuts := []int{0}
	for i := range len(path) {
		if path[i] == '/' || i == len(path)-1 {
			cuts = append(cuts, i+1)
		}
	}
	return cuts
}

// folded normalises a text for comparisons that ignore letter case and Unicode composition. Names
// from macOS often have "ä" as two code points.
func folded(s string) string {
	return norm.NFC.String(turkishI.Replace(cases.Fold().String(norm.NFD.String(s))))
}

// turkishI turns the dotted and the dotless i into a plain i, because their capital letters depend
// on the language.
var turkishI = strings.NewReplacer("i\u0307", "i", "ı", "i")
