// Package serve has the flags and the output of the command ostor.
package serve

import (
	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/internal/cli"
)

// Command returns ostor.
func Command() *cobra.Command {
	root := &cobra.Command{
		Use:   "ostor",
		Short: "an S3-compatible object store in a directory",
		Long: `ostor is an object store with the S3 API. It keeps buckets and objects in the files of one
directory, which can be on a local disk or on a cluster file system. The commands call this
directory DIR.

To try ostor, run the first example below, and follow docs/tutorial.md.

` + cli.ExitCodes,
		Example: `  ostor serve ./data                serve S3 on http://127.0.0.1:9000
  ostor status ./data               is the store healthy?
  ostor trace ./data                show requests, and why they fail or are slow
  ostor backup ./data ./backup      save a snapshot of everything
  ostor help backup                 show the flags and examples of a command`,
	}
	root.AddCommand(serveCommand(), serverCommand(), initCommand(), config.Command(), migrateCommand(), healthCommand())
	return config.WarnOfVariables(cli.TakeMount(root))
}
