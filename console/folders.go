package console

import (
	"net/http"
	"slices"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/s3"
	"ostor/internal/iam/adminpolicy"
)

// folderFinder is the part of a gateway that knows where a user may work.
type folderFinder interface {
	FoldersOf(incoming *http.Request, who s3.Credential, bucket, prefix string) ([]access.Folder, error)
}

// folders returns the folders in which the user may list or upload, at or below a prefix. The
// bucket "" stands for all buckets. A folder that the user may list only in order to reach a
// subfolder is left out.
func (req *request) folders(bucket, prefix string) ([]access.Folder, error) {
	g, ok := req.Gateway.(folderFinder)
	if !ok {
		return nil, nil
	}
	all, err := g.FoldersOf(req.r, req.who, bucket, prefix)
	var found []access.Folder
	for i, f := range all {
		// The folders are sorted, so a subfolder comes right after the folder that leads to it.
		leadsToNext := i+1 < len(all) && all[i+1].Bucket == f.Bucket && strings.HasPrefix(all[i+1].Prefix, f.Prefix)
		isOnlyPassage := leadsToNext && !f.ListsBelow && !f.Uploads
		if !isOnlyPassage || f.Prefix == prefix {
			found = append(found, f)
		}
	}
	return found, err
}

// foldersPage is shown instead of a folder that the user may not list.
type foldersPage struct {
	*folderPage
	Folders []access.Folder // the subfolders in which the user may list or upload
	Uploads bool            // the user may upload to the folder itself
}

// showOwnFolders answers a refused listing with the folders in which the user may work instead. If
// there are none, it returns the refusal.
func (req *request) showOwnFolders(listed *folderPage, refusal error) error {
	found, err := req.folders(listed.Bucket, listed.Prefix)
	if err != nil {
		return err
	}
	p := &foldersPage{folderPage: listed, Folders: found}
	if len(found) > 0 && found[0].Prefix == listed.Prefix {
		// If the user may list this very folder, the gateway has refused something else: the
		// listing of its versions, or of the subfolders that a search reads. If the user may not
		// list the folder, they may only upload to it.
		if found[0].Lists {
			return refusal
		}
		p.Uploads = true
		p.Folders = found[1:]
	}

	// An operator who may work in no folder of the bucket still sees what the management API knows
	// of the bucket, on the page of showClosedBucket.
	switch {
	case len(found) == 0 && req.mayHere(adminpolicy.GetBucket):
		return req.showClosedBucket()
	case len(found) == 0:
		return refusal
	}
	p.Crumbs = crumbs(p.Bucket, p.Prefix)
	return req.show("folders", "buckets", p.Title(), p)
}

// addFolders adds to each row of a bucket the folders in which the user may work. It also inserts
// rows for buckets that have such folders, but that S3 does not list for the user.
//
// rows is one page of the list of buckets, and find is its search text. The page covers the names
// behind the one in after, up to the name in its last row. If final is set, it covers all later
// names too.
func (req *request) addFolders(rows []ownBucket, find, after string, final bool) ([]ownBucket, error) {
	if req.who.Identity == nil { // a root user has rights to whole buckets
		return rows, nil
	}
	const allBuckets, anyPrefix = "", ""
	found, err := req.folders(allBuckets, anyPrefix)
	for _, f := range found {
		i, listed := slices.BinarySearchFunc(rows, f.Bucket, func(b ownBucket, name string) int {
			return strings.Compare(b.Name, name)
		})
		if !listed {
			onEarlierPage := f.Bucket <= after
			onLaterPage := i == len(rows) && !final
			if onEarlierPage || onLaterPage || !hasPart(f.Bucket, find) {
				continue
			}
			rows = slices.Insert(rows, i, ownBucket{Name: f.Bucket})
		}
		// An empty prefix stands for the whole bucket, which is no folder to list.
		if f.Prefix != "" {
			rows[i].Folders = append(rows[i].Folders, f)
		}
	}
	return rows, err
}
