package integration

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// ownFiles lists the source files that may read a file without a size limit. They read only files
// of the operating system, or files that ostor alone names and writes.
var ownFiles = []string{"cmd/internal/serve/health.go", "daemon/boot.go", "daemon/host.go", "daemon/membership.go",
	"daemon/missingmount.go", "daemon/remount.go", "discovery/cfgd/files.go", "internal/iam/sso/withdraw_files.go",
	"internal/base/mountinfo/mountinfo.go", "internal/mounts/client.go"}

// TestReadsHaveLimits checks that the product has no calls that read a file of any size into
// memory.
func TestReadsHaveLimits(t *testing.T) {
	t.Parallel()
	const unlimited = `os\.ReadFile\(|LoadX509KeyPair\(|(Read|Merge)InConfig\(|LoadDefaultConfig\(|` +
		`io\.ReadAll\((f|file|in|[^)]*[Ss]tdin(\(\))?)\)`
	out, err := exec.Command("git", "-C", "..", "grep", "--untracked", "-nE", unlimited, "--", "*.go", ":!*_test.go",
		":!integration", ":!internal/tools", ":!internal/testkit", ":!fsbackend/fstest").Output()
	if err != nil {
		t.Skipf("this is no git checkout: %v", err)
	}

	// Besides the files in ownFiles, allow reads of /proc and /etc, the loading of AWS profiles by
	// package profile, and the gateway's calls of ReadAll.
	limited := regexp.MustCompile(`"/(proc|etc)/|^internal/s3client/profile/.*LoadDefaultConfig|^gateway/.*ReadAll`)
	for line := range strings.Lines(string(out)) {
		if file, _, _ := strings.Cut(line, ":"); !slices.Contains(ownFiles, file) && !limited.MatchString(line) {
			t.Errorf("use parse.ReadFile, which has a limit and ends at a signal:\n%s", line)
		}
	}
}
