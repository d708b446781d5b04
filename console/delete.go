package console

import (
	"net/http"
	"strconv"

	"ostor/gateway/s3"
	"ostor/internal/s3client/s3api"
)

// deletion is the remaining work of deleting many objects. The page posts it back until nothing is
// left. So the server keeps no state, and closing the page stops the deletion.
type deletion struct {
	Bucket, Prefix string
	Keys           selection
	Deleted        int64
}

// deletesAtOnce is the most keys that S3 deletes in one call.
const deletesAtOnce = 1000

// deleteObjects deletes the selected objects and folders, up to deletesAtOnce objects in one
// request.
func (req *request) deleteObjects() error {
	if err := req.readFormWithin(selectionInput); err != nil {
		return err
	}
	d := &deletion{Bucket: req.bucket(), Prefix: req.r.PostForm.Get("prefix"),
		Keys: newSelection(req.r.PostForm["key"])}
	// The page posts back how many objects earlier requests have deleted. A missing number counts
	// as 0.
	d.Deleted, _ = strconv.ParseInt(req.r.PostForm.Get("deleted"), 10, 64)
	if len(d.Keys) == 0 {
		return errNoSelection
	}
	// The first request only asks the user for a confirmation.
	if req.r.PostForm.Has("ask") {
		return req.askToDelete(d)
	}

	// Collect the keys for one call. A finished key or folder leaves d.Keys.
	var keys []string
	for len(d.Keys) > 0 && len(keys) < deletesAtOnce {
		if key := d.Keys[0]; !isFolder(key) {
			keys = append(keys, key)
			d.Keys = d.Keys[1:]
			continue
		}
		found, more, err := req.keysIn(d.Keys[0], deletesAtOnce-len(keys))
		if err != nil {
			return err
		}
		keys = append(keys, found...)
		if !more {
			d.Keys = d.Keys[1:]
		} else if len(keys) > 0 {
			break // the browser's next request deletes the rest of this folder
		}
	}

	if err := req.deleteKeys(keys); err != nil {
		return err
	}
	d.Deleted += int64(len(keys))
	if len(d.Keys) > 0 {
		return req.showWork("deleting", "Deleting", d)
	}
	return req.done(bucketURL(d.Bucket, "", "prefix", d.Prefix), plural(d.Deleted, "object")+" deleted.")
}

// deletePage asks the user to confirm a deletion.
type deletePage struct {
	*deletion
	Objects, Folders int64
	More             bool     // the folders have more objects than were counted
	Named            []string // the first selected keys, which the page shows
	Unnamed          int64    // how many selected keys the page does not show
	Versioned        bool
}

// askToDelete asks for a confirmation, and says how many objects would be deleted. It stops
// counting the objects in folders at maxRead.
func (req *request) askToDelete(d *deletion) error {
	const named = 5
	p := &deletePage{deletion: d, Named: d.Keys[:min(len(d.Keys), named)], Unnamed: int64(max(0, len(d.Keys)-named)),
		Versioned: req.mayHaveVersions()}
	read := 0 // the entries listed in all folders so far
	for _, key := range d.Keys {
		if !isFolder(key) {
			p.Objects++
			continue
		}
		p.Folders++
		l := listing{prefix: key, deep: true}
		for !l.done && read+l.read < maxRead {
			found, err := l.next(req, listPage)
			if err != nil {
				return err
			}
			p.Objects += int64(len(found))
		}
		read += l.read
		p.More = p.More || !l.done
	}
	return req.showWork("delete", "Delete", p)
}

// keysIn returns the first keys of a folder and its subfolders.
func (req *request) keysIn(prefix string, limit int) (keys []string, more bool, err error) {
	out, err := req.s3().ListObjects(req.r.Context(), req.bucket(), s3api.KeyRange{Prefix: prefix, Limit: limit})
	if err != nil {
		return nil, false, err
	}
	for _, key := range out.Keys {
		keys = append(keys, string(key))
	}
	return keys, out.IsTruncated, nil
}

// deleteKeys deletes keys without naming a version, so a bucket with versions keeps their content.
func (req *request) deleteKeys(keys []string) error {
	ids := make([]s3api.Object, len(keys))
	for i := range keys {
		const noVersion = ""
		ids[i] = req.object(keys[i], noVersion)
	}
	return req.deleteObjectIDs(ids)
}

// deleteObjectIDs deletes objects or versions in one call. If some remain, its error says how many,
// and why the first one does.
func (req *request) deleteObjectIDs(ids []s3api.Object) error {
	if len(ids) == 0 {
		return nil
	}
	left, err := req.s3().DeleteObjects(req.r.Context(), req.bucket(), ids)
	if err != nil {
		return err
	}
	if n := len(left); n > 0 {
		e := &left[0]
		why := e.Message
		if e.Code == "AccessDenied" {
			why = lacking(actionFor("DeleteObjects", e.Version != ""), why)
		}
		return &problem{http.StatusConflict, plural(int64(n), "object") + " could not be deleted",
			"The first is " + s3.Shown(e.Key) + ": " + why}
	}
	return nil
}
