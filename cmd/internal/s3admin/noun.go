package s3admin

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/gateway/admin"
	"ostor/gateway/limits"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// Nouns returns the commands ostor account, ostor user, ostor key and ostor bucket. Their text
// output is for people, and may change between releases. Scripts should use --json.
func Nouns() []*cobra.Command {
	return []*cobra.Command{accountNoun(open), userNoun(open), keyNoun(open), bucketNoun(open)}
}

const nounHelp = `

These commands need a running store. On a host that has the store's directory, name it with DIR,
--mount or OSTOR_MOUNT. From another machine, use the keys of an administrator: give --aws-profile,
or give --endpoint-url and set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.

A change takes effect on all gateways within five seconds.

` + adminExitCodes

// whoHelp lists the ways to name an account or user, for help texts.
const whoHelp = "an e-mail address, a user's name, ACCOUNT/NAME, an access key, an ARN or an id"

// newNoun returns a command such as ostor bucket, with the given verbs as its subcommands. Its help
// shows the first example of each verb.
func newNoun(name, short, long string, verbs ...*cobra.Command) *cobra.Command {
	noun := &cobra.Command{Use: name, Short: short, Long: long + nounHelp}
	var examples []string
	for _, v := range verbs {
		first, _, _ := strings.Cut(v.Example, "\n")
		examples = append(examples, first)
	}
	noun.Example = strings.Join(examples, "\n")
	noun.AddCommand(verbs...)
	return noun
}

// verb is a subcommand such as show in ostor bucket show. Its last arguments name what it works on,
// and the argument DIR may stand before them.
type verb struct {
	*subcommand
	wanted []string // the placeholders for the names in the usage line, such as BUCKET
	names  []string // the names that the user has given
}

// newVerb returns a subcommand for a command such as ostor bucket. use is its name, followed by a
// placeholder for each argument, as in "show BUCKET".
func newVerb(open opener, use, short, long string, examples ...string) *verb {
	// newCommand inserts the placeholder [DIR] at the first space. So give it a space even if the
	// verb has no arguments, and trim that space afterwards.
	name, wanted, _ := strings.Cut(use, " ")
	s := newCommand(open, &cobra.Command{Use: name + " " + wanted, Short: short, Long: long,
		Example: "  " + strings.Join(examples, "\n  ")})
	s.Use = strings.TrimSpace(s.Use)
	// Without the annotations from newCommand, the command refuses an empty --mount.
	s.Annotations = nil
	for _, flag := range strings.Fields("profile cluster-key run-dir log log-json tls-cert tls-key tls-ca") {
		s.Flag(flag).Hidden = true
	}
	return &verb{subcommand: s, wanted: strings.Fields(wanted)}
}

// do makes f the function that the verb runs, and returns the finished command. f finds the verb's
// arguments in v.names.
func (v *verb) do(f func(ctx context.Context, c *client) error) *cobra.Command {
	cmd := cli.RefuseEmptyFlags(cli.TakeMount(v.run(func(ctx context.Context, c *client) error {
		return withUserNames(ctx, c, f(ctx, c))
	})))
	// withNames wraps next, which is the command's Args or RunE. The wrapper moves the arguments
	// that name what the verb works on into v.names, so that next sees only DIR.
	withNames := func(next func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
		return func(cmd *cobra.Command, args []string) error {
			dir, err := v.takeNames(args)
			if err != nil {
				return cli.Usage(err)
			}
			return next(cmd, dir)
		}
	}
	cmd.Args = withNames(cmd.Args)
	cmd.RunE = withNames(cmd.RunE)
	return config.WarnOfVariables(cmd)
}

// quotedOrUser matches "user ID", or a quoted text. Quoted texts are matched only so that they can
// be skipped: people choose them, and may have written anything there.
var quotedOrUser = regexp.MustCompile(`"(?:\\.|[^"\\])*"|\buser [0-9a-f]{16}\b`)

// withUserNames replaces the ids of users in the text of an API error with their names. The error
// keeps its kind and its causes.
func withUserNames(ctx context.Context, c *client, err error) error {
	if err == nil {
		return nil
	}
	text := admin.Text(err)
	named := quotedOrUser.ReplaceAllStringFunc(text, func(match string) string {
		id, isUser := strings.CutPrefix(match, "user ")
		if !isUser {
			// The match is a quoted text, which stays as it is.
			return match
		}
		return "user " + escape.Line(c.namesOf(ctx, id).Of(id))
	})
	if named == text {
		return err
	}
	return fault.Tag(fault.New(fault.KindOf(err), "%s", named), err)
}

// takeNames stores the arguments that name what the verb works on in v.names. They come last. It
// returns the optional argument DIR before them.
func (v *verb) takeNames(args []string) (dir []string, err error) {
	// The variable "first" is the index of the first name: 1 if DIR is given, and otherwise 0.
	// v.wanted has a placeholder, such as BUCKET, for each name that the verb takes.
	first := len(args) - len(v.wanted)
	if isDefault, _ := v.Flags().GetBool("default"); isDefault {
		// --default takes the place of the name, so an argument can only be DIR.
		first = len(args)
		if first > 0 && daemon.IsStore(cli.StoreIn(args[first-1])) != nil {
			return nil, fault.New(fault.Invalid, "--default stands in place of a name, and %s is no store",
				cli.Quote(args[first-1]))
		}
	}
	if first < 0 || first > 1 {
		return nil, fault.New(fault.Invalid, "want the arguments %s", strings.TrimPrefix(v.Use, v.Name()+" "))
	}
	v.names = args[first:]
	for i, name := range v.names {
		if name == "" {
			return nil, fault.New(fault.Invalid, "the argument %s is empty", v.wanted[i])
		}
		// A path to a store in place of a name means that the name is missing or misplaced.
		if strings.Contains(name, "/") && daemon.IsStore(cli.StoreIn(name)) == nil {
			return nil, fault.New(fault.Invalid, "%s is a store: put %s after it", cli.Quote(name), v.wanted[i])
		}
	}
	return args[:first], nil
}

// sortFlag adds --sort to a command that lists things with sizes. The returned function reports
// whether to sort by size, and not by name.
func (v *verb) sortFlag() (bySize func() (bool, error)) {
	by := v.Flags().String("sort", "size", "`ORDER` of the list: size or name")
	return func() (bool, error) {
		if *by != "size" && *by != "name" {
			return false, cli.Usage(fault.New(fault.Invalid, "--sort is %q, want size or name", *by))
		}
		return *by == "size", nil
	}
}

// largestFirst sorts a list by descending size. Items of the same size keep their order.
func largestFirst[T any](list []T, size func(*T) int64) {
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(size(&b), size(&a)) })
}

// quotaFlag adds --quota to a command that creates something. The returned function gives the quota
// in bytes, or nil if the flag is not set.
func (v *verb) quotaFlag() (quota func() (*int64, error)) {
	text := v.Flags().String("quota", "", "allow at most this `SIZE` to be stored, such as 100GB, or none")
	return func() (*int64, error) {
		if *text == "" {
			return nil, nil
		}
		change := limits.Change{}
		if err := setLimit(change, "quota", "quotaBytes", *text); err != nil {
			return nil, err
		}
		if bytes := change["quotaBytes"]; bytes != nil {
			return new(int64(*bytes)), nil
		}
		return nil, nil
	}
}

// findAccount returns the account that a text names. It refuses the name of a user, instead of
// taking that user's account. Otherwise a change would affect more people than the command names.
func findAccount(ctx context.Context, c *client, text string) (admin.Who, error) {
	w, err := findAccountOrDeleted(ctx, c, text)
	if err == nil && !w.Deleted.IsZero() {
		return admin.Who{}, fault.New(fault.NotFound, "the account %s was deleted at %s. Only its history stays: "+
			"see ostor account usage %s", w.Account, timeText(&w.Deleted), w.ID)
	}
	return w, err
}

// findAccountOrDeleted is like findAccount, but also finds an account that was deleted.
func findAccountOrDeleted(ctx context.Context, c *client, text string) (admin.Who, error) {
	w, err := admin.FindWhoOrDeleted(ctx, c.do, text)
	if err == nil && w.User != "" {
		err = fault.New(fault.Invalid, "%q is a user in the account %q: name that account, or see ostor user --help",
			text, w.Account)
	}
	return w, err
}

// findPrincipal returns the user or role that a text names.
func findPrincipal(ctx context.Context, c *client, text string) (admin.Who, error) {
	w, err := admin.FindWho(ctx, c.do, text)
	if err == nil && w.User == "" {
		err = fault.New(fault.Invalid, "%q names an account, not a user in one: see ostor account --help", text)
	}
	return w, err
}

// finder looks up the account or user that a text names, as findAccount and findPrincipal do.
type finder func(ctx context.Context, c *client, text string) (admin.Who, error)

// accountFilter returns the account that text, the value of --account, names. It returns the zero
// Who if text is empty.
func accountFilter(ctx context.Context, c *client, text string) (admin.Who, error) {
	if text == "" {
		return admin.Who{}, nil
	}
	return findAccount(ctx, c, text)
}

// done prints that a command has succeeded, as in "The bucket photos is deleted." There, kind is
// "bucket", name is "photos", and state is "deleted".
func (v *verb) done(kind, name, state string) error {
	if *v.asJSON {
		return writeJSON(v.OutOrStdout(), map[string]string{kind: name, "state": state})
	}
	return v.printf("The %s %s is %s.\n", kind, name, state)
}

// switchVerb returns the subcommand disable of ostor account or ostor user, or the subcommand
// enable if disable is false. noun is "account" or "user", and example is a name for the help.
func switchVerb(open opener, noun, example string, find finder, disable bool) *cobra.Command {
	name := "enable"
	short := "let a disabled " + noun + " in again"
	if disable {
		name = "disable"
		short = "refuse all requests of the " + noun + ", but keep its keys and data"
	}
	const noLongHelp = ""
	v := newVerb(open, name+" "+strings.ToUpper(noun), short, noLongHelp,
		fmt.Sprintf("ostor %s %s %s", noun, name, example))
	return v.do(func(ctx context.Context, c *client) error {
		w, err := find(ctx, c, v.names[0])
		if err != nil {
			return err
		}
		if _, err := call[any](ctx, c, "PATCH", "/users/"+w.ID, admin.UserChange{Disabled: &disable}); err != nil {
			return err
		}
		return v.done(noun, w.String(), admin.StateName(disable))
	})
}
