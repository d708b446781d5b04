package replication

import (
	"context"
	"net/http"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/cluster/replicaorder"
)

// This file has the headers with which a destination that runs ostor orders copies and their
// changes, and recognises a repeated request (package replicaorder). Other servers ignore these
// headers.

// replicaHeaders returns the headers of all requests that make or change the copy of a version.
// The parameter "known" is the id by which clients know the version.
func (d *delivery) replicaHeaders(c *change, known string) http.Header {
	now := d.r.o.Clock()
	// An imported version can have a time in the future, which the destination would refuse. Send
	// the time of the change instead, because that time is the same in each attempt.
	substitute := now
	if !c.Time.IsZero() && c.Time.Before(now) {
		substitute = c.Time
	}
	written := c.entry.Modified
	if written.After(now.Add(replicaorder.MaxClockSkew / 2)) {
		written = substitute.UTC()
	}
	// The position, by which the destination orders the copies of a key, gets the same substitute
	// if its time is too far in the future.
	position := replicaorder.PositionOf(d.bucket.ID, &c.entry)
	if !replicaorder.IsPlausible(position.Time, now) {
		position.Time = substitute
	}
	return http.Header{
		s3.ReplicaHeader:         {written.Format(time.RFC3339Nano)},
		s3.ReplicaOfHeader:       {d.bucket.Name + "/" + known},
		s3.ReplicaPositionHeader: {position.String()},
	}
}

// arrival says whether a new copy has become the current version at its destination. Only a
// destination that runs ostor reports that.
type arrival uint8

const (
	// With arrivedUnordered, the destination has not reported the copy's position. Such a
	// destination orders versions by their arrival.
	arrivedUnordered arrival = iota
	arrivedInFront           // the copy is the current version
	arrivedBehind            // the destination has a newer version
)

// arrivalOf reads from the headers of a destination's reply whether a new copy has become the
// current version there.
func arrivalOf(reply http.Header) arrival {
	switch headerOf(reply, s3.ReplicaCurrentHeader) {
	case "true":
		return arrivedInFront
	case "false":
		return arrivedBehind
	}
	return arrivedUnordered
}

// replicated has the attributes whose changes are replicated, with their subresources.
var replicated = []struct {
	id          uint16
	subresource string
}{
	{cluster.AttrTags, "tagging"},
	{cluster.AttrLegalHold, "legal-hold"},
	{cluster.AttrRetention, "retention"},
	{cluster.AttrACL, "acl"},
}

// Subresource returns the S3 subresource, such as "tagging", through which the object attribute id
// is replicated. That is the value for Note.Update. It returns "" for an attribute that is not
// replicated.
func Subresource(id uint16) string {
	for _, r := range replicated {
		if r.id == id {
			return r.subresource
		}
	}
	return ""
}

// updateHeaders returns the headers of a request that changes a subresource of the copy.
//
// The request gets the attribute's stamp, by which a destination that runs ostor orders the changes
// of that attribute. The stamp is read before the value that is sent with it. So the value can be
// newer than the stamp. That does no harm: the newer change has a later stamp, and reaches the
// destination too.
func (v *version) updateHeaders(subresource string) http.Header {
	h := v.replicaHeader.Clone()
	for _, r := range replicated {
		if stamp, ok := replicaorder.StampOf(v.attrs, r.id); ok && r.subresource == subresource {
			h.Set(s3.ReplicaStampHeader, stamp.String())
		}
	}
	return h
}

// sendChanges sends each replicated attribute that has changed since the version was written. This
// is needed after a retry: the destination may have made no new copy, but kept the one from an
// earlier attempt whose reply was lost.
func (v *version) sendChanges(ctx context.Context, copied string) error {
	for _, r := range replicated {
		if r.id == cluster.AttrACL && !v.keepsACL {
			continue
		}
		// Only an attribute that was changed after the write has a stamp.
		if _, changed := replicaorder.StampOf(v.attrs, r.id); !changed {
			continue
		}
		if err := v.update(ctx, r.subresource, copied); err != nil {
			return err
		}
	}
	return nil
}
