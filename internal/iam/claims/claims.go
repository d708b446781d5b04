// Package claims reads the claims of OpenID Connect tokens, as encoding/json has decoded them.
package claims

import (
	"maps"
	"math"
	"slices"
	"strconv"
)

// Value returns the value of a claim, or nil if the token lacks it. A dot in the name selects a
// field of a nested object, but may also be a part of a key, as in kubernetes.io.namespace.
func Value(claims map[string]any, name string) any {
	if v, ok := claims[name]; ok {
		return v
	}
	// Split the name at each dot, from the right, until the part before the dot names an object.
	for i := len(name) - 1; i > 0; i-- {
		if inner, ok := claims[name[:i]].(map[string]any); ok && name[i] == '.' {
			return Value(inner, name[i+1:])
		}
	}
	return nil
}

// Withheld returns the sorted names of the claims that the identity provider has, but has left out
// of the token. Microsoft Entra leaves out the groups of a person who has more than 200. It then
// lists the claim in _claim_names (OpenID Connect Core 1.0, section 5.6.2), or sets hasgroups.
func Withheld(claims map[string]any) []string {
	elsewhere, _ := claims["_claim_names"].(map[string]any)
	names := slices.Collect(maps.Keys(elsewhere))
	if slices.Contains(Texts(claims["hasgroups"]), "true") {
		names = append(names, "groups")
	}
	slices.Sort(names)
	isInToken := func(name string) bool {
		object, _ := claims[name].(map[string]any)
		return len(object) > 0 || len(Texts(claims[name])) > 0
	}
	return slices.DeleteFunc(slices.Compact(names), isInToken)
}

// Texts returns the values of a claim as texts.
func Texts(value any) (texts []string) {
	switch v := value.(type) {
	case string:
		return []string{v}
	case bool:
		return []string{strconv.FormatBool(v)}
	case float64:
		// A float64 holds integers exactly only below 2^53. Drop a larger number, because it may
		// have been rounded to the id of somebody else.
		if math.Abs(v) < 1<<53 {
			return []string{strconv.FormatFloat(v, 'f', -1, 64)}
		}
	case []any:
		for _, item := range v {
			texts = append(texts, Texts(item)...)
		}
	}
	return texts
}
