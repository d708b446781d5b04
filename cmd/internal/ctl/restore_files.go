package ctl

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/text/escape"
)

func restoreFilesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore-files [DIR]",
		Short: "put back small files that were damaged while ostor ran",
		Long: `restore-files puts back the small files of the store in DIR (or OSTOR_MOUNT) that were damaged or
removed while ostor ran, such as the cluster key or the descriptor of a volume. A process that
notices such damage saves the right content in control/rescued, and ostor status reports it.

The command works while ostor runs, and also after a start has failed. It keeps the bytes that it
overwrites in control/rescued. You may remove those files when all is well again.

` + exitCodes,
		Example: `  ostor ctl restore-files /mnt/cluster/ostor`,
		Args:    cobra.MaximumNArgs(1),
	}
	out := addResult(cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		dir, err := config.DirArg(args)
		if err != nil {
			return err
		}
		// Do not use openCluster here. It looks for a volume, whose descriptor may be the damaged
		// file.
		fsys, err := fsbackend.NewOS(dir)
		if err != nil {
			return err
		}
		damaged, err := discovery.RescuedFiles(fsys)
		if err != nil {
			return err
		}
		restored := []string{}
		var text strings.Builder
		var failures error
		for _, r := range damaged {
			replaced, err := r.Restore(fsys)
			if err != nil {
				failures = errors.Join(failures, err)
				continue
			}
			restored = append(restored, r.Name)
			escape.Printf(&text, "restored %s\n", r.Name)
			if replaced != "" {
				escape.Printf(&text, "  its damaged bytes are in %s\n", replaced)
			}
		}
		if len(damaged) == 0 {
			text.WriteString("no file needs to be restored\n")
		}
		return errors.Join(failures, discovery.RemoveNeedlessCopies(fsys),
			out.print(fields{"restored": restored}, "%s", text.String()))
	}
	return cmd
}
