// Package s3admin has the flags and the output of the command ostor-s3-admin, and of ostor
// account, user, key and bucket (noun*.go).
package s3admin

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Command returns ostor-s3-admin.
func Command() *cobra.Command { return config.WarnOfVariables(rootCommand(open)) }

// timeout is the longest that a command may take, unless it is marked as slow. It must be well
// above account.MaxTTL, for which delete-user waits.
const timeout = time.Minute

// target says which store a command manages, and how to reach it.
type target struct {
	config daemon.Config
	// mount is the store's directory. endpoint and profile are the values of --endpoint-url and
	// --aws-profile.
	mount, endpoint, profile string
	// true if the command changes nothing, so that it may try the default directory ./ostor-data
	onlyReads bool
}

// opener returns a client for the store that a target names. The real one is the function open, and
// tests supply their own.
type opener func(ctx context.Context, t target) (*client, error)

// open returns a client for the first of these that is given: an endpoint or profile, a directory,
// the store of OSTOR_MOUNT or of this host, and the endpoint in the AWS variables. A command that
// only reads finally tries the default directory of ostor serve.
func open(ctx context.Context, t target) (*client, error) {
	if t.endpoint != "" || t.profile != "" {
		return openEndpoint(ctx, t.endpoint, t.profile)
	}
	if t.mount == "" {
		var err error
		t.mount, err = config.DirArg(nil)
		if err != nil {
			if cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_ENDPOINT_URL"), os.Getenv("AWS_ENDPOINT_URL_S3")) != "" {
				const fromEnvironment = ""
				return openEndpoint(ctx, fromEnvironment, fromEnvironment)
			}
			// OrDefaultDir returns the default directory as a list of arguments, or an empty list
			// if there is none.
			if guess := config.OrDefaultDir(nil); t.onlyReads && len(guess) > 0 {
				return openMount(t.config, guess[0])
			}
			return nil, cli.Usage(fault.New(fault.Invalid, "say what to manage: the directory of the store as "+
				"DIR, --mount or OSTOR_MOUNT, or an endpoint with --endpoint-url and --aws-profile"))
		}
	}
	return openMount(t.config, t.mount)
}

// rootCommand returns ostor-s3-admin with all its subcommands, which reach the store through open.
func rootCommand(open opener) *cobra.Command {
	root := &cobra.Command{
		Use:   "ostor-s3-admin",
		Short: "manage accounts, users, buckets, quotas and limits",
		Long: `ostor admin manages policies, events and replication. It also has commands for accounts, users,
buckets, quotas and limits, which are meant for scripts. For everyday work, use ostor account, ostor
user, ostor key and ostor bucket instead.

An account owns buckets, and a user works in the buckets of an account. The names of the commands
below use these two words differently:

  "user", as in create-user         means an account or a user
  "account", as in create-account   means a key set: a named set of additional access keys

Name an account or user with -e (an e-mail address) or -i (an id). --who accepts both, and also a
user's name or an access key.

On a terminal, the commands print names, headings and units. In a pipe, they print fixed columns for
scripts.

The commands need a running store. On a host that has the store's directory, name it with DIR,
--mount or OSTOR_MOUNT. From another machine, use an S3 endpoint and the keys of a system account,
which create-user -S makes. The commands find these keys as the AWS tools do: in a profile, or in
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.

A change takes effect on all gateways within five seconds.

` + adminExitCodes,
		Example: `  ostor admin list-all-buckets ./data
  ostor admin list-all-buckets --endpoint-url https://s3.example.com --aws-profile admin`,
	}
	const disable, enable = true, false
	const join, leave = true, false
	root.AddCommand(createUser(open), queryUsers(open), queryUserInfo(open), setState(open, "disable-user", disable),
		setState(open, "enable-user", enable), deleteUser(open), genAccessKey(open), revokeAccessKey(open),
		createAccount(open), listAccounts(open), queryAccount(open), deleteAccount(open), importMinIO(open),
		listBuckets(open), queryBucket(open), queryUsage(open), changeOwner(open), deleteBucket(open),
		setReplicationTarget(open), replicateBucket(open), listFailedCopies(open), retryFailedCopies(open),
		setPolicy(open), queryPolicy(open), removePolicy(open), listPolicies(open),
		listGroups(open), deleteGroup(open),
		setGroup(open, "join-group", join), setGroup(open, "leave-group", leave), addTrust(open), removeTrusts(open),
		explain(open), addTarget(open), listTargets(open), testTarget(open), removeTarget(open), applyFile(open),
		setQuotas(open), queryQuotas(open), removeQuotas(open), setLimits(open), queryLimits(open), removeLimits(open))
	cli.Group(root, "Accounts and users", "apply create-user query-users query-user-info disable-user enable-user "+
		"delete-user import-minio-users")
	cli.Group(root, "Keys and key sets", "gen-access-key revoke-access-key create-account list-user-accounts "+
		"query-account-info delete-account")
	cli.Group(root, "Policies, operator groups and temporary keys", "set-policy query-policy rm-policy list-policies "+
		"explain list-groups join-group leave-group delete-group add-trust rm-trusts")
	cli.Group(root, "Buckets", "list-all-buckets query-bucket-info change-bucket-owner delete-bucket")
	cli.Group(root, "Quotas, limits and usage", "set-quotas query-quotas rm-quotas set-limits query-limits rm-limits "+
		"query-usage")
	cli.Group(root, "Replication", "set-replication-target replicate-bucket list-failed-copies retry-failed-copies")
	cli.Group(root, "Events", "add-target list-targets test-target rm-target")
	return cli.TakeMount(root)
}

const adminExitCodes = `Exit codes: 0 done; 1 failed, the message says why; 2 wrong usage.`

// subcommand is a command of this package, with the flags that all of them share.
type subcommand struct {
	*cobra.Command
	open   opener
	config func() (daemon.Config, error)
	target target
	asJSON *bool
	slow   bool // the command may take long, so it runs without the usual timeout

	email, id *string // the values of -e and -i; see addUser
	// The field "who" is true if the field "id" holds the value of --who, which need not be an id.
	who bool
}

// newCommand gives c the argument DIR, and the flags that all commands share.
func newCommand(open opener, c *cobra.Command) *subcommand {
	name, flags, _ := strings.Cut(c.Use, " ")
	c.Use = name + " [DIR] " + flags
	c.Args = cobra.MaximumNArgs(1)
	// Accept an empty --mount as none, as released versions of ostor admin do.
	c.Annotations = map[string]string{cli.EmptyMountAnnotation: "is released"}
	if c.Long == "" {
		c.Long = strings.ToUpper(c.Short[:1]) + c.Short[1:] + "."
	}
	c.Long += "\n\n" + adminExitCodes
	s := &subcommand{Command: c, open: open}
	s.target.onlyReads = slices.Contains([]string{"trace", "list", "show", "usage", "explain"}, name)
	c.Flags().StringP("volume", "V", "", "volume `ID` (default: the only one)")
	s.config = config.Add(c, "cluster-key", "run-dir", "log", "log-json", "tls-cert", "tls-key", "tls-ca")
	c.Flags().StringVar(&s.target.endpoint, "endpoint-url", "", "reach the store through the S3 endpoint at this `URL`")
	c.Flags().StringVar(&s.target.profile, "profile", "",
		"`NAME` of the profile with keys and endpoint, as for the AWS tools")
	// This --profile is an AWS profile, so package config must not take it for ostor's setting of
	// that name.
	if err := c.Flags().SetAnnotation("profile", config.Other, nil); err != nil {
		panic(err) // cannot happen: the flag is defined just above
	}
	config.Rename(c.Flags(), "profile", "aws-profile")
	s.asJSON = c.Flags().Bool("json", false, "print JSON")
	return s
}

// withUser adds the flags that name a user, and requires one of them.
func (s *subcommand) withUser() *subcommand {
	s.addUser()
	s.MarkFlagsOneRequired("email", "id")
	return s
}

// addUser adds the optional flags that name an account or user: --email, --id and --who.
func (s *subcommand) addUser() {
	s.email = s.Flags().StringP("email", "e", "", "e-mail `ADDRESS` of the account or user")
	s.id = s.Flags().StringP("id", "i", "", "`ID` of the account or user, 16 hexadecimal digits")
	s.MarkFlagsMutuallyExclusive("email", "id")
	// --who stores its text in --id, so that the rules for --email and --id apply to it too.
	s.Flags().Func("who", "in place of -e or -i, a `TEXT`: "+whoHelp, func(text string) error {
		s.who = true
		if text == "" {
			return errors.New("it is empty")
		}
		return s.Flags().Set("id", text)
	})
}

// require makes a flag required.
func (s *subcommand) require(flag string) {
	if err := s.MarkFlagRequired(flag); err != nil {
		panic(err) // a programming mistake: the flag does not exist
	}
}

// run makes f the function of the command, and returns the finished command. Before the command
// calls f, it opens a client for the store that the arguments name.
func (s *subcommand) run(f func(ctx context.Context, c *client) error) *cobra.Command {
	s.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if err := s.takeDir(args); err != nil {
			return err
		}
		if f := cmd.Flag("bucket"); f != nil {
			// Accept s3://NAME and an ARN in place of the bucket's name.
			if err := f.Value.Set(bucketName(f.Value.String())); err != nil {
				return err
			}
		}
		ctx := cmd.Context()
		if !s.slow {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, timeout)
			defer cancel()
		}
		s.target.config, err = s.config()
		if err != nil {
			return err
		}
		if s.target.config.Log == "info" && !cmd.Flags().Changed("log") {
			// Log only errors, so that the log does not clutter what people and scripts read.
			s.target.config.Log = "error"
		}
		c, err := s.open(ctx, s.target)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.close()) }()
		if err := s.checkVolume(ctx, c); err != nil {
			return err
		}
		return f(ctx, c)
	}
	return s.Command
}

// takeDir reads the argument DIR. It refuses a DIR that is no store, so that a stray word is not
// taken for one. It also refuses DIR together with an endpoint, which could otherwise get a change
// that is meant for the directory.
func (s *subcommand) takeDir(args []string) error {
	if len(args) == 0 {
		return nil
	}
	s.target.mount = cli.StoreIn(args[0])
	switch {
	case s.Flag(cli.MountFlag).Value.String() != "":
		// The directory comes from --mount. That flag may be combined with an endpoint, which wins.
		return nil
	case s.target.endpoint != "" || s.target.profile != "":
		return cli.Usage(fault.New(fault.Invalid, "%s names a store, and so does --endpoint-url or --aws-profile: "+
			"leave one of them out", cli.Quote(args[0])))
	case args[0] == "":
		return cli.Usage(fault.New(fault.Invalid, "the argument DIR is empty"))
	}
	return cli.Usage(daemon.IsStore(s.target.mount))
}

// runForUser is like run, but first looks up the user that the flags name, and passes them to f.
func (s *subcommand) runForUser(f func(ctx context.Context, c *client, u *admin.User) error) *cobra.Command {
	return s.run(func(ctx context.Context, c *client) error {
		u, err := s.user(ctx, c)
		if err != nil {
			return err
		}
		return f(ctx, c, &u)
	})
}

// checkVolume returns an error if --volume is given, and the endpoint serves another volume.
func (s *subcommand) checkVolume(ctx context.Context, c *client) error {
	want := s.target.config.Volume
	if want == "" || c.mount != "" {
		return nil
	}
	info, err := call[admin.Info](ctx, c, "GET", "/info", nil)
	if err == nil && info.Volume != want {
		err = fault.New(fault.Invalid, "the endpoint serves volume %s, not %s", info.Volume, want)
	}
	return err
}

// user finds the user that the flags name.
func (s *subcommand) user(ctx context.Context, c *client) (admin.User, error) {
	if *s.email != "" {
		u, err := userByEmail(ctx, c, *s.email)
		if errors.Is(err, fault.NotFound) {
			// If the text is a user's name or access key, and not an e-mail address, say which flag
			// accepts it.
			if w, whoErr := admin.FindWho(ctx, c.do, *s.email); whoErr == nil {
				err = fault.New(fault.NotFound, "%v; for the user %q, write --who in place of -e", err, w)
			}
		}
		return u, err
	}
	id, err := s.userID(ctx, c)
	if err != nil {
		return admin.User{}, err
	}
	return call[admin.User](ctx, c, "GET", "/users/"+id, nil)
}

// userByEmail returns the account or user with the given e-mail address, or fault.NotFound.
func userByEmail(ctx context.Context, c *client, address string) (admin.User, error) {
	page, err := call[admin.UserPage](ctx, c, "GET", "/users?email="+url.QueryEscape(address), nil)
	if err == nil && len(page.Users) == 0 {
		err = fault.New(fault.NotFound, "there is no user with e-mail address %s", address)
	}
	if err != nil {
		return admin.User{}, err
	}
	return page.Users[0], nil
}

// userID returns the id of the user that the flags name.
func (s *subcommand) userID(ctx context.Context, c *client) (string, error) {
	if *s.email != "" {
		u, err := s.user(ctx, c)
		return u.ID, err
	}
	if s.who {
		w, err := admin.FindWho(ctx, c.do, *s.id)
		return w.ID, err
	}
	id, err := cluster.ParseID(*s.id)
	if err != nil || id == 0 {
		return "", cli.Usage(fault.New(fault.Invalid, "%q is not a user id: want 16 hexadecimal digits", *s.id))
	}
	return cluster.UserID(id).String(), nil
}
