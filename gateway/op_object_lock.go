package gateway

import (
	"errors"
	"net/http"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// The handlers in this file only parse, store and show object locks. Name servers enforce the
// locks, in the transaction that removes a version, or changes its retention or its encryption key.

// requireObjectLock returns an error unless the bucket of the request has object lock.
func (c *call) requireObjectLock() error {
	if attr(c.bkt.Attrs, cluster.AttrLock) == nil {
		return invalidRequest("Bucket is missing Object Lock Configuration")
	}
	return nil
}

// explainLock turns fault.Denied from a name server into an error that names the object lock. A
// name server refuses to remove, replace or change a version only because of a lock. Other errors
// stay as they are.
func explainLock(err error) error {
	if err != nil && fault.KindOf(err) == fault.Denied {
		return lockRefusal(s3.ErrLocked, err)
	}
	return err
}

// parseRetention parses a mode and a date, and returns the encoded retention. The date must be in
// the future, except for an import or a replica. name is the name of the date in error messages.
func (c *call) parseRetention(mode, until, name string) ([]byte, error) {
	if mode != s3.Governance && mode != s3.Compliance {
		return nil, badArgument("x-amz-object-lock-mode", mode, "Unknown wormMode directive.")
	}
	t, ok := s3.ParseISOTime(until)
	if !ok || t.Year() > 9999 {
		return nil, badArgument(name, until, "The retain until date must be provided in ISO 8601 format")
	}
	if !t.After(c.g.clock()) && !c.hasOriginal() {
		return nil, badArgument(name, until, "The retain until date must be in the future!")
	}
	return cluster.Retention{Compliance: mode == s3.Compliance, Until: t}.Encode(), nil
}

// expiredRetention returns the encoded retention in s3.ReplicaRetainedHeader. A replica uses this
// header if the retention of its original has expired. The result is nil if there is no such
// header, or if the caller may not set retentions.
func (c *call) expiredRetention() ([]byte, error) {
	// The header has the mode and the date, separated by a space.
	mode, until, given := strings.Cut(c.header(s3.ReplicaRetainedHeader), " ")
	if !given || !c.isReplica() {
		return nil, nil
	}
	// The caller needs the right to set retentions, because even an expired retention replaces the
	// bucket's default retention.
	if ok, err := c.allows(writeRetention); !ok || err != nil {
		return nil, err
	}
	return c.parseRetention(mode, until, strings.ToLower(s3.ReplicaRetainedHeader))
}

// newLocks adds the retention and the legal hold of a new version to attrs. They come from the
// headers of the request, or from the default of the bucket.
func (c *call) newLocks(attrs []cluster.Attribute) ([]cluster.Attribute, error) {
	mode := c.header("X-Amz-Object-Lock-Mode")
	until := c.header("X-Amz-Object-Lock-Retain-Until-Date")
	legalHold := c.header("X-Amz-Object-Lock-Legal-Hold")
	conf := attr(c.bkt.Attrs, cluster.AttrLock)
	if mode == "" && until == "" && legalHold == "" && conf == nil {
		return attrs, nil
	}
	if conf == nil { // the request asks for a lock, but the bucket has no object lock
		return nil, c.requireObjectLock()
	}
	switch legalHold {
	case "":
	case "ON", "OFF":
		attrs = cluster.SetAttribute(attrs, cluster.AttrLegalHold, cluster.EncodeLegalHold(legalHold == "ON"))
	default:
		return nil, badArgument("x-amz-object-lock-legal-hold", legalHold, "Legal Hold must be either of 'ON' or 'OFF'")
	}
	if (mode == "") != (until == "") {
		return nil, invalidArgument(
			"x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied")
	}
	if mode != "" {
		v, err := c.parseRetention(mode, until, "x-amz-object-lock-retain-until-date")
		return cluster.SetAttribute(attrs, cluster.AttrRetention, v), err
	}
	// A replica keeps the retention of its original, even if that retention has expired.
	if v, err := c.expiredRetention(); v != nil || err != nil {
		return cluster.SetAttribute(attrs, cluster.AttrRetention, v), err
	}

	// The request has no retention, so the default of the bucket applies. An import gets only the
	// retention that it has in the other store.
	byDefault, err := bucketconf.DecodeLock(conf)
	if err != nil || byDefault == nil || c.isImport() {
		return attrs, err
	}
	end := c.g.modified() // the retention period begins at the current time
	if byDefault.Days != nil {
		end = end.AddDate(0, 0, int(*byDefault.Days))
	} else {
		end = end.AddDate(int(*byDefault.Years), 0, 0)
	}
	retention := cluster.Retention{Compliance: byDefault.Mode == s3.Compliance, Until: end}
	return cluster.SetAttribute(attrs, cluster.AttrRetention, retention.Encode()), nil
}

// lockHeaders sets the reply headers for the retention and the legal hold of an object. The caller
// gets each only with the permission to read it.
func (c *call) lockHeaders(e *cluster.Entry) error { return describeLocks(e, c.allows, c.set) }

// describeLocks calls the function "set" with the headers for the retention and the legal hold of
// e. It includes each of the two only if the function "allows" returns true for the action that
// reads it.
func describeLocks(e *cluster.Entry, allows func(access.Action) (bool, error), set func(name, value string)) error {
	if v := attr(e.Attrs, cluster.AttrRetention); v != nil {
		ok, err := allows(readRetention)
		if err != nil {
			return err
		}
		r, err := cluster.ParseRetention(v)
		if err != nil {
			return err
		}
		if ok {
			set("x-amz-object-lock-mode", bucketconf.RetentionMode(r.Compliance))
			set("x-amz-object-lock-retain-until-date", s3.FormatTime(r.Until))
		}
	}
	if v := attr(e.Attrs, cluster.AttrLegalHold); v != nil {
		ok, err := allows(readLegalHold)
		if err != nil {
			return err
		}
		status, err := legalHoldStatus(v)
		if err != nil {
			return err
		}
		if ok {
			set("x-amz-object-lock-legal-hold", status)
		}
	}
	return nil
}

// legalHoldStatus returns "ON" or "OFF" for a stored legal hold.
func legalHoldStatus(v []byte) (string, error) {
	on, err := cluster.ParseLegalHold(v)
	if on {
		return "ON", err
	}
	return "OFF", err
}

var bypassGovernance = only("s3:BypassGovernanceRetention")

// bypasses reports whether the request asks to bypass governance retentions, and the caller may do
// it. A missing permission is no error here, because the name server then enforces the retention.
func (c *call) bypasses(key, version string) (bool, error) {
	if !c.asksBypass() {
		return false, nil
	}
	t := c.targetKey(key, version)
	d, err := c.decide(&t, bypassGovernance)
	return d.Effect == access.Allowed, err
}

func (c *call) asksBypass() bool {
	return strings.EqualFold(c.header("X-Amz-Bypass-Governance-Retention"), "true")
}

// putObjectLockConfiguration answers PutObjectLockConfiguration. It also works for a bucket that
// was created without object lock, when its versioning is enabled.
func (g *Gateway) putObjectLockConfiguration(c *call) error {
	var doc s3.LockConfiguration
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	if err := doc.Check(); err != nil {
		return err
	}
	var d *s3.DefaultRetention
	if doc.Rule != nil {
		d = doc.Rule.Default
	}
	err := g.updateBucket(c, func(b *cluster.Bucket) error {
		if b.Versioning != cluster.VersioningEnabled {
			return s3.ErrInvalidBucketState.With(
				"Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration")
		}
		if err := c.checkNotDoomed(b); err != nil {
			return err
		}
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrLock, bucketconf.EncodeLock(d))
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusOK)
}

// checkNotDoomed refuses to enable object lock on a bucket that the operator is deleting with all
// its objects.
func (c *call) checkNotDoomed(b *cluster.Bucket) error {
	if attr(b.Attrs, cluster.AttrLock) != nil { // the bucket has object lock already
		return nil
	}
	doomed, err := c.g.intents.IsDoomed(c.r.Context(), b.ID)
	if doomed {
		return s3.ErrOperationAborted.With("The operator is deleting this bucket with all its objects.")
	}
	return err
}

// getObjectLockConfiguration answers GetObjectLockConfiguration.
func (g *Gateway) getObjectLockConfiguration(c *call) error {
	v := attr(c.bkt.Attrs, cluster.AttrLock)
	if v == nil {
		return s3.ErrObjectLockConfigurationNotFound
	}
	d, err := bucketconf.DecodeLock(v)
	if err != nil {
		return err
	}
	return c.replyXML(func(x *s3.XML) { s3.WriteLockConfiguration(x, d) })
}

// putObjectRetention answers PutObjectRetention. An empty document removes the retention.
func (g *Gateway) putObjectRetention(c *call) error {
	if err := c.requireObjectLock(); err != nil {
		return err
	}
	var doc s3.ObjectRetention
	if err := c.readLockDocument(&doc); err != nil {
		return err
	}

	// An empty document sets no retention, unless a replica brings an expired one in a header.
	expired, err := c.expiredRetention()
	if err != nil {
		return err
	}
	set := cluster.Attribute{ID: cluster.AttrRetention, Value: expired}
	if doc != (s3.ObjectRetention{}) {
		knownMode := doc.Mode == s3.Governance || doc.Mode == s3.Compliance
		if !knownMode || doc.Until == "" {
			return s3.MalformedXML("Retention needs both Mode and RetainUntilDate, or neither.")
		}
		set.Value, err = c.parseRetention(doc.Mode, doc.Until, "RetainUntilDate")
		if err != nil {
			return err
		}
	}
	return g.setLock(c, set)
}

// readLockDocument reads the document with a retention or a legal hold. For an empty body it
// returns MalformedXML, as Amazon does in these operations.
func (c *call) readLockDocument(doc s3.Document) error {
	// Keep the bytes of the document. Policies may ask about its values later, when they decide
	// whether the caller may bypass a governance retention.
	err := c.keepDocument()
	if err == nil {
		err = c.readDocument(maxSmallXML, doc)
	}
	if errors.Is(err, s3.ErrMissingRequestBody) {
		return s3.MalformedXML("The request has no document.")
	}
	return err
}

// setLock sets the retention or the legal hold of the version that the request names, and replies.
func (g *Gateway) setLock(c *call, set cluster.Attribute) error {
	const noEvent = ""
	e, err := g.updateEntry(c, noEvent, set)
	if err != nil {
		return err
	}
	c.versionHeader(&e)
	return c.replyEmpty(http.StatusOK)
}

// lockOf returns the encoded retention or legal hold of the version that the request names. id is
// cluster.AttrRetention or cluster.AttrLegalHold.
func (c *call) lockOf(id uint16) ([]byte, error) {
	if err := c.requireObjectLock(); err != nil {
		return nil, err
	}
	e, err := c.lookupVersion()
	if err != nil {
		return nil, err
	}
	c.versionHeader(&e)
	v := attr(e.Attrs, id)
	if v == nil {
		return nil, s3.ErrNoSuchObjectLockConfiguration
	}
	return v, nil
}

// getObjectRetention answers GetObjectRetention.
func (g *Gateway) getObjectRetention(c *call) error {
	v, err := c.lockOf(cluster.AttrRetention)
	if err != nil {
		return err
	}
	r, err := cluster.ParseRetention(v)
	if err != nil {
		return err
	}
	return c.replyXML(func(x *s3.XML) { s3.WriteRetention(x, bucketconf.RetentionMode(r.Compliance), r.Until) })
}

// putObjectLegalHold answers PutObjectLegalHold.
func (g *Gateway) putObjectLegalHold(c *call) error {
	if err := c.requireObjectLock(); err != nil {
		return err
	}
	var doc s3.LegalHold
	if err := c.readLockDocument(&doc); err != nil {
		return err
	}
	if doc.Status != "ON" && doc.Status != "OFF" {
		return s3.ErrMalformedXML
	}
	return g.setLock(c, cluster.Attribute{
		ID: cluster.AttrLegalHold, Value: cluster.EncodeLegalHold(doc.Status == "ON"),
	})
}

// getObjectLegalHold answers GetObjectLegalHold.
func (g *Gateway) getObjectLegalHold(c *call) error {
	v, err := c.lockOf(cluster.AttrLegalHold)
	if err != nil {
		return err
	}
	status, err := legalHoldStatus(v)
	if err != nil {
		return err
	}
	return c.replyXML(func(x *s3.XML) { s3.WriteLegalHold(x, status) })
}
