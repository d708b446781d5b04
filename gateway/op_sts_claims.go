package gateway

import (
	"math"
	"slices"
	"strconv"

	"ostor/gateway/policy"
)

// hasClaims reports whether the claims of a token have all wanted values. Of a list, one value is
// enough.
func hasClaims(claims map[string]any, wanted map[string]string) bool {
	for name, pattern := range wanted {
		matches := func(v string) bool { return policy.Like(pattern, v) }
		if !slices.ContainsFunc(claimTexts(claim(claims, name)), matches) {
			return false
		}
	}
	return true
}

// claim returns the value of a claim, nil if there is none. A dot leads into an object, but may
// also be a part of a name, as in kubernetes.io.namespace.
func claim(claims map[string]any, name string) any {
	if v, ok := claims[name]; ok {
		return v
	}
	for i := len(name) - 1; i > 0; i-- {
		if inner, ok := claims[name[:i]].(map[string]any); ok && name[i] == '.' {
			return claim(inner, name[i+1:])
		}
	}
	return nil
}

// claimTexts returns the values of a claim as texts.
func claimTexts(value any) (texts []string) {
	switch v := value.(type) {
	case string:
		return []string{v}
	case bool:
		return one(strconv.FormatBool(v))
	case float64: // a larger one may have been rounded to the id of somebody else
		return given(strconv.FormatFloat(v, 'f', -1, 64), math.Abs(v) < 1<<53)
	case []any:
		for _, item := range v {
			texts = append(texts, claimTexts(item)...)
		}
	}
	return texts
}
