package s3admin

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/trace"
	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/observe/requests"
	"ostor/internal/text/parse"
)

// Trace returns ostor trace.
func Trace() *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "trace [flags]",
		Short: "show requests: who sent them, and why they failed or were slow",
		Long: `trace shows each S3 request as it finishes, on all gateways, until you press Ctrl-C. Use it to find
out why a request is denied or slow. Below a failed request, it prints the reason. Below a slow
request, it prints where the time went. You need not change a setting or restart anything.

With --since or --id, trace shows past requests and exits. It searches the access logs of all hosts,
and says how far back they reach. Each gateway also remembers about 10,000 requests that failed or
took at least a second, with their reasons. On a host without an access log, it finds only these.

--access-key shows what one key did, with its temporary keys, also after the key was deleted.

On a host that has the store's directory, name it with DIR, --mount or OSTOR_MOUNT. From another
machine, give an endpoint and keys with --aws-profile or --endpoint-url. The keys of a system
account show all requests. The keys of any other root user show the requests of that account, and
a user's keys show their own requests.`,
		Example: `  ostor trace
  ostor trace --user web --bucket s3://photos/2026/
  ostor trace --failed --since 1h
  ostor trace --access-key 3c7e1d0a9b2f4e65K7QZ --since 7d
  ostor trace --slow --since 24h --json
  ostor trace --id 8000000000000001c3a5c85c97cb3127`,
	})
	// The command runs until it is stopped, so the usual timeout does not apply.
	s.slow = true
	// Refuse an empty --mount, which newCommand allows.
	delete(s.Annotations, cli.EmptyMountAnnotation)
	for _, name := range strings.Fields("cluster-key run-dir log log-json tls-cert tls-key tls-ca") {
		s.Flag(name).Hidden = true
	}
	var o trace.Options
	filter := &o.Query.Filter
	flags := s.Flags()
	flags.StringVar(&filter.ID, "id", "", "only the request with this `ID`, from x-amz-request-id or a client's error")
	flags.StringVarP(&filter.User, "user", "u", "",
		"only from this account or user: a `NAME`, address, access key or id")
	flags.StringVar(&filter.AccessKey, "access-key", "", "only with this access `KEY` or its temporary keys")
	address := flags.StringP("bucket", "b", "", "only for this `BUCKET`, or below s3://BUCKET/PREFIX")
	prefix := flags.String("prefix", "", "only for keys that begin with `PREFIX`")
	flags.StringVar(&filter.Operation, "operation", "", "only this `OPERATION`, such as GetObject")
	flags.StringSliceVar(&filter.Statuses, "status", nil, "only with this `STATUS`, such as 403, 5xx or AccessDenied")
	flags.BoolVar(&filter.Failed, "failed", false, "only requests that failed")
	slow := flags.Bool("slow", false, "only requests that took at least a second")
	atLeast := flags.String("slower-than", "", "only requests that took at least this `TIME`, such as 200ms")
	since := flags.String("since", "", "show past requests since this `TIME`, such as 1h or 2026-12-31")
	flags.BoolVarP(&o.Follow, "follow", "f", false, "after the past requests, keep showing new ones")
	flags.IntVar(&o.Query.Limit, "limit", requests.DefaultLimit, "show at most `N` past requests, the newest ones")
	flags.BoolVarP(&o.Verbose, "verbose", "v", false, "show all that is known about each request")
	s.MarkFlagsMutuallyExclusive("slow", "slower-than")
	s.MarkFlagsMutuallyExclusive("id", "follow")

	// Check the flags, and complete the filter, before the command connects to the store.
	s.PreRunE = func(*cobra.Command, []string) (err error) {
		filter.ID = parse.Trim(filter.ID)
		filter.AccessKey = parse.Trim(filter.AccessKey)
		filter.SetAddress(*address)
		switch {
		case *address != "" && filter.Bucket == "":
			return usage("--bucket %s names no bucket", cli.Quote(*address))
		case filter.Prefix != "" && *prefix != "":
			return usage("--bucket has a prefix already: leave out --prefix")
		case strings.HasPrefix(*prefix, "s3://"):
			return usage("--prefix is the beginning of a key: give an s3:// address with --bucket")
		case flags.Changed("access-key") && filter.AccessKey == "":
			return usage("--access-key is empty")
		case o.Query.Limit < 1:
			return usage("--limit must be at least 1")
		case *slow:
			filter.AtLeast = requests.Slow
		case *atLeast != "":
			filter.AtLeast, err = parse.Duration(*atLeast)
			if err != nil {
				return cli.Usage(fault.Wrap(fault.Invalid, err, "--slower-than"))
			}
		}
		// At most one of --bucket and --prefix has given a prefix.
		filter.Prefix += *prefix
		o.Query.Since, err = cli.ParseTime("since", *since, time.Now())
		if err != nil {
			return err
		}
		return cli.Usage(filter.Check())
	}
	return cli.TakeMount(s.run(func(ctx context.Context, c *client) error {
		// Go on if the user is not found, because a deleted user can have past requests. trace.Run
		// decides whether to report o.Unknown.
		filter.User, o.Unknown = tracedUser(ctx, c, filter.User)
		if o.Unknown != nil && !errors.Is(o.Unknown, fault.NotFound) {
			return o.Unknown
		}
		o.JSON = *s.asJSON
		o.Out = s.OutOrStdout()
		o.Err = s.ErrOrStderr()
		o.Ask = askRequests(c)
		return trace.Run(ctx, o)
	}))
}

// askRequests returns the function that sends a query for requests to the store. It serves both
// [requests.NewSearch] and the watch for new requests.
func askRequests(c *client) requests.Ask {
	return requests.WithOlderEndpoints(func(ctx context.Context, q *requests.Query) (requests.Answer, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		a, err := call[requests.Answer](ctx, c, http.MethodPost, admin.RequestsPath, q)
		if errors.Is(err, fault.NotFound) {
			err = fault.New(fault.NotFound, "this is no S3 endpoint of ostor, or its version has no trace")
		}
		return a, err
	})
}

// usage returns a usage error, with which the command exits with code 2.
func usage(format string, args ...any) error {
	return cli.Usage(fault.New(fault.Invalid, format, args...))
}

// tracedUser turns the text of --user into the value of the filter. A name or an e-mail address
// becomes the user's id. An access key stays as it is, because it selects fewer requests than its
// user. The text also stays if the caller has no right to look it up.
//
// For a name that does not exist, tracedUser returns the text and an error, so that the user does
// not mistake a typo for a lack of requests.
func tracedUser(ctx context.Context, c *client, text string) (string, error) {
	// Do not look up an access key that ostor has generated. It may be temporary or deleted, and
	// the lookup would then not find it.
	if text == "" || account.IsMadeByOstor(text) {
		return text, nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// Only an operator may look names up, and a refused lookup would go to the audit log. So first
	// ask the endpoint whether the caller is an operator.
	if c.mount == "" {
		probe := &requests.Query{Limit: 1, Since: time.Now()}
		a, err := call[requests.Answer](ctx, c, http.MethodPost, admin.RequestsPath, probe)
		if err != nil || !a.Operator {
			return text, nil //nolint:nilerr // the request for the trace will report the error
		}
	}

	who, err := admin.FindWho(ctx, c.do, text)
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Invalid) {
		return text, err
	}
	if strings.EqualFold(text, who.Account) || strings.EqualFold(text, who.User) || who.IsQualified(text) {
		return who.ID, nil
	}
	// Keep the text: it is an access key or the like, or the lookup has failed because the name
	// servers are unreachable.
	return text, nil
}
