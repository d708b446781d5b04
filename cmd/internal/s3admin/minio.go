package s3admin

import (
	"bytes"
	"context"
	"os"

	"github.com/spf13/cobra"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
	"ostor/migrate/iam"
)

func importMinIO(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "import-minio-users {-e ADDRESS | -i ID} -f FILE [--root NAME] [--update] [--dry-run] [-V ID]",
		Short: "import users, groups, policies and access keys from MinIO",
		Long: `import-minio-users copies the users, groups and policies of a MinIO server into ostor. The users
keep their access keys, secret keys and rights. FILE is the export that "mc admin cluster iam
export" has written.

With -e or -i, name the account that owns the buckets you copied from MinIO. All imported users
become users of that account. The command prints where the result differs from MinIO, and why.

The command never changes users that it did not import. If you run it again, it leaves earlier
imports as they are, unless you add --update.

The export does not contain MinIO's root user. To import the root user's service accounts, give its
name with --root. If you also set MINIO_ROOT_PASSWORD, the root access key is imported too.`,
		Example: `  mc admin cluster iam export myminio
  ostor admin import-minio-users -e customer@example.com -f myminio-iam-info.zip --dry-run
  ostor admin import-minio-users -e customer@example.com -f myminio-iam-info.zip --root minioadmin`,
	}).withUser()
	file := s.Flags().StringP("file", "f", "", "`FILE` with the export; - is the standard input")
	root := s.Flags().String("root", "", "`NAME` (access key) of MinIO's root user")
	update := s.Flags().Bool("update", false, "change what was imported before, if it is different now")
	dryRun := s.Flags().Bool("dry-run", false, "only show what an import would do")
	s.require("file")
	s.slow = true
	return s.run(func(ctx context.Context, c *client) error {
		b, err := parse.ReadInput(*file, s.InOrStdin(), parse.ExportLimit)
		if err != nil {
			return fault.Wrap(fault.Invalid, err, "read the input")
		}
		export, err := iam.Read(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			return err
		}
		o := iam.Options{Root: *root, Update: *update, DryRun: *dryRun,
			RootSecret: parse.Line(os.Getenv("MINIO_ROOT_PASSWORD"))}
		o.Owner, err = s.userID(ctx, c)
		if err != nil {
			return err
		}
		report, err := iam.Import(ctx, c.do, export, o)
		if err != nil {
			return err
		}
		if *s.asJSON {
			err = writeJSON(s.OutOrStdout(), report)
		} else {
			err = report.Print(s.OutOrStdout(), *dryRun)
		}
		if failed := report.Failed(); err == nil && failed > 0 {
			err = fault.New(fault.Exists, "%d of them were not imported: the report says why", failed)
		}
		return err
	})
}
