package console

import (
	"encoding/xml"
	"testing"
	"time"
)

// TestVersionAtMoment checks which version of a key a listing chooses for a time in the past, and
// where it continues. The listed page ends in the middle of the key's versions.
func TestVersionAtMoment(t *testing.T) {
	t.Parallel()
	// The page has the versions 5 to 1 of the key "a+b", each written half a second after a full
	// hour. 4 and 3 are delete markers.
	element := func(kind, id, hour string) string {
		return "<" + kind + "><Key>a%2Bb</Key><VersionId>" + id + "</VersionId><LastModified>2026-03-01T" + hour +
			":00:00.500Z</LastModified></" + kind + ">"
	}
	var page listReply
	if err := xml.Unmarshal([]byte("<R><IsTruncated>true</IsTruncated><NextKeyMarker>a%2Bb</NextKeyMarker>"+
		"<NextVersionIdMarker>1</NextVersionIdMarker>"+element("Version", "5", "14")+element("DeleteMarker", "4", "14")+
		element("DeleteMarker", "3", "12")+element("Version", "2", "12")+element("Version", "1", "10")+"</R>"),
		&page); err != nil {
		t.Fatal(err)
	}

	// version is the one that the listing must choose, or "" if the key does not exist at that
	// time. marker is the version behind which the listing continues, or "" if it goes on to the
	// next key.
	for _, test := range []struct{ at, version, marker string }{
		// A time without a fraction includes its whole second. A space in the offset stands for a
		// plus.
		{"09:59", "", "1"}, {"10:00:00.000Z", "", "1"}, {"10:00", "1", ""}, {"12:00:00Z", "", ""}, {"14:00", "5", ""},
		{"17:29:59+05:30", "1", ""}, {"17:30 05:30", "", ""}, {"09:00-05:00", "5", ""},
	} {
		at, err := parseMoment("2026-03-01T" + test.at)
		// The time must stay the same when a link spells it out.
		if again, _ := parseMoment(at.String()); err != nil || !again.end.Equal(at.end) {
			t.Fatalf("%s: links lead to %s, %v", test.at, again.end.Format(time.RFC3339Nano), err)
		}
		l := listing{at: at}
		got := ""
		for _, e := range l.take(&page) {
			got += e.Version
		}
		if got != test.version || l.after != "a+b" || l.afterVersion != test.marker {
			t.Errorf("%s: got version %q, and continues after %q %q", test.at, got, l.after, l.afterVersion)
		}
	}
}
