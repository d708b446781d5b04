//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/shortdir"
)

// TestTutorial runs the commands of docs/tutorial.md in one shell, which also starts and stops the
// store. They must print what the page shows.
func TestTutorial(t *testing.T) {
	t.Parallel()
	needClients(t)
	b, err := os.ReadFile("../../docs/tutorial.md")
	must.Succeed(t, err)
	home := t.TempDir()
	local := shortdir.New(t)
	address := harness.FreeAddress(t)
	page := readPage(t, strings.NewReplacer(
		"127.0.0.1:9000", address,
		// The page waits for the server in a loop, which would go on for ever if the server exits.
		// Make the loop fail then.
		"do sleep 1;", "do kill -0 $! || { cat ostor.log; exit 1; }; sleep 1;",
		// Accept the status "degraded", which the store has if the test's disk is nearly full.
		"ostor status data\n", "ostor status data || [ $? = 1 ]\n",
		"All is well.\n", "...\n",
	).Replace(string(b)), home)
	// Merge standard error into the output, as a terminal does. Kill the server when the shell
	// exits, also after a failed command.
	page.commands[0] = "exec 2>&1; trap 'jobs -p | xargs -r kill' EXIT\n" + page.commands[0]
	page.run(t, home, []string{"OSTOR_LISTEN=" + address, "OSTOR_CONSOLE=127.0.0.1:0", "OSTOR_LOCAL_DIR=" + local,
		"OSTOR_RUN_DIR=" + filepath.Join(local, "run")})
}
