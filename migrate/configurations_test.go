package migrate

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"ostor/internal/testkit/must"
)

// TestMigrationDecidesOnEveryConfiguration makes the author of a new configuration of buckets
// decide whether a migration copies it. A migration loses a configuration that it does not know,
// and does not report that.
func TestMigrationDecidesOnEveryConfiguration(t *testing.T) {
	t.Parallel()
	copiedSeparately := []string{"acl", "object-lock", "policy", blockName, "versioning"}
	onlyReported := []string{"inventory", "logging", "replication"}
	ignored := []string{"accelerate", "analytics", "intelligent-tiering", "metrics"}
	decided := slices.Concat(configurations, copiedSeparately, onlyReported, ignored)

	// The pattern matches only rows that name an IAM action. That leaves out the operations that
	// the gateway does not implement.
	putOperation := regexp.MustCompile(`request: "PUT /bucket\?([\w-]+)".*\n.*needs:`)
	source := must.Get(os.ReadFile("../gateway/operations.go"))
	matches := putOperation.FindAllStringSubmatch(string(source), -1)
	if len(matches) < len(decided) {
		t.Errorf("found only %d of %d configurations in gateway/operations.go", len(matches), len(decided))
	}
	for _, match := range matches {
		if !slices.Contains(decided, match[1]) {
			t.Errorf("should a migration copy ?%s? If so, add it to configurations in migrate/buckets.go. Otherwise "+
				"add it to this test, and to the exceptions in docs/reference/migration.md", match[1])
		}
	}
}
