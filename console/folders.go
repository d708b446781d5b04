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

// folders returns where the user may list or upload, at and below a prefix. An empty bucket
// stands for all. It leaves out a folder that may be listed only as the way to another one.
func (req *request) folders(bucket, prefix string) ([]access.Folder, error) {
	g, ok := req.Gateway.(folderFinder)
	if !ok {
		return nil, nil
	}
	all, err := g.FoldersOf(req.r, req.who, bucket, prefix)
	var found []access.Folder
	for i, f := range all {
		leadsOn := i+1 < len(all) && all[i+1].Bucket == f.Bucket && strings.HasPrefix(all[i+1].Prefix, f.Prefix)
		if f.ListsBelow || f.Uploads || !leadsOn || f.Prefix == prefix {
			found = append(found, f)
		}
	}
	return found, err
}

// foldersPage stands in for a folder that the user may not list.
type foldersPage struct {
	*folderPage
	Folders []access.Folder // below it
	Uploads bool            // the user may upload to it
}

// showOwnFolders answers a refused listing with what the user may do instead. If there is
// nothing, the refusal stands.
func (req *request) showOwnFolders(listed *folderPage, refusal error) error {
	found, err := req.folders(listed.Bucket, listed.Prefix)
	if err != nil {
		return err
	}
	p := &foldersPage{folderPage: listed, Folders: found}
	if len(found) > 0 && found[0].Prefix == listed.Prefix {
		if found[0].Lists { // the refusal is about versions, or about the subfolders of a search
			return refusal
		}
		p.Uploads = true
		p.Folders = found[1:]
	}
	switch {
	case len(found) == 0 && req.mayHere(adminpolicy.GetBucket):
		return req.showClosedBucket()
	case len(found) == 0:
		return refusal
	}
	p.Crumbs = crumbs(p.Bucket, p.Prefix)
	return req.show("folders", "buckets", p.Title(), p)
}

// addFolders gives the rows of buckets their folders, and adds the buckets that S3 does not list
// for the user. The rows cover the names after one name, up to their last one or, if final, all.
func (req *request) addFolders(rows []ownBucket, find, after string, final bool) ([]ownBucket, error) {
	if req.who.Identity == nil { // a root user has whole buckets
		return rows, nil
	}
	found, err := req.folders("", "")
	for _, f := range found {
		i, listed := slices.BinarySearchFunc(rows, f.Bucket, func(b ownBucket, name string) int {
			return strings.Compare(b.Name, name)
		})
		if !listed {
			if f.Bucket <= after || i == len(rows) && !final || !hasPart(f.Bucket, find) {
				continue
			}
			rows = slices.Insert(rows, i, ownBucket{Name: f.Bucket})
		}
		if f.Prefix != "" {
			rows[i].Folders = append(rows[i].Folders, f)
		}
	}
	return rows, err
}
