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

// Objects and most new buckets are not in the audit log, because there are too many of them. The
// access log marks the requests whose effect outlasts their key: see requests.Request.Lasting.

const (
	maxLasting      = 1000 // objects and buckets that one request looks at
	maxSearchedKeys = 100  // and users: each costs a search of all access logs
	maxVersions     = 100  // of one object
)

// addFromAccessLogs adds the buckets that l.Keys and some users have made, and the objects that
// they have shared or locked.
func (p *past) addFromAccessLogs(l *Leftovers, users []string, since time.Time) error {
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
		if r.Key == "" {
			l.addBucket(&b, r, event)
			continue
		}
		if whole := r.Key + "x"; redact.Text(whole) != whole {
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

// lastingRequests returns one request for each bucket and object, the oldest first. It adds
// warnings to l.
func (p *past) lastingRequests(l *Leftovers, users []string, since time.Time) (found []requests.Request, _ error) {
	ask := func(ctx context.Context, q *requests.Query) (requests.Answer, error) {
		return p.m.AskRequests(ctx, q, requests.Scope{Operator: true})
	}
	if since.IsZero() {
		since = time.Unix(0, 0)
	}
	seen := map[[2]string]bool{}
	var filters []requests.Filter
	for _, key := range l.Keys {
		filters = append(filters, requests.Filter{AccessKey: key, Lasting: true})
	}
	for _, id := range users {
		filters = append(filters, requests.Filter{User: id, Lasting: true})
	}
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

// gapsOf says what a finished search has missed.
func gapsOf(s *requests.Search) (gaps []string) {
	for _, silent := range s.Silent {
		gaps = append(gaps, "Objects may be missing. No answer from "+silent)
	}
	if !s.HasLogs() {
		return append(gaps, noAccessLog)
	}
	return append(gaps, s.Gaps()...)
}

// addBucket adds a bucket that a request has made, unless the audit log has had it too.
func (l *Leftovers) addBucket(b *cluster.Bucket, r *requests.Request, event KeyEvent) {
	// CreateBucket also succeeds for a bucket that the account has already.
	isOlder := b.Created.Before(r.Time.Add(-time.Second))
	isListed := slices.ContainsFunc(l.Items, func(item Leftover) bool {
		return item.ID == b.ID.String() && item.Part == ""
	})
	if !isOlder && !isListed {
		l.Items = append(l.Items, Leftover{Kind: "bucket", Name: b.Name, ID: b.ID.String(), Change: "made",
			KeyEvent: event})
	}
}

// leftOnObject returns an item for the ACL, the retention and the legal hold of an object, each
// with the newest version that has one.
func (p *past) leftOnObject(b *cluster.Bucket, key string, event KeyEvent) (items []Leftover, _ error) {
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

// lastingParts returns what lets others use a version, or keeps its owner from deleting it.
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
