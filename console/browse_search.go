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
	view     folderView
	previous string // the last key of the second pass. The folders above it have been compared
}

// newScan returns a scan at the position that a URL names.
func newScan(view folderView, q url.Values) *scan {
	s := &scan{view: view, previous: q.Get("previous"), listing: listing{prefix: view.Prefix + view.Find,
		deleted: view.Deleted, at: view.At, after: q.Get("after"), afterVersion: q.Get("after-version")}}
	if view.Find != "" && q.Get("pass") != "" {
		s.prefix = view.Prefix
		s.deep = true
	}
	return s
}

// position returns the parameters with which newScan continues.
func (s *scan) position() []string {
	params := []string{"after", s.after, "after-version", s.afterVersion}
	if s.deep {
		params = append(params, "pass", "2", "previous", s.previous)
	}
	return params
}

// collect reads until it has enough entries, has listed maxRead, or is done.
func (s *scan) collect(req *request, enough int) (all []entry, err error) {
	for !s.done && len(all) < enough && s.read < maxRead {
		limit := min(listPage, maxRead-s.read)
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
			s.listing = listing{prefix: s.view.Prefix, deep: true, deleted: s.deleted, at: s.at, read: s.read}
		}
		all = append(all, found...)
	}
	keepsFolder := func(e entry) bool { return e.Key == s.view.Prefix }
	return slices.DeleteFunc(all, keepsFolder), nil
}

// matchesInKey bounds the folders that one key adds to the results. It can have 512.
const matchesInKey = 8

// matches returns the objects, and the folders above them, whose names have the text. Each slash in
// the text extends a name by one folder above it.
func (s *scan) matches(objects []entry) (found []entry) {
	text := folded(s.view.Find)
	slashes := strings.Count(s.view.Find, "/")
	for _, o := range objects {
		path := o.Key[len(s.view.Prefix):]
		plain := folded(path)
		most := len(found) + matchesInKey
		cuts, plainCuts := segmentCuts(path), segmentCuts(plain) // folding keeps the slashes
		for i := 1; i < min(len(cuts), len(plainCuts)); i++ {
			key := o.Key[:len(s.view.Prefix)+cuts[i]]
			name := strings.TrimSuffix(plain[plainCuts[max(0, i-1-slashes)]:plainCuts[i]], "/")
			switch {
			case !strings.Contains(name, text), s.inFirstPass(path[:cuts[i]]):
			case !isFolder(key):
				found = append(found, o)
			case !strings.HasPrefix(s.previous, key) && len(found) < most:
				found = append(found, entry{Key: key, Folder: true})
			}
		}
		s.previous = o.Key
	}
	return found
}

func (s *scan) inFirstPass(path string) bool {
	rest, begins := strings.CutPrefix(path, s.view.Find)
	return begins && !strings.Contains(strings.TrimSuffix(rest, "/"), "/")
}

// segmentCuts returns 0, and where each segment of a path ends, with its slash.
func segmentCuts(path string) []int {
	cuts := []int{0}
	for i := range len(path) {
		if path[i] == '/' || i == len(path)-1 {
			cuts = append(cuts, i+1)
		}
	}
	return cuts
}

// folded returns a text without differences of letter case and of Unicode composition. Names from
// macOS often have "ä" as two code points.
func folded(s string) string {
	return norm.NFC.String(turkishI.Replace(cases.Fold().String(norm.NFD.String(s))))
}

// turkishI joins the dotted and the dotless i, whose capitals depend on the language.
var turkishI = strings.NewReplacer("i\u0307", "i", "ı", "i")
