package ctl

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/inspect"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
)

// inspectCodes ends the help of ostor ctl inspect and its subcommands.
const inspectCodes = `Exit codes: 0 no damage; 1 there is damage, a file cannot be read, or a newer ostor
wrote it; 2 wrong usage.`

func inspectCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "inspect",
		Short: "show and verify the files of services",
		Long: `inspect shows and verifies the files of services: logs, trees, pools, manifests, claims and the
small control files. Use it when you suspect damage. It only reads, takes no lock, and needs no
running service.

A file that a running service is writing can look damaged. If inspect reports damage in such a file,
stop the service and run the command again.

PATH is a single file, or the directory of a generation, a service or the whole store. A copy of a
file in another place works too. inspect never prints secrets.

` + inspectCodes,
	}
	cmd.AddCommand(dumpCommand(), checkCommand())
	return cmd
}

// dumpCommand returns ostor ctl inspect dump.
func dumpCommand() *cobra.Command {
	var o inspect.Options
	cmd := &cobra.Command{
		Use:   "dump PATH...",
		Short: "print the content of files",
		Long: `dump prints one line for each header, record, change, page, entry and block, with its file and
offset. Keys are quoted as in Go. Anything that it cannot decode is reported as damage.

` + inspectCodes,
		Example: `  ostor ctl inspect dump /mnt/ostor/services/0800000000000000/gen/0000000001/log-00000000
  ostor ctl inspect dump --limit 20 /mnt/ostor/services/1000000000000000
  ostor ctl inspect dump --json /mnt/ostor/volumes | jq .`,
		Args: paths,
		RunE: func(cmd *cobra.Command, args []string) error { return runInspect(cmd, o, args) },
	}
	cmd.Flags().BoolVar(&o.JSON, "json", false, "print JSON, one object a line")
	cmd.Flags().IntVar(&o.Limit, "limit", 0, "print at most `N` lines of each file; 0 = all")
	return cmd
}

// checkCommand returns ostor ctl inspect check.
func checkCommand() *cobra.Command {
	o := inspect.Options{Check: true}
	cmd := &cobra.Command{
		Use:   "check PATH...",
		Short: "verify the content of files",
		Long: `check verifies every header, record, page and block in PATH. For each damaged spot, it prints the
location, what it expected, and what it found.

If PATH contains the whole directory of a service, check also reads the log and the tree together,
as the service does when it starts. It then reports missing records, entries that it cannot decode,
and used blocks that belong to no object.

Leftovers that nothing refers to, such as the torn end of a log, are reported as notes, not as
damage. Data that a newer version of ostor wrote is reported with the kind "newer".

` + inspectCodes,
		Example: `  ostor ctl inspect check /mnt/ostor
  ostor ctl inspect check /mnt/ostor/services/1000000000000000
  ostor ctl inspect check --json copy-of-a-log-segment`,
		Args: paths,
		RunE: func(cmd *cobra.Command, args []string) error { return runInspect(cmd, o, args) },
	}
	cmd.Flags().BoolVar(&o.JSON, "json", false, "print JSON, one object a line")
	return cmd
}

// paths checks that all arguments are existing files or directories.
func paths(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return fault.New(fault.Invalid, "name a file or directory")
	}
	for _, a := range args {
		if _, err := os.Stat(a); err != nil {
			return err
		}
	}
	return nil
}

// runInspect runs inspect dump or inspect check on the paths in args. Only a check shows a progress
// bar.
func runInspect(cmd *cobra.Command, o inspect.Options, args []string) error {
	bar := &progress.Bar{}
	if o.Check {
		limitMemory()
		bar = progress.Start(cmd.ErrOrStderr(), "check", progress.Bytes)
		defer bar.Finish()
	}
	o.Began = func(file string) { bar.Title("check " + filepath.Base(file)) }
	if bar.Shown() {
		// BytesRead counts for the whole process, so the total includes what it has already read.
		const isFinal = true // the total is not just a lower bound, so the bar may estimate the end
		bar.SetTotal(inspect.BytesRead()+inspect.Allocated(args), isFinal)
		bar.Follow(inspect.BytesRead)
	}
	s, err := inspect.Run(cmd.Context(), bar.Above(cmd.OutOrStdout()), args, o)
	if err != nil {
		return err
	}
	return s.Err()
}
