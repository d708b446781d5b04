package iam

import (
	"fmt"
	"strings"
	"testing"
)

// TestLimitsOfSessionTags checks the limits of AssumeRole on session tags: 50 tags, keys of 128 and
// values of 256 characters, and their total size.
func TestLimitsOfSessionTags(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	s.run("alice CreateRole RoleName=r AssumeRolePolicyDocument=<<Allow sts:* AWS=$alice>> > r")

	// assume returns a script line that assumes the role with this many tags of these lengths.
	assume := func(tags, keyLength, valueLength int) string {
		var line strings.Builder
		for i := 1; i <= tags; i++ {
			// The key of each tag is its number, padded with zeros to keyLength.
			fmt.Fprintf(&line, " Tags.member.%d.Key=%0*d Tags.member.%[1]d.Value=%[4]s", i, keyLength, i,
				strings.Repeat("v", valueLength))
		}
		return "alice AssumeRole RoleArn=$r_arn" + line.String()
	}
	// The first line and the third are at the limits, and the keys from the first must work. Each
	// of the last four exceeds one limit: the number of tags, the length of a key, the length of a
	// value, and the total size.
	s.run(assume(50, 30, 70)+" > full", "full GetCallerIdentity", assume(1, 128, 256),
		assume(51, 2, 1)+" -> ValidationError", assume(1, 129, 1)+" -> ValidationError",
		assume(1, 1, 257)+" -> ValidationError", assume(50, 128, 256)+" -> PackedPolicyTooLarge")
}
