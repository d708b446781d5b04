package migrate

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"ostor/internal/s3client"
)

// TestLossyKeys lists stores whose encoding of keys is ambiguous. The listing must still have the
// true keys.
func TestLossyKeys(t *testing.T) {
	t.Parallel()
	// SeaweedFS replaces control characters, and the other store leaves "+" unescaped.
	asSeaweed := strings.NewReplacer("\x01", "\uFFFD", "\x1b", "\uFFFD").Replace
	for name, l := range map[string]*lister{
		"SeaweedFS": {keys: []string{"a\x01b\x1b", "a\x1bc", "ab", "a\uFFFDd"}, key: asSeaweed, marker: asSeaweed,
			silent: true},
		"encodes paths": {keys: []string{"a b", "a+b", "a+c", "a,"}, key: url.PathEscape, marker: url.PathEscape},
	} {
		got, err := keysOf(storeOf(t, l).list(t.Context(), "b", "", copyPage))
		if err != nil || !slices.Equal(got, l.keys) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

// TestFolderWithoutVersions checks that a folder that only the listing of objects shows, as at
// SeaweedFS, counts as a key and causes no finding.
func TestFolderWithoutVersions(t *testing.T) {
	t.Parallel()
	keys := []string{"a", "b/", "c"}
	from := amazonLike(keys)
	from.hides = "b/"
	from.versioned = true
	m := Migration{From: storeOf(t, from), To: storeOf(t, amazonLike(keys)), CompareOnly: true}
	if r, err := m.Run(t.Context()); err != nil || r.Keys != 3 || r.Findings > 0 {
		t.Errorf("%+v, %v", r, err)
	}
}

// TestOtherDocuments: a reply that is no complete listing of objects must not pass for one.
func TestOtherDocuments(t *testing.T) {
	t.Parallel()
	const object = "<Contents><Key>a</Key></Contents>"
	for _, doc := range []string{
		"<ListAllMyBucketsResult/>", "<ListMultipartUploadsResult/>", "<Error><Code>InternalError</Code></Error>",
		"<ListBucketResult><CommonPrefixes><Prefix>a/</Prefix></CommonPrefixes></ListBucketResult>",
		"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
		"<ListBucketResult><IsTruncated>true</IsTruncated>" + object + "</ListBucketResult>",
		"<ListBucketResult><NextContinuationToken>t</NextContinuationToken>" + object + "</ListBucketResult>",
	} {
		s := storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, doc) }))
		_, err := keysOf(newListing(t.Context(), s.pager("b", ofObjectsV2.query("", copyPage)), ""))
		lacksMarker := err != nil && strings.Contains(err.Error(), "no marker")
		if !lacksMarker && !errors.Is(err, s3client.ErrOtherReply) {
			t.Errorf("%s: %v", doc, err)
		}
	}
}

// TestTwoRegions: a store that always names another region gets an error, not endless requests.
func TestTwoRegions(t *testing.T) {
	t.Parallel()
	_, err := storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Answer "true" or "false" as the region, whichever the request was not signed for.
		w.Header().Set("X-Amz-Bucket-Region", fmt.Sprint(!strings.Contains(r.Header.Get("Authorization"), "/true/")))
		w.WriteHeader(http.StatusMovedPermanently)
	})).firstKey(t.Context(), "b", ofVersions)
	if !s3client.HasStatus(err, http.StatusMovedPermanently) {
		t.Errorf("got %v", err)
	}
}
