//go:build linux

package e2e

import (
	"crypto/md5"
	"encoding/xml"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// TestCyberduckPage imitates Cyberduck, which the tests cannot install. It connects as the profile
// in docs/clients/cyberduck.md says, and sends the kinds of requests that Cyberduck's source has
// for browsing, uploading and renaming. As in Cyberduck, the path of a bucket ends with a slash.
func TestCyberduckPage(t *testing.T) {
	t.Parallel()
	profile := cyberduckProfile(t)
	for _, key := range []string{"Vendor", "Description"} {
		if profile[key] == "" {
			t.Fatalf("the profile lacks the required key %s: %v", key, profile)
		}
	}
	if profile["Protocol"] != "s3" || profile["s3.bucket.virtualhost.disable"] != "true" {
		t.Fatalf("the profile does not select S3 with path style: %v", profile)
	}
	s := serve(t, "--region", "us-east-1")
	endpoint := profile["Scheme"] + "://" + strings.Replace(
		net.JoinHostPort(profile["Default Hostname"], profile["Default Port"]), "127.0.0.1:9000", s.host(t), 1)

	// send sends a request of the form "METHOD TARGET". The reply must be a success, and its body
	// must match the regular expression want. send returns the reply's header, and the match with
	// its groups.
	send := func(request, body, want string, header ...string) (http.Header, []string) {
		t.Helper()
		method, target, _ := strings.Cut(request, " ")
		reply, err := harness.Request{Method: method, URL: endpoint + target, Body: body, Header: header,
			Keys: harness.Keys{AccessKey: s.access, SecretKey: s.secret}, Region: profile["s3.location"],
			SignBody: true}.Send(t.Context(), testhttp.Transport)
		must.Succeed(t, err)
		found := regexp.MustCompile("(?s)" + want).FindStringSubmatch(reply.Body)
		if reply.Status/100 != 2 || found == nil {
			t.Fatalf("%s: got %d %.500s, want %s", request, reply.Status, reply.Body, want)
		}
		return reply.Header, found
	}

	// Create a bucket with versioning, and a folder in it.
	send("PUT /duck/", "", "^$", "X-Amz-Acl: private")
	send("GET /", "", "<Name>duck</Name>")
	send("GET /duck/?location", "", "<LocationConstraint")
	send("PUT /duck/?versioning", "<VersioningConfiguration><Status>Enabled</Status>"+
		"<MfaDelete>Disabled</MfaDelete></VersioningConfiguration>", "^$")
	send("GET /duck/?versioning", "", "<Status>Enabled</Status>")
	send("PUT /duck/dir/", "", "^$", "Content-Type: application/x-directory")
	send("GET /duck/?encoding-type=url&max-keys=1000&prefix&delimiter=%2F", "", "<CommonPrefixes><Prefix>dir/<")

	// Upload a file in parts. Cyberduck looks for an unfinished upload to resume, and computes the
	// ETag itself.
	_, id := send("POST /duck/dir/a?uploads", "", "<UploadId>(.*?)<")
	upload := "/duck/dir/a?uploadId=" + id[1]
	part, _ := send("PUT "+upload+"&partNumber=1", "quack", "^$", "Expect: 100-continue")
	send("GET /duck/?prefix=dir%2F&delimiter=%2F&uploads", "", "<Key>dir/a</Key>")
	send("GET "+upload, "", "<Size>5</Size>")
	// The ETag of a multipart object is the MD5 of the MD5s of its parts, followed by the number of
	// parts.
	sum := md5.Sum([]byte("quack"))
	send("POST "+upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+part.Get("ETag")+
		"</ETag></Part></CompleteMultipartUpload>", fmt.Sprintf("%x-1", md5.Sum(sum[:])))

	// A rename copies the object and its ACL, and deletes the source.
	_, acl := send("GET /duck/dir/a?acl", "", ".*FULL_CONTROL.*")
	send("PUT /duck/dir/b", "", "<CopyObjectResult", "X-Amz-Copy-Source: duck%2Fdir%2Fa",
		"X-Amz-Metadata-Directive: COPY", "X-Amz-Storage-Class: STANDARD")
	send("PUT /duck/dir/b?acl", acl[0], "^$")
	send("DELETE /duck/dir/a", "", "^$")
	send("GET /duck/dir/b", "", "^ack$", "Range: bytes=2-")

	// The bucket has versioning, so the old name must still have its version.
	_, old := send("GET /duck/?encoding-type=url&prefix=dir%2F&delimiter=%2F&versions", "",
		"<Version><Key>dir/a</Key><VersionId>(.*?)<")
	send("GET /duck/dir/a?versionId="+old[1], "", "^quack$")
}

// cyberduckProfile returns the keys and the properties of the connection profile in
// docs/clients/cyberduck.md.
func cyberduckProfile(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile("../../docs/clients/cyberduck.md")
	must.Succeed(t, err)
	var plist struct {
		Keys       []string `xml:"dict>key"`
		Values     []string `xml:"dict>string"`
		Properties []string `xml:"dict>array>string"`
	}
	// The profile is the first code block of the page. In it, each key has a string as its value,
	// except for the last key, Properties, which has an array.
	const codeGroup = 2
	must.Succeed(t, xml.Unmarshal(fences.FindSubmatch(page)[codeGroup], &plist))
	if len(plist.Keys) != len(plist.Values)+1 || plist.Keys[len(plist.Values)] != "Properties" {
		t.Fatalf("want a string for each key, and then Properties: %+v", plist)
	}
	profile := map[string]string{}
	for i, value := range plist.Values {
		profile[plist.Keys[i]] = value
	}
	for _, property := range plist.Properties {
		name, value, _ := strings.Cut(property, "=")
		profile[name] = value
	}
	return profile
}
