package s3admin

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/internal/text/parse"
)

func setReplicationTarget(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use: "set-replication-target -b BUCKET --to BUCKET --endpoint URL --access-key KEY --secret-file FILE " +
			"[-V ID]",
		Short: "store the endpoint and keys of a destination on another S3 server",
		Long: `set-replication-target stores the endpoint and the keys with which gateways reach a bucket on
another S3 server. Run it before you name that bucket as a destination in PutBucketReplication. The
command checks that the server answers, and that the bucket has versioning. The secret key cannot be
read back later.`,
		Example: "  ostor admin set-replication-target -b photos --to photos-copy \\\n" +
			"    --endpoint https://s3.example.com --access-key AKIAEXAMPLE --secret-file - < secret",
	})
	name := s.withBucket()
	var destination admin.ReplicationTarget
	s.Flags().StringVar(&destination.Bucket, "to", "", "`BUCKET` on the other server")
	s.Flags().StringVar(&destination.Endpoint, "endpoint", "", "`URL` of the other server")
	s.Flags().StringVar(&destination.AccessKey, "access-key", "", "`KEY` that may write to that bucket")
	file := s.Flags().String("secret-file", "", "`FILE` with the secret of the key; - is the standard input")
	for _, flag := range []string{"to", "endpoint", "access-key", "secret-file"} {
		s.require(flag)
	}
	return s.run(func(ctx context.Context, c *client) error {
		secret, err := readInput(s.InOrStdin(), *file, parse.SecretLimit)
		if err != nil {
			return err
		}
		destination.SecretKey = strings.TrimSpace(string(secret))
		_, err = call[struct{}](ctx, c, "PUT", "/buckets/"+url.PathEscape(*name)+"/replication-target", destination)
		return err
	})
}

func replicateBucket(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "replicate-bucket -b BUCKET [--after KEY] [-V ID]",
		Short: "replicate the objects that have no copies yet",
		Long: `replicate-bucket starts the replication of objects that were written before the bucket had
replication rules, including their old versions. It also retries objects whose status is FAILED.
Gateways begin to copy within a minute.

If a destination already has a version of an object, it does not get that object's older versions,
unless their status is FAILED.

The command prints its progress. If it is interrupted, run it again, or use --after to continue
after a key.`,
		Example: "  ostor admin replicate-bucket -b photos",
	})
	s.slow = true
	name := s.withBucket()
	after := s.Flags().String("after", "", "begin after this `KEY`")
	return s.run(func(ctx context.Context, c *client) error {
		// Each request handles one page of the bucket, and says after which key the next page
		// begins.
		var total admin.ReplicationPage
		for next := *after; ; {
			page, err := call[admin.ReplicationPage](ctx, c, "POST",
				"/buckets/"+url.PathEscape(*name)+"/replicate?after="+url.QueryEscape(next), nil)
			if err != nil {
				return err
			}
			total.Objects += page.Objects
			total.Copied += page.Copied
			next = page.Next
			if next == "" {
				break
			}
			fmt.Fprintf(s.ErrOrStderr(), "%d of %d versions need a copy, up to %q\n", total.Copied, total.Objects, next)
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), total)
		}
		_, err := fmt.Fprintf(s.OutOrStdout(), "%d of %d versions need a copy\n", total.Copied, total.Objects)
		return err
	})
}
