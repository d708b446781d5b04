//go:build linux

package upgrade

import (
	"os/exec"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
)

// history stores one hour of usage history, with the traffic up to the store's last stop. After the
// upgrade, the history of a user must outlive their bucket.
func history(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).createBucket()
	c.put("key", content("history", 4321))

	// A helper program records the current hour in the usage history, without waiting for the hour
	// to end. It runs with the environment of ostor's programs.
	record := c.store.rig.Command("ostor")
	record.Path = buildHistory(c)
	if out, err := record.CombinedOutput(); err != nil {
		c.Fatalf("%s: %v\n%s", record, err, out)
	}

	// Ask for a period around the present, so that it includes the recorded hour.
	hours := func(n time.Duration) string { return time.Now().UTC().Add(n * time.Hour).Format(time.RFC3339) }
	target := api + "/usage-history?from=" + hours(-2) + "&to=" + hours(3)
	c.manager().await(200, "GET "+target+"&bucket="+c.bucket, `"bytes":4321`)
	c.manager().askAll(target, target+"&bucket="+c.bucket, target+"&user="+c.user.id)
	return func() {
		c.manage("delete-bucket", "-b", c.bucket)
		c.manager().await(200, "GET "+target+"&user="+c.user.id, `"bytes":4321`)
	}
}

// buildHistory builds the program testdata/history against the source of the store's release, and
// returns its path.
func buildHistory(c client) string {
	const source = "testdata/history/main.go"
	if c.store.release != unreleased {
		return c.store.release.Build(c.T, source)
	}
	program := c.store.path("history")
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", program, "integration/upgrade/"+source)
	// Build in the root of the repository, so that Go's cache already has the packages that make
	// has compiled.
	build.Dir = releases.Root(c.T)
	harness.Run(c.T, build)
	return program
}
