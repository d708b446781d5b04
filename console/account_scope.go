package console

import (
	"cmp"
	"strings"
	"unicode"
	"unicode/utf8"

	"ostor/gateway/s3"
	"ostor/internal/iam/scopepolicy"
)

// scope describes access by bucket, folder and level, so that people need not write a policy.
type scope struct {
	bucket string // "" = all buckets
	folder string // "" = the whole bucket; otherwise it ends with a slash
	level  accessLevel
}

type accessLevel string

const (
	mayRead      accessLevel = "read"
	mayWrite     accessLevel = "write"
	unrestricted accessLevel = "all" // the level of a key that no policy restricts
)

// maxFolder is the longest key of an object in bytes, less one for the folder's final slash.
const maxFolder = 1023

// readScope reads the form fields of the template "scope". The result never allows more than the
// fields say: unclear input is refused.
func (req *request) readScope() (scope, error) {
	s := scope{req.field("bucket"), req.r.PostForm.Get("folder"), accessLevel(req.field("access"))}
	switch {
	case s.level != mayRead && s.level != mayWrite && s.level != unrestricted:
		return s, errOldPage
	case s.level == unrestricted && s.bucket+s.folder != "":
		return s, invalid("An unrestricted key works in all buckets",
			"To keep it in one bucket, choose “Read” or “Read and write”.")
	case s.bucket != "" && s3.CheckExistingBucketName(s.bucket) != nil:
		return s, invalid(titles["InvalidBucketName"], "Name one bucket, without wildcards or slashes.")
	case s.folder == "":
		return s, nil
	case s.bucket == "":
		return s, invalid("The folder needs a bucket", "Choose the bucket that has this folder.")
	case s.folder[0] == '/':
		return s, invalid("The folder begins with a slash", "Write it like reports/2026/, or leave it empty.")
	case len(s.folder) > maxFolder || !utf8.ValidString(s.folder) || strings.ContainsFunc(s.folder, unicode.IsControl):
		return s, invalid("The folder is not valid", "Use up to "+plural(maxFolder, "byte")+" of printable text.")
	}
	// End the folder with a slash, so that "logs" does not give access to "logs-secret/".
	s.folder = strings.TrimSuffix(s.folder, "/") + "/"
	return s, nil
}

const s3ARN = scopepolicy.BucketARN

// policy returns the policy that allows the scope and nothing else, "" if it is unrestricted.
func (s scope) policy() string {
	path := cmp.Or(s.path(), scopepolicy.AllBuckets)
	switch s.level {
	case unrestricted:
		return ""
	case mayWrite:
		return scopepolicy.ConsoleWrite.Policy(path)
	}
	return scopepolicy.ConsoleRead.Policy(path)
}

// summary describes the policy of a key in a few words, such as "Read photos/". A policy that the
// form for bucket, folder and access could not have made is a "Custom policy".
func summary(doc string) string {
	verb := "Read "
	paths := scopepolicy.ConsoleRead.Paths(doc)
	if paths == nil {
		verb = "Read and write "
		paths = scopepolicy.ConsoleWrite.Paths(doc)
	}
	switch {
	case doc == "":
		return "Unrestricted"
	case paths == nil:
		return "Custom policy"
	case paths[0] == scopepolicy.AllBuckets:
		return verb + "all buckets"
	}
	return verb + s3.Shown(paths[0])
}

// path returns the bucket and the folder as clients write them, "" for all buckets.
func (s scope) path() string {
	if s.bucket == "" {
		return ""
	}
	return s.bucket + "/" + s.folder
}

// bucketButtons is how many buckets a form offers with one click each.
const bucketButtons = 12

// bucketPicker returns the buckets of the signed-in user, for selection in a form.
func (req *request) bucketPicker() picker {
	const anyPrefix, firstPage = "", ""
	out, err := req.s3().ListBuckets(req.r.Context(), anyPrefix, firstPage, maxOptions)
	if err != nil { // some users may not list buckets
		return picker{Partial: true}
	}
	p := picker{Partial: len(out.Buckets) > bucketButtons}
	for i := range out.Buckets {
		name := out.Buckets[i].Name
		p.Options = append(p.Options, pickerOption{name, name})
	}
	return p
}
