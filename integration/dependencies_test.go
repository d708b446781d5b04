package integration

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestS3SDKStaysInIntegration checks that only the packages below integration depend on Amazon's S3
// SDK. The SDK takes longer to compile than any other package, so it would slow a newcomer's first
// build and first tests.
func TestS3SDKStaysInIntegration(t *testing.T) {
	t.Parallel()
	const sdk = "github.com/aws/aws-sdk-go-v2/service/s3"
	list := exec.Command("go", "list", "-test", "-f", `{{.ImportPath}}:{{join .Deps " "}}`, "./...")
	list.Dir = ".."
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	users := 0
	for line := range strings.Lines(string(out)) {
		name, dependencies, _ := strings.Cut(line, ":")
		if !slices.ContainsFunc(strings.Fields(dependencies), func(d string) bool { return covers(sdk+"/...", d) }) {
			continue
		}
		users++
		if !strings.HasPrefix(name, "ostor/integration") {
			t.Errorf("%s depends on %s: use internal/s3client, or move the test below integration/", name, sdk)
		}
	}
	if users == 0 {
		t.Errorf("no package depends on %s, want at least the tests in integration/sdk", sdk)
	}
}
