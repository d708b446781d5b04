package ctl

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"ostor/internal/fault"
	"ostor/internal/progress"
)

const inspectCodes = `Exit codes: 0 all is well; 1 there is damage, a file cannot be read, or a newer ostor
wrote it; 2 wrong usage.`

// options of dump and check.
type options struct {
	json  bool
	limit int // lines per file of a dump; 0 = all
	check bool
}

func inspectCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "inspect",
		Short: "show and verify the files of services",
		Long: `inspect shows and verifies the files of services: logs, trees, pools, manifests, claims and the small
control files. It only reads, takes no lock, and needs no running service. If the service of a file
runs, damage can be a file that is being written: run the command again when the service is stopped.

A PATH is a file, which may be a copy in another place, or the directory of a generation, a service
or the whole store. Secrets are never printed.

` + inspectCodes,
	}
	cmd.AddCommand(dumpCommand(), checkCommand())
	return cmd
}

func dumpCommand() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "dump PATH...",
		Short: "print the content of files",
		Long: `dump prints one line for each header, record, change, page, entry and block, with its file and
offset. Keys are quoted as in Go. It prints as damage what it cannot decode.

` + inspectCodes,
		Example: `  ostor-ctl inspect dump /mnt/ostor/services/0800000000000000/gen/0000000001/log-00000000
  ostor-ctl inspect dump --limit 20 /mnt/ostor/services/1000000000000000
  ostor-ctl inspect dump --json /mnt/ostor/volumes | jq .`,
		Args: paths,
		RunE: func(cmd *cobra.Command, args []string) error { return run(cmd, o, args) },
	}
	cmd.Flags().BoolVar(&o.json, "json", false, "print JSON, one object a line")
	cmd.Flags().IntVar(&o.limit, "limit", 0, "print at most `N` lines of each file; 0 = all")
	return cmd
}

func checkCommand() *cobra.Command {
	o := options{check: true}
	cmd := &cobra.Command{
		Use:   "check PATH...",
		Short: "verify the content of files",
		Long: `check verifies every header, record, page and block. For each damage it prints the place, what should
be there, and what is there.

If PATH contains the whole directory of a service, check also reads the log and the tree together, as
a start of the service does. It reports missing records, entries that do not decode, and used blocks
without their object. Leftovers that nothing refers to, such as a torn end of a log, are notes and not
damage. What a newer ostor wrote is no damage either: its lines have the kind "newer".

` + inspectCodes,
		Example: `  ostor-ctl inspect check /mnt/ostor
  ostor-ctl inspect check /mnt/ostor/services/1000000000000000
  ostor-ctl inspect check --json copy-of-a-log-segment`,
		Args: paths,
		RunE: func(cmd *cobra.Command, args []string) error { return run(cmd, o, args) },
	}
	cmd.Flags().BoolVar(&o.json, "json", false, "print JSON, one object a line")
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

// run runs dump and check.
func run(cmd *cobra.Command, o options, args []string) error {
	bar := &progress.Bar{}
	if o.check {
		limitMemory()
		bar = progress.Start(cmd.ErrOrStderr(), "check", progress.Bytes)
		defer bar.Finish()
	}
	r := newReport(bar.Above(cmd.OutOrStdout()), o)
	in := &inspector{ctx: cmd.Context(), report: r, check: o.check, services: make(map[string]*service)}
	in.began = func(file string) { bar.Title("check " + filepath.Base(file)) }
	if bar.Shown() {
		bar.SetTotal(inspectedBytes.Load()+allocated(args), true)
		bar.Follow(inspectedBytes.Load)
	}
	for _, a := range args {
		if err := in.path(a); err != nil {
			_ = r.flush()
			return err
		}
	}
	if o.check {
		r.summary()
	}
	if err := r.flush(); err != nil {
		return err
	}
	if r.damages > 0 {
		return fault.New(fault.Corrupt, "%s", plural(r.damages, "damaged place"))
	}
	if r.newer > 0 {
		return fault.Wrap(fault.NotSupported, fault.ErrNewer, "cannot read %s", plural(r.newer, "place"))
	}
	return nil
}

// allocated returns how much space files and directories take. It is an estimate: what cannot be
// read counts as nothing.
func allocated(paths []string) (bytes int64) {
	for _, p := range paths {
		_ = filepath.WalkDir(p, func(_ string, d fs.DirEntry, _ error) error {
			if d == nil || !d.Type().IsRegular() {
				return nil
			}
			if info, err := d.Info(); err == nil {
				if st, ok := info.Sys().(*syscall.Stat_t); ok {
					bytes += min(info.Size(), st.Blocks*512)
				}
			}
			return nil
		})
	}
	return bytes
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
