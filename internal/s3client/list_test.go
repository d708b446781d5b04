package s3client

import (
	"encoding/xml"
	"testing"

	"ostor/gateway/s3"
)

// TestListingDocuments decodes pages of stores that list delete markers between the versions, or
// after all of them.
func TestListingDocuments(t *testing.T) {
	t.Parallel()
	const (
		head = `<ListVersionsResult><Name>b</Name><MaxKeys>1000</MaxKeys><IsTruncated>false</IsTruncated>`
		a1   = `<Version><Key>a%2Fb+c</Key><VersionId>1</VersionId><LastModified>2020-01-01T00:00:01Z</LastModified>` +
			`<ETag>&quot;e&quot;</ETag><Size>3</Size></Version>`
		a2 = `<DeleteMarker><Key>a%2Fb+c</Key><VersionId>2</VersionId>` +
			`<LastModified>2020-01-01T00:00:02.5Z</LastModified></DeleteMarker>`
		b    = `<Version><Key>b</Key><LastModified>2020-01-01T00:00:01Z</LastModified><Size>0</Size></Version>`
		tail = `<CommonPrefixes><Prefix>x</Prefix></CommonPrefixes></ListVersionsResult>`
	)
	for _, text := range []string{head + a2 + a1 + b + tail, head + a1 + b + a2 + tail} {
		var doc versionsDocument
		if err := xml.Unmarshal([]byte(text), &doc); err != nil {
			t.Fatal(err)
		}
		all, err := doc.entries()
		if err != nil || len(all) != 3 {
			t.Fatalf("got %+v, %v", all, err)
		}
		if marker := all[0]; marker.ID != "2" || !marker.Marker {
			t.Errorf("the delete marker is %+v", marker)
		}
		if older := all[1]; older.Key != "a/b c" || older.ETag != "e" || older.Size != 3 {
			t.Errorf("the older version is %+v", older)
		}
		if unversioned := all[2]; unversioned.ID != s3.NullVersion {
			t.Errorf("the entry without an id is %+v", unversioned)
		}
	}
}

func TestListedTime(t *testing.T) {
	const usual = 1580702706 // 2020-02-03 04:05:06 UTC, in seconds since 1970
	for text, want := range map[string]int64{
		"2020-02-03T04:05:06.000Z": usual, "2020-02-03T05:05:06+0100": usual, " 2020-02-03T04:05:06 ": usual,
		"Mon, 03 Feb 2020 04:05:06 GMT": usual, "": 0, "0001-01-01T00:00:00Z": 0,
	} {
		if got, err := listedTime(text); err != nil || got.Unix() != want {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	if _, err := listedTime("yesterday"); err == nil {
		t.Error("a text that is no time is accepted")
	}
}
