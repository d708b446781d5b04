package s3

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ostor/internal/testkit/must"
)

// versioning sets the versioning state of a bucket and checks it.
func (s *site) versioning(bucket, state string) {
	s.t.Helper()
	s.want(200, "", ask{method: "PUT", target: "/" + bucket + "?versioning", body: versioningXML(state)})
	got := s.want(200, "", ask{method: "GET", target: "/" + bucket + "?versioning"})
	if status := got.between("Status"); status != state {
		s.t.Errorf("the versioning of bucket %s is %q, want %q", bucket, status, state)
	}
}

func versioningXML(state string) string {
	return `<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>` + state +
		`</Status></VersioningConfiguration>`
}

// TestOneWriterWins lets many clients race with conditional writes: first to create the same
// missing key, and then to replace the same object. Exactly one must succeed each time.
func TestOneWriterWins(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 2)
	s.bucket("box")
	const writers = 16
	race := func(header string) {
		t.Helper()
		var won, lost atomic.Int32
		var all sync.WaitGroup
		for i := range writers {
			req := s.signed(ask{method: "PUT", target: "/box/lock", body: fmt.Sprint(header, i),
				header: []string{header}})
			all.Go(func() {
				switch got := s.send(req); got.status {
				case http.StatusOK:
					won.Add(1)
				case http.StatusPreconditionFailed:
					lost.Add(1)
				default:
					t.Errorf("got %d %s", got.status, got.body)
				}
			})
		}
		all.Wait()
		if won.Load() != 1 || lost.Load() != writers-1 {
			t.Errorf("%s: %d writes succeeded and %d were refused, want one success", header, won.Load(), lost.Load())
		}
	}
	race("If-None-Match: *")
	race("If-Match: " + s.want(200, "", ask{method: "HEAD", target: "/box/lock"}).header.Get("ETag"))
	s.want(204, "", ask{method: "DELETE", target: "/box/lock"})
	s.nothingLeft()
}

type versionsPage struct {
	XMLName             xml.Name `xml:"ListVersionsResult"`
	IsTruncated         bool
	NextKeyMarker       string
	NextVersionIDMarker string `xml:"NextVersionIdMarker"`
	CommonPrefixes      []struct{ Prefix string }
	Items               []struct {
		XMLName   xml.Name
		Key       string
		VersionID string `xml:"VersionId"`
		IsLatest  bool
	} `xml:",any"`
}

// versions reads all pages of ListObjectVersions, with max entries on each. query has further
// parameters, each after a "&". It returns a line "V <key> <id> <is latest>" for each version, the
// same with "D" for each delete marker, and "P <prefix>" for each common prefix.
func (s *site) versions(bucket, query string, max int) (lines []string) {
	s.t.Helper()
	marker := ""
	for range 1000 { // The bound keeps wrong markers from looping for ever.
		got := s.want(200, "", ask{method: "GET",
			target: fmt.Sprintf("/%s?versions&max-keys=%d%s%s", bucket, max, query, marker)})
		var page versionsPage
		must.Succeed(s.t, xml.Unmarshal([]byte(got.body), &page))
		// n counts the entries of the page: common prefixes, versions and delete markers.
		n := len(page.CommonPrefixes)
		for _, item := range page.Items {
			if kind := item.XMLName.Local; kind == "Version" || kind == "DeleteMarker" {
				lines = append(lines, fmt.Sprintf("%s %s %s %v", kind[:1], item.Key, item.VersionID, item.IsLatest))
				n++
			}
		}
		for _, p := range page.CommonPrefixes {
			lines = append(lines, "P "+p.Prefix)
		}
		if n > max {
			s.t.Fatalf("a page has %d entries, the limit is %d", n, max)
		}
		if !page.IsTruncated {
			return lines
		}
		if page.NextKeyMarker == "" {
			s.t.Fatalf("a truncated page has no marker:\n%s", got.body)
		}
		marker = "&key-marker=" + url.QueryEscape(page.NextKeyMarker)
		if page.NextVersionIDMarker != "" {
			marker += "&version-id-marker=" + page.NextVersionIDMarker
		}
	}
	s.t.Fatal("the listing does not end")
	return nil
}

// TestListObjectVersions creates versions in directories of several name servers. Every page size
// must give the same listing.
func TestListObjectVersions(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, 1)
	s.bucket("box")
	// history has the versions of each key, newest first. Each is "V" for a version or "D" for a
	// delete marker, then a space and the id.
	history := map[string][]string{}
	newest := map[string]string{} // for each key, the newest version id other than "null"
	// write stores a version of key, or a delete marker if remove is set, and enters it in history.
	write := func(key string, remove bool) {
		a := ask{method: "PUT", target: "/box/" + key, body: key}
		kind := "V"
		status := 200
		if remove {
			a = ask{method: "DELETE", target: "/box/" + key}
			kind = "D"
			status = 204
		}
		id := s.want(status, "", a).header.Get("X-Amz-Version-Id")
		if id == "" || id == "null" {
			id = "null"
			// A key has only one null version, so the new one replaces the old.
			history[key] = slices.DeleteFunc(history[key], func(v string) bool { return strings.HasSuffix(v, " null") })
		} else {
			if len(id) != 32 || id <= newest[key] {
				t.Errorf("%s: the version id %q does not follow %q", key, id, newest[key])
			}
			newest[key] = id
		}
		history[key] = append([]string{kind + " " + id}, history[key]...)
	}

	// Write before versioning, while it is enabled, while it is suspended, and when it is enabled
	// again.
	const version, deleteMarker = false, true
	keys := []string{"a", "a/1", "a/2", "b/1", "b/c/1", "c", "c/", "d/1", "d!"}
	for _, k := range keys {
		write(k, version)
	}
	s.versioning("box", "Enabled")
	// Each key gets between zero and three more versions, and every second key a delete marker.
	for i, k := range keys {
		for range i % 4 {
			write(k, version)
		}
		if i%2 == 1 {
			write(k, deleteMarker)
		}
	}
	s.versioning("box", "Suspended")
	write("b/1", version)
	write("d/1", deleteMarker)
	s.versioning("box", "Enabled")
	write("b/1", version)

	// Build the expected lines. A line has the kind (V for a version, D for a delete marker), the
	// key, the id, and whether the version is the latest. A common prefix has the kind P. The
	// variable want has the lines of a listing without a delimiter, and grouped has those of one
	// with the delimiter "/".
	var want, grouped []string
	slices.Sort(keys)
	prefixes := map[string]bool{}
	for _, k := range keys {
		for i, v := range history[k] {
			kind, id, _ := strings.Cut(v, " ")
			line := fmt.Sprintf("%s %s %s %v", kind, k, id, i == 0)
			want = append(want, line)
			if dir, _, below := strings.Cut(k, "/"); !below {
				grouped = append(grouped, line)
			} else {
				prefixes["P "+dir+"/"] = true
			}
		}
	}
	for p := range prefixes {
		grouped = append(grouped, p)
	}
	slices.Sort(grouped)
	for _, max := range []int{1, 2, 3, 5, 7, 1000} {
		if got := s.versions("box", "", max); !slices.Equal(got, want) {
			t.Errorf("in pages of %d:\n%s\nwant\n%s", max, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		got := s.versions("box", "&delimiter=/", max)
		slices.Sort(got)
		if !slices.Equal(got, grouped) {
			t.Errorf("with a delimiter, in pages of %d:\n%s\nwant\n%s", max, strings.Join(got, "\n"),
				strings.Join(grouped, "\n"))
		}
	}
	if got := s.versions("box", "&prefix=b/", 2); len(got) != len(history["b/1"])+len(history["b/c/1"]) {
		t.Errorf("the versions with the prefix b/ are %q", got)
	}
	// DeleteObjects can delete all listed versions.
	var doc strings.Builder
	doc.WriteString("<Delete>")
	for _, line := range want {
		fields := strings.Fields(line)
		key, id := fields[1], fields[2]
		fmt.Fprintf(&doc, "<Object><Key>%s</Key><VersionId>%s</VersionId></Object>", key, id)
	}
	doc.WriteString("</Delete>")
	done := s.want(200, "", ask{method: "POST", target: "/box?delete", body: doc.String(),
		header: []string{md5Header(doc.String())}})
	if n := strings.Count(done.body, "<Deleted>"); n != len(want) {
		t.Errorf("%d versions were deleted, want %d:\n%s", n, len(want), done.body)
	}
	// The line of a delete marker begins with "D".
	markers := strings.Count("\n"+strings.Join(want, "\n"), "\nD ")
	if n := strings.Count(done.body, "<DeleteMarker>true"); n != markers {
		t.Errorf("%d delete markers were deleted, want %d:\n%s", n, markers, done.body)
	}
	s.want(204, "", ask{method: "DELETE", target: "/box"})
}
