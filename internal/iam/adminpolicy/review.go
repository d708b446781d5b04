package adminpolicy

import (
	"regexp"
	"slices"
	"strings"

	"ostor/gateway/policy"
	"ostor/internal/iam/miniopolicy"
)

// AllowsAny reports whether a policy can allow an action of management.
func AllowsAny(p *policy.Policy) bool {
	const noUser, noAccount = "", "" // the statements of such a policy name no principals
	return slices.ContainsFunc(Actions(), func(a Action) bool { return p.Grants(noUser, noAccount, string(a)) })
}

// adminText matches the JSON strings that begin with "admin:", unless they are keys of an object.
var adminText = regexp.MustCompile(`"((?i)admin:[^"]*)"\s*[,\]}]`)

// UnknownActions returns the "admin:" patterns in a policy that match no known action. The parser
// accepts such patterns, because MinIO has many actions that ostor lacks. But they deserve a
// warning, because a Deny with a typing mistake protects nothing.
func UnknownActions(doc []byte) (unknown []string) {
	known := miniopolicy.AdminActions()
	for _, a := range Actions() {
		known = append(known, string(a))
	}
	for _, found := range adminText.FindAllSubmatch(doc, -1) {
		pattern := string(found[1])
		matches := func(action string) bool { return policy.Like(strings.ToLower(pattern), strings.ToLower(action)) }
		if !slices.ContainsFunc(known, matches) && !slices.Contains(unknown, pattern) {
			unknown = append(unknown, pattern)
		}
	}
	return unknown
}
