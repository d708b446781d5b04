package s3client

import (
	"context"
	"errors"
	"maps"
	"math/bits"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"ostor/internal/fault"
)

// Pager requests the pages of one listing of a bucket. A listing ends only with a page that is not
// truncated. Every other page must give a marker that leads further, or the listing fails.
type Pager struct {
	Query url.Values // the query for the next page
	Done  bool

	server string // what error messages call the server
	get    Getter

	reached string // the key up to which the bucket is listed
	// tried has the version markers and continuation tokens that were sent for the key in the field
	// "reached".
	tried map[string]bool

	// ends detects that a listing of objects runs in a circle, from the positions at which its
	// pages end. Checking that keys ascend would not do, because some stores do not sort their
	// objects.
	ends loopFinder

	// plusStays is the result of [Pager.keepsPlus], and plusKnown says that it has been found out.
	plusKnown, plusStays bool
}

// ErrOtherReply says that a store answers a request for a listing with another document.
var ErrOtherReply = errors.New("the reply is not the listing that was requested")

// LacksListing reports whether an error says that the store does not support this kind of listing,
// or does not allow it.
func LacksListing(err error) bool {
	if CauseOf(err) != Other || HasCode(err, "ExpiredToken", "InvalidToken") {
		return false
	}
	// A 404 about anything but the bucket comes from a router that does not know the request.
	if HasStatus(err, http.StatusNotFound) {
		return Code(err) != "NoSuchBucket"
	}
	return errors.Is(err, ErrOtherReply) || IsForbidden(err) ||
		HasStatus(err, http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusNotImplemented)
}

// Getter sends a GET request for a bucket, and decodes the reply into doc with [Unmarshal]. If it
// repeats the request, it must zero doc first.
type Getter func(ctx context.Context, query url.Values, doc any) error

// NewPager returns a pager for a listing of objects or versions. query asks for the first page.
func NewPager(server string, query url.Values, get Getter) *Pager {
	query.Set("encoding-type", "url")
	return &Pager{Query: query, server: server, get: get, tried: map[string]bool{}}
}

// Next returns the entries of the next page. Versions are sorted by key, objects stay in the order
// of the store. It must not be called when Done is set.
func (p *Pager) Next(ctx context.Context) ([]Entry, error) {
	doc, err := p.request(ctx, p.Query)
	// Some stores refuse encoding-type. Try without it, and leave it out from now on if that works.
	if HasStatus(err, http.StatusBadRequest, http.StatusNotImplemented) && p.Query.Has("encoding-type") {
		without := maps.Clone(p.Query)
		without.Del("encoding-type")
		if other, otherErr := p.request(ctx, without); otherErr == nil {
			doc = other
			err = nil
			p.Query = without
		}
	}
	if err != nil {
		return nil, err
	}

	// Find out how this store writes keys: whether it has ignored encoding-type (rawKeys), and
	// whether a "+" stands for itself (plusStays). Then restore the keys in which it has replaced
	// characters, and decode all keys.
	if doc.EncodingType != "url" {
		doc.rawKeys, err = p.hasRawKeys(ctx, doc)
		if err != nil {
			return nil, err
		}
	}
	doc.plusStays, err = p.keepsPlus(ctx, doc)
	if err != nil {
		return nil, err
	}
	if err := p.repairKeys(ctx, doc); err != nil {
		return nil, err
	}
	all, err := doc.entries()
	if err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "read a key that %s lists", p.server)
	}

	// Prepare the query for the next page. An empty page keeps p.reached, the key at which the
	// previous page ended.
	p.Done = !doc.hasNextPage()
	if p.Done {
		return all, nil
	}
	last := p.reached
	if len(all) > 0 {
		last = all[len(all)-1].Key
	}
	advance := p.advanceObjects
	if p.Query.Has("versions") {
		advance = p.advanceVersions
	}
	if !advance(doc, last) {
		return nil, fault.New(fault.Corrupt, "%s says that its listing goes on after the key %q, but gives no marker "+
			"that leads further: check the store, and any proxy in front of it", p.server, last)
	}
	return all, nil
}

// request fetches one page. It returns ErrOtherReply for a document that is not the requested
// listing, because such a document would look like an empty page.
func (p *Pager) request(ctx context.Context, query url.Values) (*versionsDocument, error) {
	var doc versionsDocument
	if err := p.get(ctx, query, &doc); err != nil {
		return nil, err
	}
	// Refuse a document that is no listing, or that lists objects where versions were requested, or
	// the reverse.
	switch root := doc.XMLName.Local; {
	case !listingRoot.MatchString(root), query.Has("versions") != doc.hasVersions():
		return nil, fault.Wrap(fault.Corrupt, ErrOtherReply, "%s answers with %q", p.server, root)
	case doc.has("CommonPrefixes"):
		return nil, fault.Wrap(fault.Corrupt, ErrOtherReply, "%s lists folders instead of their keys", p.server)
	}
	return &doc, nil
}

// listingRoot matches the root element of a listing, on whose name the stores do not agree.
var listingRoot = regexp.MustCompile(`^List(Bucket|Objects?)?(Versions|V2)?(Result|Response|Output)$`)

// hasRawKeys reports whether the store has left the keys unencoded, in a page that has no
// EncodingType. Often the page itself gives the answer, or the answer does not matter because
// decoding would change no key. Otherwise hasRawKeys takes a key with "%" or "+", and requests a
// listing with that very text as the prefix. Only a store that does not encode finds the key again.
func (p *Pager) hasRawKeys(ctx context.Context, doc *versionsDocument) (bool, error) {
	i := slices.IndexFunc(doc.All, func(e listed) bool { return strings.ContainsAny(e.Key, "%+") })
	if i < 0 || !p.Query.Has("encoding-type") {
		return true, nil
	}
	if slices.ContainsFunc(doc.All, func(e listed) bool { return strings.Contains(e.Key, " ") }) {
		return true, nil // an encoded key has no spaces
	}
	return p.listsAs(ctx, Undisguised(doc.All[i].Key), doc.All[i].Key)
}

// keepsPlus reports whether a "+" in an encoded key stands for itself. At Amazon S3 it stands for a
// space, but some stores encode keys as URL paths. To find out, keepsPlus reads the first "+" as
// itself, and checks whether a listing with that prefix finds the key. It does so once for each
// pager.
func (p *Pager) keepsPlus(ctx context.Context, doc *versionsDocument) (bool, error) {
	i := slices.IndexFunc(doc.All, func(e listed) bool { return strings.Contains(e.Key, "+") })
	if i < 0 || doc.rawKeys || p.plusKnown {
		return p.plusStays, nil
	}
	key, err := url.PathUnescape(Undisguised(doc.All[i].Key))
	if err != nil {
		return false, fault.Wrap(fault.Corrupt, err, "read a key that %s lists", p.server)
	}
	p.plusKnown = true
	p.plusStays, err = p.listsAs(ctx, key, doc.All[i].Key)
	return p.plusStays, err
}

// listsAs requests a listing of one entry, with key as its prefix. It reports whether the key in
// the reply, before any decoding, is equal to the parameter "text".
func (p *Pager) listsAs(ctx context.Context, key, text string) (bool, error) {
	q := url.Values{"prefix": {key}, "max-keys": {"1"}}
	for _, name := range []string{"versions", "list-type", "encoding-type"} {
		if p.Query.Has(name) {
			q[name] = p.Query[name]
		}
	}
	probe, err := p.request(ctx, q)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(probe.All, func(e listed) bool { return e.Key == text }), nil
}

// advanceObjects makes Query ask for the page of objects after doc. The parameter "last" is the
// last key so far. It returns false if the listing would make no progress.
func (p *Pager) advanceObjects(doc *versionsDocument, last string) bool {
	token := Undisguised(doc.NextContinuationToken)
	empty := !doc.has("Contents")
	// An empty page has no last key, so go on from the store's own marker.
	if empty && token == "" {
		// If decoding fails, the variable "last" is empty, which is refused below.
		last, _ = doc.decode(doc.NextMarker)
	}
	switch {
	case token != "":
		p.Query.Set("continuation-token", token)
	case last == "":
		return false
	case p.Query.Has("list-type") && doc.KeyCount != nil: // ListObjectsV2
		p.Query.Del("continuation-token")
		p.Query.Set("start-after", last)
	default:
		// The reply is that of ListObjects (V1). Stores that ignore list-type answer in this form
		// too.
		p.Query.Set("marker", last)
	}

	// Fail if the listing has ended a page at the same position before.
	p.reached = last
	if empty && token != "" {
		return !p.ends.repeats("token " + token)
	}
	return !p.ends.repeats("key " + last)
}

// loopFinder finds a cycle in a sequence with constant memory (Brent's algorithm).
type loopFinder struct {
	steps           uint
	previous, saved string
}

// repeats adds the next element of the sequence, and reports whether it has found a cycle. It saves
// the element at each step whose number is a power of two.
func (f *loopFinder) repeats(at string) bool {
	if at == f.previous || at == f.saved {
		return true
	}
	f.previous = at
	f.steps++
	if bits.OnesCount(f.steps) == 1 {
		f.saved = at
	}
	return false
}

// advanceVersions makes Query ask for the page of versions after doc. The parameter "last" is the
// last key so far. It returns false if the listing would make no progress.
func (p *Pager) advanceVersions(doc *versionsDocument, last string) bool {
	if token := Undisguised(doc.NextContinuationToken); token != "" {
		p.Query.Set("continuation-token", token)
		return p.reach(last, token)
	}
	// The marker may or may not be URL-encoded. Take the first of its possible meanings with which
	// the listing makes progress.
	for _, marker := range doc.keyMarkers() {
		// MinIO adds the name of its cached listing to the key.
		key, _, _ := strings.Cut(marker, minioCache)
		// Skip this meaning of the marker if it sorts before the last key, unless the marker has
		// MinIO's suffix.
		plausible := key >= last || key != marker
		// p.reach records the new position, and returns false if it is no progress.
		if plausible && p.reach(key, doc.NextVersionIDMarker) {
			p.Query.Set("key-marker", marker)
			p.Query.Del("version-id-marker")
			if doc.NextVersionIDMarker != "" {
				p.Query.Set("version-id-marker", doc.NextVersionIDMarker)
			}
			return true
		}
	}
	return false
}

// minioCache begins the suffix that MinIO adds to a marker, to name its cached listing.
const minioCache = "[minio_cache:"

// reach records that the listing has come to a key. The parameter "within" is the position among
// that key's versions: a version marker or a continuation token. reach returns false if the listing
// has already been at that position, or at a later key.
func (p *Pager) reach(key, within string) bool {
	repeated := key == p.reached && p.tried[within]
	if key < p.reached || repeated {
		return false
	}
	if key > p.reached {
		clear(p.tried)
	}
	p.reached = key
	p.tried[within] = true
	return true
}
