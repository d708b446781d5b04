package gateway

import (
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// versionRequest returns the request for the version in the URL, or for the current one.
func (c *call) versionRequest() (r cluster.LookupRequest, err error) {
	r = cluster.LookupRequest{Bucket: c.bkt.ID, Key: c.key}
	if v, ok := c.query.Lookup("versionId"); ok {
		err = c.readVersion(v, &r)
	}
	return r, err
}

// lookupVersion returns the version that the request names, or the current one. A delete marker is
// an error. It also finishes the access decision, and for a write checks the conditional headers.
func (c *call) lookupVersion() (cluster.Entry, error) {
	r, err := c.versionRequest()
	if err != nil {
		return cluster.Entry{}, err
	}
	versioned := c.query.has("versionId")
	ns, err := c.nameServer()
	if err != nil {
		return cluster.Entry{}, err
	}
	e, err := ns.Lookup(c.r.Context(), r)
	if err != nil {
		return e, c.hideOwnMissing(missingKey(err, versioned))
	}
	if e.DeleteMarker {
		return e, c.hideOwnMissing(c.deleteMarker(&e, versioned))
	}
	if err := c.checkEntry(&e); err != nil || !c.writes() {
		return e, err
	}
	return e, c.checkConditionsOfWrite(&e)
}

// getObjectTorrent answers GetObjectTorrent. No object has a torrent, so the answer is always
// NoSuchKey.
func (g *Gateway) getObjectTorrent(c *call) error {
	if _, err := c.lookupVersion(); err != nil {
		return err
	}
	return s3.ErrNoSuchKey.With("The object has no torrent.")
}

// restoreRequest is the document of RestoreObject. It is checked, but nothing in it matters.
type restoreRequest struct{}

func (*restoreRequest) XMLRoot() string { return "RestoreRequest" }

// restoreObject answers RestoreObject. No object is archived, so the answer is always
// InvalidObjectState.
func (g *Gateway) restoreObject(c *call) error {
	var doc restoreRequest
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	e, err := c.lookupVersion()
	if err != nil {
		return err
	}
	return s3.Explain(s3.ErrInvalidObjectState, s3.Detail{Name: "StorageClass", Value: storageClass(e.StorageClass)})
}
