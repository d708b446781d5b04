// Command ostor serves S3 from a directory, with everything in one process: `ostor serve DIR`. It
// also contains all other commands, for `ostor ctl ...` and for links with their names.
package main

import (
	"os"
	"runtime"

	"ostor/cmd/internal/program"
	"ostor/cmd/internal/toolbox"
	"ostor/cmd/internal/unitguard"
	"ostor/internal/cli"
)

// init pins main to the main thread, which cli.MainOf needs for its handling of signals.
func init() { runtime.LockOSThread() }

func main() {
	// The same binary also serves as the tools of the container image, and as the check of the
	// passphrase that the systemd units run (package unitguard).
	if code, ok := toolbox.Run(os.Args); ok {
		os.Exit(code)
	}
	if len(os.Args) > 1 && os.Args[1] == unitguard.Flag {
		os.Exit(unitguard.Run(os.Args[2:], os.Stderr))
	}
	root, line := program.Select(os.Args)
	os.Args = line
	cli.MainOf(root, program.All)
}
