package sim

import (
	"encoding/xml"
	"fmt"
	"net/url"
	"strings"
)

// listPage is a page of ListObjects or ListObjectsV2.
type listPage struct {
	Contents []struct {
		Key  string
		ETag string
		Size int
	}
	CommonPrefixes        []struct{ Prefix string }
	IsTruncated           bool
	NextMarker            string
	NextContinuationToken string
}

// list lists a bucket page by page. It chooses at random between ListObjects and ListObjectsV2, and
// whether to use a prefix and a delimiter. A page counts as a read of each key that it covers.
func (c *s3client) list() {
	bucket := c.rnd.IntN(2)
	prefix := [...]string{"", "", "a/", "k"}[c.rnd.IntN(4)]
	delimiter := [...]string{"", "/"}[c.rnd.IntN(2)]
	limit := [...]int{1000, 3, 5}[c.rnd.IntN(3)]
	v2 := c.rnd.IntN(2) == 0
	after := "" // the last name that the pages so far have covered
	token := ""
	// A correct listing cannot have more pages than this.
	for range allKeys + 2 {
		q := url.Values{"max-keys": {fmt.Sprint(limit)}, "prefix": {prefix}, "delimiter": {delimiter}}
		switch {
		case v2:
			q.Set("list-type", "2")
			if token != "" {
				q.Set("continuation-token", token)
			}
		case after != "":
			q.Set("marker", after)
		}
		call := c.w.site.s3.tick()
		r := c.do("GET", "/"+s3buckets[bucket]+"?"+strings.ReplaceAll(q.Encode(), "+", "%20"), nil)
		if !r.ok() {
			// Faults explain a missing reply, a 5xx status, and a request that was not sent. Any
			// other failure is a violation.
			if !r.unknown() && r.status != notSent {
				c.w.violation("list %s: %v", s3buckets[bucket], r)
			}
			return
		}
		var p listPage
		if err := xml.Unmarshal(r.body, &p); err != nil {
			c.w.violation("list %s: %v: %v", s3buckets[bucket], err, r)
			return
		}
		// Check the page and record its reads in the history. "last" is the page's last name.
		last := c.covered(bucket, &p, prefix, delimiter, after, call)
		if !p.IsTruncated {
			return
		}
		if last <= after {
			c.w.violation("list %s after %q: the page does not continue: %v", s3buckets[bucket], after, r)
			return
		}
		after = last
		token = p.NextContinuationToken
	}
	c.w.violation("list %s: more pages than keys", s3buckets[bucket])
}

// covered checks one page of a listing. The parameter "after" is the last name of the previous
// page, and call is the history's time at which the request began. For each key that the page
// covers, covered records in the history what the page shows of it. It returns the last name that
// the page covers.
func (c *s3client) covered(bucket int, p *listPage, prefix, delimiter, after string, call int64) (last string) {
	h := &c.w.site.s3

	// Collect the keys and the common prefixes of the page.
	contents := map[string]int64{}
	for i := range p.Contents {
		e := &p.Contents[i]
		content, ok := h.contentOfETag(e.ETag)
		if _, twice := contents[e.Key]; twice || !ok || e.Size != h.sizeOf(content) {
			c.w.violation("list %s: key %q, %d bytes, ETag %s: it is listed twice, or was never written",
				s3buckets[bucket],
				e.Key, e.Size, e.ETag)
			continue
		}
		contents[e.Key] = content
		last = max(last, e.Key)
	}
	groups := map[string]bool{}
	for _, g := range p.CommonPrefixes {
		groups[g.Prefix] = true
		last = max(last, g.Prefix+"\xff") // the page covers all keys with this prefix
	}

	// Go through all keys that clients use. A covered key that the page does not show counts as
	// read and absent. known counts the keys that the page shows.
	known := 0
	for key := range allKeys {
		name := keyIn(key)
		// Skip the keys of the other bucket, and those outside the prefix. Bucket 1 has the
		// versions.
		if versioned(key) != (bucket == 1) || !strings.HasPrefix(name, prefix) {
			continue
		}
		content, shown := contents[name]
		if shown {
			known++
		}
		// A key that belongs to an earlier or a later page must not be on this page.
		onLaterPage := p.IsTruncated && name > last
		if name <= after || onLaterPage {
			if shown {
				c.w.violation("list %s after %q shows %q", s3buckets[bucket], after, name)
			}
			continue
		}
		if delimiter != "" {
			if at := strings.Index(name[len(prefix):], delimiter); at >= 0 {
				group := name[:len(prefix)+at+1]
				// A common prefix shows only that one of its keys exists, but not which one.
				if groups[group] {
					continue
				}
			}
		}
		// If the page does not show the key, "content" is 0, which stands for no object.
		h.saw(s3op{key: key, kind: s3Seen, out: content}, call)
		c.w.n.observed.Add(1)
	}

	// The page must show only keys that the clients use, and the common prefixes of such keys.
	if known < len(contents) {
		c.w.violation("list %s shows a key that nobody wrote: %v", s3buckets[bucket], contents)
	}
	for g := range groups {
		// The keys of the clients have no other common prefixes than these two.
		if g != "a/" && g != "b/" {
			c.w.violation("list %s shows a prefix without a written key: %q", s3buckets[bucket], g)
		}
	}
	return last
}

func (h *s3history) sizeOf(content int64) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.blobs[content].size()
}
