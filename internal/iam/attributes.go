package iam

import (
	"regexp"
	"slices"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// Attributes are what a caller says about a new session of a role (IAM User Guide, "Pass session
// tags in AWS STS").
type Attributes struct {
	Tags []entity.Tag

	// Transitive lists the keys of those Tags that the caller wants to pass on to further roles.
	// Only the trust policy sees the list, because in ostor a role cannot assume another role.
	Transitive []string

	SourceIdentity string // "" if the caller has set none
}

// IsZero reports whether the caller has set no attribute.
func (a *Attributes) IsZero() bool { return len(a.actions()) == 0 }

// actions returns the actions that a caller needs for these attributes, besides assuming the role.
func (a *Attributes) actions() (actions []string) {
	if len(a.Tags)+len(a.Transitive) > 0 {
		actions = append(actions, "sts:TagSession")
	}
	if a.SourceIdentity != "" {
		actions = append(actions, "sts:SetSourceIdentity")
	}
	return actions
}

var sourceIdentityForm = regexp.MustCompile(`^([\w+=,.@-]{2,64})?$`)

// Check returns an error for attributes beyond Amazon's limits.
func (a *Attributes) Check() error {
	// Amazon allows no commas in tag values, but Apache Polaris sends its caller's roles as one
	// value with commas. So check a copy of the tags in which commas are replaced by spaces.
	tags := slices.Clone(a.Tags)
	for i := range tags {
		tags[i].Value = strings.ReplaceAll(tags[i].Value, ",", " ")
	}
	if err := checkTags(tags); err != nil {
		return err
	}
	for _, key := range a.Transitive {
		if indexOfTag(a.Tags, key) < 0 {
			return fault.New(fault.Invalid, "the transitive key %.128q is not the key of a session tag", key)
		}
	}
	if !sourceIdentityForm.MatchString(a.SourceIdentity) {
		return fault.New(fault.Invalid, "a source identity has 2 to 64 letters, digits or characters of _+=,.@-")
	}
	return nil
}

// values returns a function that looks up condition keys. It answers the keys about the attributes
// and the role itself, and calls other for the rest. With these keys a trust policy can limit which
// tags a session may get.
func (a *Attributes) values(role *entity.Entity, other func(string) []string) func(string) []string {
	return func(key string) []string {
		switch key {
		case "sts:transitivetagkeys":
			return a.Transitive
		case "sts:sourceidentity":
			// strings.Fields returns no value for "". Otherwise it returns exactly one, because a
			// source identity has no spaces.
			return strings.Fields(a.SourceIdentity)
		}
		return (&question{tags: a.Tags}).values(key, role, other)
	}
}
