package sts

import (
	"maps"
	"slices"
	"strings"

	"ostor/gateway/policy"
	"ostor/internal/iam"
	"ostor/internal/iam/claims"
	"ostor/internal/iam/entity"
)

// hasClaims reports whether each wanted claim of a token matches its pattern. If a claim is a list,
// one matching value is enough.
func hasClaims(token map[string]any, wanted map[string]string) bool {
	for name, pattern := range wanted {
		matches := func(v string) bool { return policy.Like(pattern, v) }
		if !slices.ContainsFunc(claims.Texts(claims.Value(token, name)), matches) {
			return false
		}
	}
	return true
}

// An identity provider gives attributes to a session in these claims.
const (
	tagsClaim           = "https://aws.amazon.com/tags"
	sourceIdentityClaim = "https://aws.amazon.com/source_identity"
)

// tokenAttributes returns the session tags and the source identity in the claims of a token. Tags
// are in an object, or each in a claim of its own (IAM User Guide, "Pass session tags in AWS STS").
func tokenAttributes(token map[string]any) (a iam.Attributes, _ error) {
	refuse := func(what string) (iam.Attributes, error) { return a, errToken.With(what) }
	for _, name := range claims.Withheld(token) {
		if strings.HasPrefix(name, tagsClaim) || name == sourceIdentityClaim {
			return refuse("The provider has left the session tags or the source identity out of the token.")
		}
	}

	// Flatten the nested form, so that each tag is a claim of its own.
	flat := maps.Clone(token)
	for _, object := range [...]string{tagsClaim, tagsClaim + "/principal_tags"} {
		fields, ok := flat[object].(map[string]any)
		if !ok && flat[object] != nil {
			return refuse("The claim " + object + " must be an object.")
		}
		for name, value := range fields {
			flat[object+"/"+name] = value
		}
	}
	for _, name := range slices.Sorted(maps.Keys(flat)) {
		key, isTag := strings.CutPrefix(name, tagsClaim+"/principal_tags/")
		switch values := claims.Texts(flat[name]); {
		case name == tagsClaim+"/transitive_tag_keys":
			a.Transitive = values
		// Skip a claim that is neither a session tag nor the source identity.
		case !isTag && name != sourceIdentityClaim:
		case len(values) != 1:
			return refuse("A session tag or source identity must have one value.")
		case isTag:
			a.Tags = append(a.Tags, entity.Tag{Key: key, Value: values[0]})
		default:
			a.SourceIdentity = values[0]
		}
	}
	if err := a.Check(); err != nil {
		return refuse(iam.Sentence(err))
	}
	return a, nil
}
