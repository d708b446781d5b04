package admin

import (
	"slices"
	"strings"

	"ostor/gateway/limits"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// legacyParameters lists the parameters of each resource of the older API, separated by spaces.
var legacyParameters = map[string]string{
	"ostor-users":    "emailAddress id space genKey revokeKey disable enable accountName",
	"ostor-accounts": "emailAddress id accountName",
	"ostor-buckets":  "emailAddress id storage_class",
	"ostor-limits": "emailAddress id bucket default ops bandwidth get put list delete out in limit-type " +
		"limit-resource limit-value",
	"ostor-quotas":   "emailAddress id bucket default quota-size",
	"ostor-usage":    "obj limit after",
	"ostor-settings": "name value",
}

// checkParameters refuses a request with a misspelt or contradictory parameter, which would
// otherwise be ignored silently. Billing systems may add parameters of their own, so an unknown
// name is refused only if it looks like a typo of a known one.
func (q *Legacy) checkParameters(resource string) error {
	known := strings.Fields(legacyParameters[resource])
	// Typos can be found only if the query can list the names of its parameters.
	if all, ok := q.Query.(interface{ Names() []string }); ok {
		for _, name := range all.Names() {
			i := slices.IndexFunc(known, func(k string) bool { return isTypo(name, k) })
			if i >= 0 && !slices.Contains(known, name) {
				return fault.New(fault.Invalid, "there is no parameter %q: did you mean %s?", name, known[i])
			}
		}
	}
	switch resource {
	case "ostor-users":
		return q.checkOneChange()
	case "ostor-limits":
		return q.checkOneKind()
	}
	return nil
}

// checkOneChange refuses a request that asks for several changes of a user at once. It also refuses
// a switch with a false value, such as disable=false, because only a switch's presence counts.
func (q *Legacy) checkOneChange() error {
	given := slices.DeleteFunc([]string{"genKey", "revokeKey", "disable", "enable"},
		func(name string) bool { return !q.has(name) })
	if len(given) > 1 {
		return fault.New(fault.Invalid, "%s and %s are both given: make one change after the other", given[0], given[1])
	}
	for _, name := range given {
		// The value of revokeKey is an access key, not a boolean.
		if on, err := parse.Bool(q.get(name)); err == nil && !on && name != "revokeKey" {
			return fault.New(fault.Invalid, "%s is %q: write it without a value, or leave it out", name, q.get(name))
		}
	}
	return nil
}

// checkOneKind refuses a limit of operations in a request about bandwidth, and the reverse.
func (q *Legacy) checkOneKind() error {
	for kind, other := range map[string]string{"ops": "bandwidth", "bandwidth": "ops"} {
		for name := range limits.Names[other] {
			// The parameter "default" can be the name of a limit, but it also selects the default
			// limits. So it is allowed in requests of both kinds.
			if q.has(kind) && !q.has(other) && q.has(name) && name != "default" {
				return fault.New(fault.Invalid, "%s is a limit of %s, not of %s: set it in another request", name,
					other, kind)
			}
		}
	}
	return nil
}

// isTypo reports whether two names differ at most in case, in one letter, or in the order of two
// adjacent letters.
func isTypo(a, b string) bool {
	a, b = strings.ToLower(a), strings.ToLower(b)
	if min(len(a), len(b)) <= 2 { // most short names are one letter from each other
		return a == b
	}

	// Strip the common prefix and suffix, and look at what is left.
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	differInOneLetter := len(a) <= 1 && len(b) <= 1
	haveSwappedLetters := len(a) == 2 && b == a[1:]+a[:1]
	return differInOneLetter || haveSwappedLetters
}
