package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ostor/gateway/internal/listing"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/observe/redact"
	"ostor/internal/observe/requests"
)

// Objects and most new buckets are not in the audit log, because there are too many of them.
// Instead, the access log marks each request whose effect remains after its key is revoked: see
// requests.Request.Lasting.

const (
	// maxLasting bounds how many objects and buckets are examined, when we search for the changes
	// of one access key that are still in effect.
	maxLasting = 1000
	// maxSearchedKeys bounds how many access keys and users are searched for in the access logs.
	// Each costs a search of all logs.
	maxSearchedKeys = 100
	// maxVersions bounds the versions that are examined for one object.
	maxVersions = 100
)

// addFromAccessLogs adds to l the buckets that were created, and the objects that were shared or
// locked, with one of l.Keys or by one of the users.
func (p *auditReader) addFromAccessLogs(l *Leftovers, users []string, since time.Time) error {
	if err := p.m.permit(p.ctx, aboutStore, adminpolicy.ServerTrace); err != nil {
		l.Warnings = append(l.Warnings, "Objects and new buckets are missing: "+Text(err))
		return nil
	}
	found, err := p.lastingRequests(l, users, since)
	if errors.Is(err, fault.NotSupported) {
		l.Warnings = append(l.Warnings, noAccessLog)
		return nil
	}
	if err != nil {
		return err
	}
	for i := range found {
		r := &found[i]
		b, err := p.m.readBucket(p.ctx, r.Bucket)
		if isMissing(err) {
			continue
		}
		if err != nil {
			return err
		}
		event := KeyEvent{Time: r.Time.UTC(), By: r.Sender.String(), AccessKey: r.AccessKey, ParentKey: r.ParentKey}
		if r.Key == "" { // the request names no object, so it has created the bucket
			l.addBucket(&b, r, event)
			continue
		}
		// The access log cuts the name of an object where a secret seems to begin. Such a name
		// cannot be looked up. To recognize such a name, append a character: redaction then hides
		// that character too.
		if longer := r.Key + "x"; redact.Text(longer) != longer {
			l.Warnings = append(l.Warnings, "The access log hides the end of a name, so check these objects yourself: "+
				r.Bucket+"/"+r.Key)
			continue
		}
		items, err := p.leftOnObject(&b, r.Key, event)
		if err != nil {
			return err
		}
		l.Items = append(l.Items, items...)
	}
	return nil
}

const noAccessLog = "No access log was searched, so new buckets and the ACLs and locks of objects are missing. " +
	"The setting access-log turns it on."

// lastingRequests searches the access logs for requests whose effects remain after their key is
// revoked. It returns one request for each bucket and object, the oldest first. If the result may
// be incomplete, it adds warnings to l.
func (p *auditReader) lastingRequests(l *Leftovers, users []string, since time.Time) (
	found []requests.Request, _ error) {
	ask := func(ctx context.Context, q *requests.Query) (requests.Answer, error) {
		return p.m.AskRequests(ctx, q, requests.Scope{Operator: true})
	}
	if since.IsZero() {
		since = time.Unix(0, 0)
	}
	seen := map[[2]string]bool{} // by bucket and object key
	// A request is "Lasting" if it has made a bucket, or given an object an ACL or a lock.
	var filters []requests.Filter
	for _, key := range l.Keys {
		filters = append(filters, requests.Filter{AccessKey: key, Lasting: true})
	}
	for _, id := range users {
		filters = append(filters, requests.Filter{User: id, Lasting: true})
	}

	// Search once for each access key and user, until more than maxLasting requests are found.
	complete := len(filters) <= maxSearchedKeys
	for _, filter := range filters[:min(len(filters), maxSearchedKeys)] {
		s := requests.NewSearch(ask, requests.Query{Filter: filter, Since: since})
		for s.More() && len(found) <= maxLasting {
			page, err := s.Next(p.ctx)
			if err != nil {
				return nil, err
			}
			for _, r := range page {
				if object := [2]string{r.Bucket, r.Key}; r.Lasting && !seen[object] {
					seen[object] = true
					found = append(found, r)
				}
			}
		}
		if len(found) > maxLasting {
			found = found[:maxLasting]
			complete = false
			break
		}
		// Warn once about each host or log that a search could not cover.
		for _, gap := range gapsOf(s) {
			if !slices.Contains(l.Warnings, gap) {
				l.Warnings = append(l.Warnings, gap)
			}
		}
	}
	if !complete {
		l.Warnings = append(l.Warnings, fmt.Sprintf("At most %d objects of %d keys were looked at. See the rest with "+
			"ostor trace --access-key KEY --since TIME.", maxLasting, maxSearchedKeys))
	}
	slices.SortFunc(found, func(a, b requests.Request) int { return a.Time.Compare(b.Time) })
	return found, nil
}

// gapsOf returns warnings about the hosts and logs that a finished search could not cover.
func gapsOf(s *requests.Search) (gaps []string) {
	for _, silent := range s.Silent {
		gaps = append(gaps, "Objects may be missing. No answer from "+silent)
	}
	if !s.HasLogs() {
		return append(gaps, noAccessLog)
	}
	return append(gaps, s.Gaps()...)
}

// addBucket adds a bucket that a request has created, unless it is listed already from the audit
// log.
func (l *Leftovers) addBucket(b *cluster.Bucket, r *requests.Request, event KeyEvent) {
	// CreateBucket also succeeds for a bucket that the account has already. So a bucket that is
	// older than the request was not created by it.
	isOlder := b.Created.Before(r.Time.Add(-time.Second))
	isListed := slices.ContainsFunc(l.Items, func(item Leftover) bool {
		return item.ID == b.ID.String() && item.Part == ""
	})
	if !isOlder && !isListed {
		l.Items = append(l.Items, Leftover{Kind: "bucket", Name: b.Name, ID: b.ID.String(), Change: "made",
			KeyEvent: event})
	}
}

// leftOnObject returns up to three leftovers for an object: for its ACL, its retention and its
// legal hold. Each of them names the newest version that has this setting.
func (p *auditReader) leftOnObject(b *cluster.Bucket, key string, event KeyEvent) (items []Leftover, _ error) {
	page, err := listing.Versions(p.ctx, p.m.Topology,
		cluster.ListVersionsRequest{Bucket: b.ID, Prefix: key, Limit: maxVersions})
	if err != nil {
		return nil, err
	}
	ns, err := p.m.Topology.KeysFor(b.ID, key)
	if err != nil {
		return nil, err
	}
	for _, listed := range page.Entries {
		if listed.Key != key || listed.DeleteMarker {
			continue
		}
		e, err := ns.Lookup(p.ctx, cluster.LookupRequest{Bucket: b.ID, Key: key, Version: listed.Version})
		if isMissing(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, part := range lastingParts(&e) {
			if !slices.ContainsFunc(items, func(item Leftover) bool { return item.Part == part }) {
				items = append(items, Leftover{Kind: "object", Name: key, Owner: b.Name, Part: part,
					Version: versionText(listed), Change: "made", KeyEvent: event})
			}
		}
	}
	return items, nil
}

// lastingParts returns the settings of a version that let others use it, or keep its owner from
// deleting it: "acl", "retention" and "legal-hold".
func lastingParts(e *cluster.Entry) (parts []string) {
	if cluster.GetAttribute(e.Attrs, cluster.AttrACL) != nil { // a private ACL is not stored
		parts = append(parts, "acl")
	}
	if r, err := cluster.ParseRetention(cluster.GetAttribute(e.Attrs, cluster.AttrRetention)); err == nil &&
		r.Until.After(time.Now()) {
		parts = append(parts, "retention")
	}
	if on, err := cluster.ParseLegalHold(cluster.GetAttribute(e.Attrs, cluster.AttrLegalHold)); err == nil && on {
		parts = append(parts, "legal-hold")
	}
	return parts
}

// versionText returns the id of a version as S3 has it, and "" for the current version.
func versionText(e *cluster.Entry) string {
	switch {
	case e.Latest:
		return ""
	case e.Null:
		return "null"
	}
	return e.Version.String()
}
