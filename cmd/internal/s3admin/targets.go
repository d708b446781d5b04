package s3admin

import (
	"context"
	"io"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

const targetURLs = `The URL has one of these forms. For TLS, add an s to the protocol, as in amqps://.
  https://HOST/PATH              POST requests; the secret is sent as a bearer token
  kafka://USER@HOST,HOST/TOPIC   ?sasl=scram-sha-256 or scram-sha-512 (default: plain)
  nats://USER@HOST/SUBJECT       ?jetstream=1 stores the events
  amqp://USER@HOST/VHOST         ?exchange=NAME&key=ROUTING-KEY, or ?key=QUEUE
  mqtt://USER@HOST/TOPIC         with QoS 1
  redis://USER@HOST/DATABASE     ?list=NAME, ?stream=NAME or ?channel=NAME`

// targetFlag adds the required flag --name, which names a target for events, and returns its value.
func (s *subcommand) targetFlag() (name *string) {
	name = s.Flags().StringP("name", "n", "", "`NAME` of the target")
	s.require("name")
	return name
}

func addTarget(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "add-target -n NAME --url URL [--secret-file FILE] [--user ACCOUNT]... [-V ID]",
		Short: "add or replace a target for the events of buckets",
		Long: `add-target defines a target for event notifications: a webhook or a message broker. It prints the
target's ARN, which accounts put into the notification configuration of their buckets.

` + targetURLs,
		Example: `  ostor admin add-target -n hooks --url https://example.com/events
  ostor admin add-target -n queue --url "amqps://ostor@rabbit.example.com/?key=events" --secret-file pass`,
	})
	name := s.targetFlag()
	address := s.Flags().String("url", "", "`URL` of the target, without a password")
	file := s.Flags().String("secret-file", "", "`FILE` with the password or token; - is the standard input")
	users := s.Flags().StringArray("user", nil,
		"e-mail address or id of an `ACCOUNT` whose buckets may use it (default: all)")
	s.require("url")
	return s.run(func(ctx context.Context, c *client) error {
		n := admin.NewTarget{URL: *address}
		if *file != "" {
			secret, err := readInput(s.InOrStdin(), *file, parse.SecretLimit)
			if err != nil {
				return err
			}
			n.Secret = strings.TrimRight(string(secret), "\r\n")
		}
		for _, u := range *users {
			id, err := findUser(ctx, c, u)
			if err != nil {
				return err
			}
			n.Users = append(n.Users, id)
		}
		t, err := call[admin.Target](ctx, c, "PUT", "/targets/"+url.PathEscape(*name), n)
		if err != nil {
			return err
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), t)
		}
		return s.printf("%s\n", t.ARN)
	})
}

// readInput reads a text file, or the standard input for "-". It returns UTF-8 without a byte order
// mark.
func readInput(stdin io.Reader, name string, limit parse.Limit) ([]byte, error) {
	b, err := parse.ReadInput(name, stdin, limit)
	return parse.Text(b), fault.Wrap(fault.Invalid, err, "read the input")
}

func listTargets(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "list-targets [-V ID]",
		Short:   "list the targets for the events of buckets",
		Example: "  ostor admin list-targets",
	})
	return s.run(func(ctx context.Context, c *client) error {
		list, err := call[admin.TargetList](ctx, c, "GET", "/targets", nil)
		if err != nil {
			return err
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), list)
		}
		for _, t := range list.Targets {
			line := []string{t.Name, t.URL}
			for _, id := range t.Users {
				line = append(line, s.shown(ctx, c, id))
			}
			if err := s.printf("%s\n", strings.Join(line, "  ")); err != nil {
				return err
			}
		}
		return nil
	})
}

// withTarget returns a command that sends one request about the event target that --name names.
// path is appended to the target's own path. state is the word that the command prints with --json
// after a success.
func withTarget(open opener, method, path, state string, c *cobra.Command) *cobra.Command {
	s := newCommand(open, c)
	name := s.targetFlag()
	return s.run(func(ctx context.Context, c *client) error {
		_, err := call[struct{}](ctx, c, method, "/targets/"+url.PathEscape(*name)+path, nil)
		if err != nil || !*s.asJSON {
			return err
		}
		return writeJSON(s.OutOrStdout(), struct{ Name, State string }{*name, state})
	})
}

func testTarget(open opener) *cobra.Command {
	return withTarget(open, "POST", "/test", "works", &cobra.Command{
		Use:     "test-target -n NAME [-V ID]",
		Short:   "send a test event to a target; fails when the target does not acknowledge it",
		Example: "  ostor admin test-target -n hooks",
	})
}

func removeTarget(open opener) *cobra.Command {
	const noSubpath = ""
	return withTarget(open, "DELETE", noSubpath, "removed", &cobra.Command{
		Use:     "rm-target -n NAME [-V ID]",
		Short:   "remove a target; buckets that use it drop their events",
		Example: "  ostor admin rm-target -n hooks",
	})
}
