// Package serve has the flags and the output of the command ostor.
package serve

import (
	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/service"
	"ostor/internal/cli"
)

// Command returns ostor.
func Command() *cobra.Command {
	root := &cobra.Command{
		Use:   "ostor",
		Short: "an S3-compatible object store in a directory",
		Long: `ostor keeps S3 buckets and objects in the files of one directory: on a laptop, or on the mount of a
cluster file system.

` + cli.ExitCodes,
		Example: `  ostor serve ./data                serve S3 on http://127.0.0.1:9000
  ostor status ./data               is the store healthy?
  ostor trace ./data                show requests, and why they fail or are slow
  ostor apply ./data store.yaml     make the buckets, users and keys that a file lists
  ostor backup ./data ./backup      save a snapshot of everything
  ostor restore ./backup ./new      bring the store back
  ostor account list ./data         list the accounts, the largest first`,
	}
	serve, server := serveCommand(), serverCommand()
	root.AddCommand(serve, server, initCommand(), config.Command(serve, server, service.Agent(), service.Gateway()),
		migrateCommand(), healthCommand())
	return config.WarnOfVariables(cli.TakeMount(root))
}
