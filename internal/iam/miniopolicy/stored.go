package miniopolicy

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"ostor/gateway/policy"
)

// The translations that 0.3.0 and earlier releases have stored allow too much. They can be
// recognised because they lack policy.MinIOID. The functions in this file correct them when they
// are parsed.

// Correct returns the policy to enforce for a stored text. source is the original of a text from
// [Translate], and empty for other policies. Correct never fails: what ostor can't enforce narrows
// an Allow and widens a Deny.
func Correct(text, source []byte) []byte {
	// A text needs no correction if it has no source, or if it begins with translationStart.
	if len(source) == 0 || bytes.HasPrefix(text, []byte(translationStart)) {
		return text
	}
	list, _, err := parse(source)
	if err != nil {
		return NoAccess
	}
	c := newConverter(list)
	for _, s := range list {
		c.translate(s)
	}
	return c.corrected()
}

// Unenforced returns a sentence for each condition or variable in an outdated translation that
// ostor cannot enforce. Each of them makes the corrected policy allow less.
func Unenforced(text []byte) []string {
	// A translation that begins with translationStart is up to date.
	if bytes.HasPrefix(text, []byte(translationStart)) {
		return nil
	}
	notes := convert(text).unenforced
	slices.Sort(notes)
	return slices.Compact(notes)
}

// translationStart is how each up-to-date translation begins.
const translationStart = `{"Version":"2012-10-17","Id":"` + policy.MinIOID + `"`

// CorrectImport is [Correct] for a policy of an imported user, whose original is not stored. It
// changes a text only if an earlier release of [Convert] could have written it, byte for byte.
func CorrectImport(text []byte) []byte {
	list, _, err := parse(text)
	// The function "original" encodes the statements as an import has done. Leave a text alone that
	// looks different, or has a statement that no import writes.
	if err != nil || !bytes.Equal(text, original(list)) || slices.ContainsFunc(list, isWrittenByHand) {
		return text
	}
	c := &converter{}
	for _, s := range list {
		if !s.Denies() {
			// Remove the actions that MinIO lacks. The import wrote them out for a wildcard or a
			// NotAction.
			s.Action = slices.DeleteFunc(s.Action, isOnlyInOstor)
		} else if matchesAny(s.Action, deleteCORS) {
			// ostor checks writeCORS for a deletion of the CORS rules.
			s.Action = append(s.Action, writeCORS)
		}
		for _, s := range c.withFittingKeys(s) {
			// The methods conditions and resources translate s in place, and return false if the
			// statement can never match.
			if len(s.Action) > 0 && c.conditions(&s) && c.resources(&s) {
				c.out = append(c.out, s)
			}
		}
	}
	return c.corrected()
}

// isWrittenByHand reports whether a statement has a form that no import writes.
func isWrittenByHand(s Statement) bool {
	isOtherService := func(a string) bool { return a != "*" && !strings.HasPrefix(a, "s3:") }
	if len(s.NotAction) > 0 || slices.ContainsFunc(s.Action, isOtherService) || slices.Contains(s.Resource, "*") {
		return true
	}

	// An import writes actions that MinIO lacks only when it replaces a wildcard by a list of
	// actions. The shortest such list is the one for s3:Put* on objects. So a shorter list with
	// such an action was written by hand.
	const shortestList = 7
	// MinIO knows the action replicate with another meaning, so an import can have it in a short
	// list too.
	isLacking := func(a string) bool { return isOnlyInOstor(a) && a != replicate }
	return len(s.Action) < shortestList && slices.ContainsFunc(s.Action, isLacking)
}

// isOnlyInOstor reports whether ostor has an action and MinIO does not.
func isOnlyInOstor(action string) bool {
	return slices.Contains(allActions, action) && !policy.MinIOHas(action)
}

// corrected returns the translated statements as a policy. If that policy is not valid, it returns
// a policy that denies everything.
func (c *converter) corrected() json.RawMessage {
	doc := c.policy()
	if _, err := policy.ParseIdentity(doc); err != nil { // the translation has grown too long
		return Encode([]Statement{{Effect: deny, Action: texts{allS3, "iam:*"}, Resource: texts{"*"}}})
	}
	return doc
}
