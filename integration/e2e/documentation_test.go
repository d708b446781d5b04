//go:build linux

package e2e

import (
	"fmt"
	"io/fs"
	"mime"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/conform"
)

// questions maps what people type into the search field of the documentation to the page that has
// the answer. That page must be among the first five results.
var questions = map[string]string{
	"how do I delete a user":         "administration.html",
	"make an access key":             "administration.html",
	"disk is full":                   "reference/file-systems.html",
	"share a file by a link":         "console.html",
	"upload with the aws cli":        "clients/aws-cli.html",
	"terraform state lock":           "clients/terraform.html",
	"docker":                         "install.html",
	"quota for a user":               "administration.html",
	"moving from minio":              "migration.html",
	"when do lifecycle rules expire": "reference/s3.html",
	"https certificate":              "https.html",
	"what does NoSuchBucket mean":    "reference/s3.html",
	"prometheus metrics":             "monitoring.html",
	"how do I make a backup":         "backup.html",
	"access denied":                  "denied.html",
	"downloads are slow":             "slow.html",
	"restore a deleted bucket":       "recovery.html",
	"user for one folder":            "administration.html",
}

// TestDocumentation hosts the documentation site on ostor, and reads it with Chromium.
func TestDocumentation(t *testing.T) {
	t.Parallel()
	s := onServe(t)

	// Upload the site to a public bucket that is a website.
	c := newSDK(s).c
	bucket := ptr("docs")
	if _, err := c.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: bucket,
		ACL: types.BucketCannedACLPublicRead}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.PutBucketWebsite(t.Context(), &awss3.PutBucketWebsiteInput{Bucket: bucket,
		WebsiteConfiguration: &types.WebsiteConfiguration{
			IndexDocument: &types.IndexDocument{Suffix: ptr("index.html")}}}); err != nil {
		t.Fatal(err)
	}
	files := os.DirFS("../../dist/site") // `make site` builds this directory.
	if err := fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		f, err := os.Open("../../dist/site/" + name)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = c.PutObject(t.Context(), &awss3.PutObjectInput{Bucket: bucket, Key: &name, Body: f,
			ACL: types.ObjectCannedACLPublicRead, ContentType: ptr(mime.TypeByExtension(path.Ext(name)))})
		return err
	}); err != nil {
		t.Fatal(err)
	}

	// The pages must be accessible, and the search must answer each question.
	_, port, _ := strings.Cut(s.host(t), ":")
	home := "http://docs." + conform.WebsiteDomain + ":" + port + "/"
	b := openTab(t)
	for _, name := range []string{"", "reference/s3.html", "clients/aws-cli.html"} {
		b.open(home + name)
		b.checkAccessible(name)
	}
	for question, answer := range questions {
		if found := b.search(question); !slices.Contains(found[:min(5, len(found))], answer) {
			t.Errorf("%q finds %q, want %s", question, found, answer)
		}
	}
	b.checkNoProblems("the documentation")

	// The search must also work in a local copy, without a web server.
	local, err := filepath.Abs("../../dist/site/index.html")
	if err != nil {
		t.Fatal(err)
	}
	b.open("file://" + local)
	if found := b.search("docker"); len(found) == 0 {
		t.Error("the search finds nothing without a server")
	}
	b.checkNoProblems("local files")
}

// search types a question into the search field of the documentation, and returns the page of each
// result.
func (c *tab) search(question string) (pages []string) {
	c.t.Helper()
	// await runs this script again and again. The first run types the question, and the later runs
	// look for results.
	found := c.await(fmt.Sprintf(`(() => {
		const input = document.querySelector("input[type=search]");
		const results = document.querySelector(".results");
		if (input.value === %[1]q) {
			return results.children.length && [...results.querySelectorAll("a")].map((a) => a.getAttribute("href"));
		}
		results.replaceChildren();
		input.focus();
		input.value = %[1]q;
		input.dispatchEvent(new Event("input"));
	})()`, question))
	for _, href := range found.([]any) {
		page, _, _ := strings.Cut(strings.TrimPrefix(href.(string), "../"), "#")
		pages = append(pages, page)
	}
	return pages
}
