package console

import (
	"errors"
	"net/http"
	"strings"
	"unicode"
	"unicode/utf8"

	"ostor/internal/s3client"
)

// anonymousPart is the form for anonymous access in the settings of a bucket.
type anonymousPart struct {
	Rules   []anonymousRule
	Others  bool // the policy has other statements about everybody, which the form cannot show
	Blocked bool // Block Public Access overrides the rules
}

// readAnonymous fills in the form for anonymous access from doc, the policy of the bucket.
func (req *request) readAnonymous(p *anonymousPart, doc string) error {
	policy, err := parseBucketPolicy(req.bucket(), doc)
	if err != nil {
		return err
	}
	p.Rules = policy.rules()
	p.Others = policy.hasOthers()
	// Block Public Access may also be set for the whole account, which only the gateway knows. If a
	// bucket has rules for anonymous access and is still private, such a block must be the reason.
	if !p.Blocked && len(p.Rules) > 0 {
		p.Blocked = req.accessOf(req.r.Context(), req.bucket()).Text == "private"
	}
	return nil
}

// addAnonymous lets everybody read or write the objects with the prefix in the form. It returns the
// notice to show on success.
func (req *request) addAnonymous(bucket string) (string, error) {
	prefix := req.r.PostForm.Get("prefix")
	access := req.field("access")
	read := access == "read" || access == "both"
	write := access == "write" || access == "both"
	switch {
	case !read && !write:
		return "", errOldPage
	case strings.HasPrefix(prefix, "/"):
		return "", invalid("The prefix begins with a slash", "Write it like photos/2026/, or leave it empty.")
	case len(prefix) > maxPrefix || !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, unicode.IsControl):
		return "", invalid("The prefix is not valid", "Use up to "+plural(maxPrefix, "byte")+" of printable text.")
	}
	return "Rule added.", req.changeAnonymous(bucket, func(p *bucketPolicy) error {
		return p.allow(prefix, read, write)
	})
}

// maxPrefix is the length in bytes of the longest key that an object can have.
const maxPrefix = 1024

// removeAnonymous removes the rule for anonymous access that the form names. It returns the notice
// to show on success.
func (req *request) removeAnonymous(bucket string) (string, error) {
	return "Rule removed.", req.changeAnonymous(bucket, func(p *bucketPolicy) error {
		if !p.remove(req.r.PostForm.Get("pattern")) {
			return errOutdated
		}
		return nil
	})
}

// clearAnonymous removes all rules for anonymous access at once. Unlike removing them one by one,
// this works under Block Public Access, which refuses a policy that still has such a rule.
func (req *request) clearAnonymous(bucket string) (string, error) {
	return "Rules removed.", req.changeAnonymous(bucket, func(p *bucketPolicy) error {
		p.drop(func(grant) bool { return true })
		return nil
	})
}

// changeAnonymous reads the policy of a bucket, lets f change it, and stores the result. It deletes
// a policy that has no statements left.
func (req *request) changeAnonymous(bucket string, f func(*bucketPolicy) error) error {
	ctx := req.r.Context()
	doc, err := req.s3().GetBucketPolicy(ctx, bucket)
	if err != nil && !s3client.HasCode(err, "NoSuchBucketPolicy") {
		return err
	}
	p, err := parseBucketPolicy(bucket, doc)
	if err != nil {
		return err
	}
	if err := f(p); err != nil {
		return err
	}
	if len(p.statements) == 0 {
		return req.s3().DeleteBucketPolicy(ctx, bucket)
	}
	doc, err = p.text()
	if err != nil {
		return err
	}
	err = req.s3().PutBucketPolicy(ctx, bucket, doc)
	if s3client.HasCode(err, "AccessDenied") {
		return errors.Join(errPublicPolicy, err)
	}
	return err
}

var errPublicPolicy = &problem{http.StatusForbidden, "The policy was refused",
	"While Block Public Access is on, for the bucket or its account, no policy with anonymous access can be " +
		"saved. You can still remove all of it at once, with “Remove all rules” or in the policy. " +
		"If the block is off, your key lacks s3:PutBucketPolicy."}
