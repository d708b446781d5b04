package iam

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"ostor/gateway/account"
	"ostor/gateway/policy"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
	"ostor/internal/text/parse"
)

// These are the fixed limits of an account. [Settings] has the limits that the operator can change.
const (
	MaxGroups            = 300
	MaxIdentityProviders = 20
	MaxGroupsOfUser      = 10
	MaxAttached          = 20
	MaxVersions          = 5
	// MaxPolicyBytes bounds the size of a policy document without its spaces. It also bounds the
	// total size of an entity's inline policies.
	MaxPolicyBytes = 10 << 10
	// MaxRoleSeconds is the longest time for which AssumeRole makes keys.
	MaxRoleSeconds = 12 * 3600

	maxTags        = 50
	maxDescription = 1000
	maxAudiences   = 100
	maxThumbprints = 5
	minSession     = 3600 // the lowest limit for the sessions of a role, in seconds
)

var (
	nameForm       = regexp.MustCompile(`^[\w+=,.@-]+$`)
	idForm         = regexp.MustCompile(`^[[:xdigit:]]{16}$`)
	pathForm       = regexp.MustCompile(`^/([!-~]{1,510}/)?$`)
	tagForm        = regexp.MustCompile(`^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$`)
	wordForm       = regexp.MustCompile(`^[!-~]{1,255}$`)
	thumbprintForm = regexp.MustCompile(`^\PC{40}$`) // Amazon checks only the length
)

// CheckName returns fault.Invalid if the name is not valid for a user, role, group or policy. The
// name of a user or role must not be 16 hex digits, because policies read that form as an id.
func CheckName(k entity.Kind, name string) error {
	longest := 128
	if k.IsPrincipal() {
		longest = 64
	}
	if len(name) > longest || !nameForm.MatchString(name) {
		return fault.New(fault.Invalid, "%.140q is no name for a %s: use 1 to %d letters, digits or characters of "+
			"+=,.@_-", name, k, longest)
	}
	if k.IsPrincipal() && idForm.MatchString(name) {
		return fault.New(fault.Invalid, "the name %s would be taken for an id: choose another one", name)
	}
	return nil
}

// checkDetails validates the details of an entity, except for its policy documents and its
// references to other entities.
func checkDetails(d *entity.Details) error {
	sessionInRange := minSession <= d.Trust.Seconds && d.Trust.Seconds <= MaxRoleSeconds
	switch {
	case !pathForm.MatchString(d.Path):
		return fault.New(fault.Invalid, "a path begins and ends with /, and has up to 512 ASCII characters without "+
			"spaces")
	case d.Kind == entity.Role && !sessionInRange:
		return fault.New(fault.Invalid, "the longest session of a role is from %d to %d seconds", minSession,
			MaxRoleSeconds)
	}
	if err := checkText("description", d.Description, maxDescription); err != nil {
		return err
	}
	if err := checkTags(d.Tags); err != nil {
		return err
	}
	switch {
	case d.Provided: // the operator has made the user, whose name is an e-mail address with other rules
		return nil
	case d.Kind == entity.IdentityProvider:
		return checkIssuer(&d.Issuer)
	}
	return CheckName(d.Kind, d.Name)
}

// checkText returns fault.Invalid if text has more than longest characters, is not UTF-8, or has
// control characters other than tabs and line breaks. what names the text in the error.
func checkText(what, text string, longest int) error {
	isControl := func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\r\n", r) }
	if utf8.RuneCountInString(text) > longest || !utf8.ValidString(text) || strings.ContainsFunc(text, isControl) {
		return fault.New(fault.Invalid, "a %s has up to %d characters, and no control characters", what, longest)
	}
	return nil
}

func checkTags(tags []entity.Tag) error {
	if len(tags) > maxTags {
		return fault.New(fault.TooLarge, "at most %d tags are allowed", maxTags)
	}
	for i, tag := range tags {
		validKey := tag.Key != "" && utf8.RuneCountInString(tag.Key) <= 128 && tagForm.MatchString(tag.Key)
		validValue := utf8.RuneCountInString(tag.Value) <= 256 && tagForm.MatchString(tag.Value)
		switch {
		case !validKey || !validValue:
			return fault.New(fault.Invalid, "a tag has a key of 1 to 128 and a value of up to 256 letters, digits, "+
				"spaces or characters of _.:/=+-@")
		case strings.HasPrefix(entity.Fold(tag.Key), "aws:"):
			return fault.New(fault.Invalid, "the keys of tags cannot begin with aws:")
		case indexOfTag(tags, tag.Key) < i: // an earlier tag has the same key
			return fault.New(fault.Invalid, "two tags have the key %q: letter case does not count", tag.Key)
		}
	}
	return nil
}

// indexOfTag returns the index of the first tag with a key, in any letter case, or -1.
func indexOfTag(tags []entity.Tag, key string) int {
	return slices.IndexFunc(tags, func(t entity.Tag) bool { return entity.Fold(t.Key) == entity.Fold(key) })
}

func checkIssuer(i *entity.Issuer) error {
	all := func(texts []string, form *regexp.Regexp) bool {
		return !slices.ContainsFunc(texts, func(s string) bool { return !form.MatchString(s) })
	}
	switch {
	case len(i.Audiences) > maxAudiences || len(i.Thumbprints) > maxThumbprints:
		return fault.New(fault.TooLarge, "an identity provider has at most %d client ids and %d thumbprints",
			maxAudiences, maxThumbprints)
	case !wordForm.MatchString(i.URL) || !all(i.Audiences, wordForm):
		return fault.New(fault.Invalid, "the URL and each client id have 1 to 255 ASCII characters without spaces")
	case !all(i.Thumbprints, thumbprintForm):
		return fault.New(fault.Invalid, "a thumbprint has 40 printable characters")
	}
	return account.CheckIssuer(i.URL)
}

// CheckDocument validates a policy for a user, role or group, and returns it in the compact form in
// which it is stored.
func CheckDocument(d entity.Document) (_ entity.Document, err error) {
	if len(d.Source) > policy.MaxBytes {
		return d, fault.New(fault.TooLarge, "the policy has more than %d bytes", policy.MaxBytes)
	}
	d.Text, _, err = parsePolicy(d.Text, policy.ParseCustomer)
	return d, err
}

// parsePolicy parses a policy with the given parser, and also returns its text without spaces.
// Spaces do not count towards the size limit, so that people can indent as they like.
func parsePolicy(text string, parser func([]byte) (*policy.Policy, error)) (string, *policy.Policy, error) {
	doc := parse.Text([]byte(text))
	var compact bytes.Buffer
	err := json.Compact(&compact, doc)
	// The parser gets the original text if possible, so that its errors have the right line
	// numbers. It also reports invalid JSON, so the error of Compact need not be returned.
	if err == nil && len(doc) > policy.MaxBytes {
		doc = compact.Bytes()
	}
	if compact.Len() > MaxPolicyBytes {
		return "", nil, fault.New(fault.TooLarge, "the policy has %d bytes without spaces, at most %d are allowed",
			compact.Len(), MaxPolicyBytes)
	}
	p, err := parser(doc)
	if err != nil {
		return "", nil, fault.Wrap(fault.Invalid, err, "the policy is not valid")
	}
	return compact.String(), p, nil
}
