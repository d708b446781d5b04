package serve

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor/cmd/internal/config"
	"ostor/gateway"
	"ostor/internal/cli"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/s3client/profile"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
	"ostor/migrate"
)

func migrateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "migrate SOURCE",
		Short: "copy buckets from MinIO, its drive, another S3 store or a folder",
		Long: `migrate copies the buckets of another store into ostor, with all versions, delete markers, metadata,
tags and locks. Version ids, times and ETags stay the same. Then it copies the configuration of each
bucket, compares the two stores, and lists what differs or what ostor cannot hold. You can stop it
at any time. Run the same command again to continue.

SOURCE is one of these:

- The URL of an S3 endpoint.
- The directory of a stopped MinIO with a single drive. migrate then copies the users and quotas
  too. Set MINIO_ROOT_USER, MINIO_ROOT_PASSWORD and MINIO_KMS_SECRET_KEY as they were set for MinIO.
- A folder of plain files. Each directory in the folder becomes a bucket. To copy the whole folder
  into one bucket, use --into.

For ostor, migrate needs the keys of a system account, which becomes the owner of the buckets. Name
a profile in ~/.aws with --aws-profile, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. If you
use --iam and ostor runs with MinIO's root key, the account with that key becomes the owner instead.

For the source, name a profile with --source-profile, or set SOURCE_ACCESS_KEY_ID and
SOURCE_SECRET_ACCESS_KEY. Otherwise migrate asks for the keys. If a server uses a private
certificate authority, set AWS_CA_BUNDLE, or set ca_bundle in that server's profile.

MinIO removes abandoned multipart uploads by itself. If ostor has no customers and no objects yet,
migrate gives it MinIO's value for that, in the setting ostor.abandoned_uploads.seconds. Otherwise
it prints the command that does so. It also names the defaults of MinIO that ostor does not have.

With --follow, migrate keeps running after the first copy. It copies what changes at the source, and
deletes what is deleted there. MinIO reports its changes, so they arrive within seconds. With other
stores, migrate finds the changes by listing the source repeatedly.

To switch over, stop the applications that write to the source, and press Ctrl-C. migrate then
compares all keys one last time, copies the differences, and exits. A second Ctrl-C ends it at once.
The guide is docs/migration.md.

Exit codes: 0 everything is copied; 1 an object or a user is missing or different, or it failed;
2 wrong usage.`,
		Example: `  ostor migrate http://minio:9000 --dry-run                      count, and list what will not fit
  ostor migrate http://minio:9000 --to http://127.0.0.1:9000     copy all buckets
  ostor migrate http://minio:9000 --to http://127.0.0.1:9000 --iam myminio-iam-info.zip   users, too
  ostor migrate https://s3.amazonaws.com --source-profile aws --aws-profile ostor --bucket photos
  ostor migrate http://minio:9000 --to http://127.0.0.1:9000 --follow
  ostor migrate http://minio:9000 --to http://127.0.0.1:9000 --compare --read-back   after the switch
  ostor migrate /mnt/minio --dry-run                             read a drive, and list what is damaged
  ostor migrate ~/Pictures --into photos --to http://127.0.0.1:9000`,
		Args: cobra.ExactArgs(1),
	}
	var o migrateOptions
	f := cmd.Flags()
	f.StringVar(&o.to, "to", "", "endpoint `URL` of ostor (default: endpoint_url of the profile, or AWS_ENDPOINT_URL)")
	f.StringVar(&o.profile, "profile", "", "`NAME` of the profile with the keys of a system account of ostor")
	config.Rename(f, "profile", "aws-profile")
	f.StringVar(&o.sourceProfile, "source-profile", "", "`NAME` of the profile with the keys of the source")
	f.StringVar(&o.sourceRegion, "source-region", "", "`REGION` of the source (default us-east-1)")
	f.StringArrayVar(&o.buckets, "bucket", nil,
		"copy only this `BUCKET`, even if it has another owner; may be repeated")
	f.StringVar(&o.into, "into", "", "copy a whole folder into this `BUCKET`")
	f.IntVar(&o.workers, "workers", 16, "how many objects to copy at the same time")
	f.BoolVar(&o.dryRun, "dry-run", false, "change nothing: count, and list what will not fit")
	f.BoolVar(&o.compare, "compare", false, "change nothing: only compare both stores")
	f.BoolVar(&o.anyETag, "any-etag", false, "also copy objects whose ETag does not match the MD5 of their bytes")
	f.BoolVar(&o.readBack, "read-back", false, "read all copies again at the end, and compare their bytes")
	f.BoolVar(&o.acls, "acls", false,
		"also copy ACLs that let everybody, or every account, read. MinIO has no ACLs")
	f.BoolVar(&o.follow, "follow", false, "keep running, and copy what changes at the source")
	f.DurationVar(&o.every, "every", 10*time.Second, "with --follow: time between two reports, or between the "+
		"beginnings of two listings of a source that does not report its changes")
	f.StringVar(&o.state, "state", "",
		"`FILE` that records the progress of the copy (default: one in ~/.local/state/ostor)")
	f.StringVar(&o.iam, "iam", "", "first import the users, groups and policies in `FILE`, which "+
		"\"mc admin cluster iam export\" has written")
	f.BoolVar(&o.json, "json", false, "print each finding and the report as one line of JSON")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := runMigrate(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), args[0], &o)
		// Add advice to errors that come from an AWS profile, or from an unknown CA.
		for _, p := range o.loaded {
			err = p.Explain(err)
		}
		if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
			return fmt.Errorf("%w; add its CA to the file in AWS_CA_BUNDLE, or without that variable name the CA "+
				"with ca_bundle in the profile of that server", err)
		}
		return err
	}
	return cmd
}

// migrateOptions has the flags of ostor migrate, and what the command finds out while it runs.
type migrateOptions struct {
	to, profile, sourceProfile, sourceRegion, state string
	iam, into                                       string
	buckets                                         []string
	workers                                         int
	every                                           time.Duration
	dryRun, compare, readBack, acls, follow, json   bool
	anyETag                                         bool

	loaded   []*profile.Profile // the AWS profiles in use, which can explain errors
	ostorCAs *x509.CertPool     // the CAs of the target; nil = the system's CAs
	drive    *miniodrive.Drive  // nil = the source is a server

	// uploadExpiry is the value of MinIO's variable MINIO_API_STALE_UPLOADS_EXPIRY. It is used only
	// if the source is a drive.
	uploadExpiry string
}

// runMigrate does the work of ostor migrate: it opens the source and the target, and copies the
// users and the buckets.
func runMigrate(ctx context.Context, out, errOut io.Writer, source string, o *migrateOptions) error {
	if o.workers < 1 || o.every < time.Second {
		return cli.Usage(fault.New(fault.Invalid, "--workers must be at least 1, and --every at least 1s"))
	}
	if countTrue(o.dryRun, o.compare, o.follow) > 1 {
		return cli.Usage(fault.New(fault.Invalid, "--dry-run, --compare and --follow exclude each other"))
	}
	m := &migrate.Migration{Buckets: o.buckets, Workers: o.workers, ReadBack: o.readBack, CompareOnly: o.compare,
		AnyETag: o.anyETag,
		ACLs:    o.acls, State: o.state, Check: gateway.CheckConfiguration}

	// Open the source, which is a directory or a URL, and then the target.
	var err error
	switch {
	case !strings.Contains(source, "://"):
		m.From, err = o.openDrive(source)
	case o.into != "":
		err = cli.Usage(fault.New(fault.Invalid, "--into needs a folder as the source"))
	default:
		m.From, err = openSource(ctx, source, o, errOut)
		err = cli.Usage(err)
	}
	if err != nil {
		return err
	}
	m.To, err = openTarget(ctx, o)
	if err != nil && !o.dryRun {
		return cli.Usage(err)
	}
	// A dry run goes on without a target. But if the user has named one, report a bad CA bundle, so
	// that the target is not left out silently.
	isNamed := o.to != "" || o.profile != ""
	if isNamed && errors.Is(err, profile.ErrBundle) {
		return cli.Usage(err)
	}
	if m.State == "" && !o.dryRun {
		m.State, err = stateFile(m)
		if err != nil {
			return err
		}
	}

	// endCopy sets the final expiry of uploads, and must run even if the copy fails.
	endCopy, err := o.adoptDefaults(ctx, m, out)
	if err != nil {
		return err
	}
	err = o.copyAll(ctx, out, errOut, m)
	if endErr := endCopy(); endErr != nil {
		return errors.Join(err, endErr)
	}
	return err
}

func countTrue(switches ...bool) (n int) {
	for _, isOn := range switches {
		if isOn {
			n++
		}
	}
	return n
}

// copyAll copies the users, and then the buckets.
func (o *migrateOptions) copyAll(ctx context.Context, out, errOut io.Writer, m *migrate.Migration) error {
	failed, err := o.moveUsers(ctx, m, out)
	if err != nil {
		return err
	}
	if err := copyBuckets(ctx, out, errOut, m, o); err != nil {
		return err
	}
	// Users that cannot be imported make a dry run fail only if the source is a drive.
	isDryRunOfServer := o.dryRun && o.drive == nil
	if failed == 0 || isDryRunOfServer {
		return nil
	}
	if o.dryRun {
		return fault.New(fault.Other, "not all users, groups and service accounts can be imported: the first lines "+
			"say why")
	}
	return fault.New(fault.Exists, "%d users, groups or service accounts were not imported, so their applications "+
		"will not work: the first lines say why", failed)
}

// copyBuckets copies, compares or only counts the buckets, as the flags say, and prints the
// findings and the report.
func copyBuckets(ctx context.Context, out, errOut io.Writer, m *migrate.Migration, o *migrateOptions) error {
	m.Found = func(f migrate.Finding) { printLine(out, o.json, "finding", f, f.String()) }
	title := "copying"
	if o.dryRun {
		title = "counting"
	}
	m.Bar = progress.Start(errOut, title, progress.Bytes)
	if o.follow {
		return follow(ctx, out, m, o)
	}
	run := m.Run
	if o.dryRun {
		run = m.DryRun
	}
	r, err := run(ctx)
	m.Bar.Finish()
	if err != nil {
		return stopped(ctx, err)
	}
	if o.drive != nil && !o.dryRun && !o.compare {
		if err := o.copyQuotas(ctx, m); err != nil {
			return err
		}
	}
	printLine(out, o.json, "report", r, describeReport(&r, o.dryRun))
	// Fail unless the report says that ostor has everything.
	return complete(&r)
}

// stopped returns err, or advice on how to continue if a signal has stopped the command.
func stopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fault.New(fault.Unavailable, "stopped: start the same command again to continue")
	}
	return err
}

// complete returns an error unless the report says that ostor has everything.
func complete(r *migrate.Report) error {
	if r.Failed+r.Different > 0 {
		return fault.New(fault.Other, "ostor does not have everything: the lines above say what is missing and why")
	}
	return nil
}

// follow copies the changes of the source until a signal comes, and then makes one last pass.
func follow(ctx context.Context, out io.Writer, m *migrate.Migration, o *migrateOptions) error {
	// After the first signal, another ^C ends the process at once.
	defer context.AfterFunc(ctx, func() { signal.Reset(os.Interrupt) })()
	var last migrate.Pass
	err := m.Follow(ctx, migrate.Following{Every: o.every,
		Note: func(text string) { printLine(out, o.json, "note", text, text) },
		Behind: func(b migrate.Behind) {
			text := fmt.Sprintf("%d objects to copy, newest change %s ago", b.Waiting,
				time.Since(b.Newest).Round(time.Second))
			if b.Failed > 0 {
				text += fmt.Sprintf(" (%d failed, and are tried again)", b.Failed)
			}
			printLine(out, o.json, "behind", b, text)
		},
		Synced: func(p migrate.Pass) {
			last = p
			printLine(out, o.json, "synced", p, describePass(&p))
		}})
	m.Bar.Finish()
	if errors.Is(err, context.Canceled) {
		return stopped(ctx, err)
	}
	if err != nil {
		return err
	}
	return complete(&last.Report)
}

// describePass returns the text about one pass of --follow over all keys.
func describePass(p *migrate.Pass) string {
	took := p.Took.Round(time.Second)
	if took == 0 {
		took = p.Took.Round(time.Millisecond)
	}
	text := fmt.Sprintf("compared %d keys in %s: %d versions copied, %d deleted", p.Keys, took, p.Copied, p.Deleted)
	if p.Failed > 0 {
		return fmt.Sprintf("%s, %d keys failed", text, p.Failed)
	}
	if p.Different > 0 {
		return fmt.Sprintf("%s, %d are different", text, p.Different)
	}
	return text + "\nostor has everything that was written before " + p.Since.Format(time.RFC3339)
}

// printLine prints text, or with asJSON the object {kind: v}.
func printLine(w io.Writer, asJSON bool, kind string, v any, text string) {
	if asJSON {
		b, _ := json.Marshal(map[string]any{kind: v}) // This cannot fail: v has only texts and numbers.
		text = string(b)
	}
	_, _ = fmt.Fprintln(w, escape.Text(text))
}

// describeReport returns the summary that ostor migrate prints at its end.
func describeReport(r *migrate.Report, dryRun bool) string {
	size := fmt.Sprintf("%d buckets, %d keys, %d versions, %s", r.Buckets, r.Keys, r.Versions,
		parse.FormatTotal(r.Bytes))
	if dryRun {
		return fmt.Sprintf("the source has %s; %d things need attention", size, r.Findings)
	}
	text := fmt.Sprintf("compared %s: ", size)
	if r.Different == 0 {
		text += "both stores have the same"
	} else {
		text += fmt.Sprintf("%d are different", r.Different)
	}
	if r.Newer > 0 {
		text += fmt.Sprintf(", but clients have written %d newer objects to ostor, which stay", r.Newer)
	}
	text += fmt.Sprintf("\ncopied %d versions", r.Copied)
	if r.Failed > 0 {
		text += fmt.Sprintf("; %d keys failed", r.Failed)
	}
	if other := r.Findings - r.Failed - r.Different; other > 0 {
		text += fmt.Sprintf("; other findings above: %d", other)
	}
	return text
}

// openSource returns the source with its keys. The keys are never taken from arguments, because
// arguments show in the list of processes and in the history of the shell.
func openSource(ctx context.Context, endpoint string, o *migrateOptions, prompt io.Writer) (*migrate.Store, error) {
	if o.sourceProfile != "" {
		p, err := profile.Load(ctx, o.sourceProfile)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "--source-profile")
		}
		if _, err := p.Keys(ctx); err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "find the keys in the profile of the source")
		}
		o.loaded = append(o.loaded, p)
		return migrate.NewStoreWithCAs(endpoint, cmp.Or(o.sourceRegion, p.Region), p.Bundle().WithSystem(), keysOf(p))
	}

	// Without a profile, take the keys from the environment, or else ask for them on the terminal.
	bundle, err := profile.BundleOfEnvironment()
	if err != nil {
		return nil, err
	}
	k := migrate.Keys{AccessKey: parse.Line(os.Getenv("SOURCE_ACCESS_KEY_ID")),
		SecretKey:    parse.Line(os.Getenv("SOURCE_SECRET_ACCESS_KEY")),
		SessionToken: parse.Line(os.Getenv("SOURCE_SESSION_TOKEN"))}
	if k.AccessKey == "" || k.SecretKey == "" {
		if !term.IsTerminal(int(os.Stdin.Fd())) {
			return nil, fault.New(fault.Invalid, "the keys of the source are missing: set SOURCE_ACCESS_KEY_ID and "+
				"SOURCE_SECRET_ACCESS_KEY, or name a profile with --source-profile")
		}
		_, _ = fmt.Fprintf(prompt, "Access key of %s: ", endpoint)
		k.AccessKey, err = parse.SecretLine(os.Stdin)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "read the access key")
		} else if k.AccessKey == "" {
			return nil, fault.New(fault.Invalid, "the access key is empty")
		}
		_, _ = fmt.Fprint(prompt, "Secret key: ")
		b, err := cli.ReadPassword(os.Stdin)
		_, _ = fmt.Fprintln(prompt)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "read the secret key")
		}
		k.SecretKey = strings.TrimSpace(string(b))
	}
	return migrate.NewStoreWithCAs(endpoint, o.sourceRegion, bundle.WithSystem(),
		func(context.Context) (migrate.Keys, error) { return k, nil })
}

// openTarget returns the ostor into which the command copies. It finds the keys in the same way as
// ostor admin does.
func openTarget(ctx context.Context, o *migrateOptions) (*migrate.Store, error) {
	p, err := profile.Load(ctx, o.profile)
	if err != nil {
		return nil, err
	}
	o.loaded = append(o.loaded, p)
	o.ostorCAs = p.Bundle().WithSystem()
	endpoint := o.to
	if endpoint == "" {
		endpoint, err = p.Endpoint(ctx)
		if err != nil {
			return nil, err
		}
	}
	if endpoint == "" {
		return nil, fault.New(fault.Invalid, "where is ostor? Name its endpoint with --to, for example "+
			"--to http://127.0.0.1:9000")
	}
	if _, err := p.Keys(ctx); err != nil {
		return nil, fault.Wrap(fault.Invalid, err,
			"find the keys of a system account of ostor: set AWS_ACCESS_KEY_ID "+
				"and AWS_SECRET_ACCESS_KEY, or name a profile with --aws-profile")
	}
	return migrate.NewStoreWithCAs(endpoint, p.Region, o.ostorCAs, keysOf(p))
}

// keysOf returns a function that gets the current keys of an AWS profile.
func keysOf(p *profile.Profile) func(context.Context) (migrate.Keys, error) {
	return func(ctx context.Context) (migrate.Keys, error) {
		k, err := p.Keys(ctx)
		return migrate.Keys(k), err
	}
}

// stateFile returns the default file for the progress of a copy. Each pair of source and target has
// its own.
func stateFile(m *migrate.Migration) (string, error) {
	dir := os.Getenv("XDG_STATE_HOME")
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fault.Wrap(fault.Invalid, err, "find a place for the state: name one with --state")
		}
		dir = filepath.Join(home, ".local", "state")
	}
	sum := sha256.Sum256([]byte(m.From.String() + " " + m.To.String()))
	return filepath.Join(dir, "ostor", "migrate-"+hex.EncodeToString(sum[:6])+".json"), nil
}
