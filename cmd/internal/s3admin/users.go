package s3admin

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// createUser returns ostor admin create-user. It creates an account, or with --owner a user in one.
func createUser(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "create-user -e ADDRESS [-S | --owner ACCOUNT] [-V ID]",
		Short: "create an account, or a user in one, with a key pair",
		Long: `Despite its name, create-user creates an account. It prints the key pair of the account's root user.

With --owner, it creates a user in an existing account. That user may do only what policies allow,
so grant rights with set-policy or join-group.`,
		Example: `  ostor admin create-user -e user@email.com
  ostor admin create-user -e billing -S
  ostor admin create-user -e bob@email.com --owner user@email.com`,
	})
	email := s.Flags().StringP("email", "e", "", "its e-mail `ADDRESS`, which must be unique")
	system := s.Flags().BoolP("system", "S", false, "make a system account, which may manage the others")
	owner := s.Flags().String("owner", "", "e-mail address or id of the `ACCOUNT` that gets the new user")
	s.MarkFlagsMutuallyExclusive("system", "owner")
	s.require("email")
	return s.run(func(ctx context.Context, c *client) error {
		n := admin.NewUser{Email: *email, System: *system}
		if *owner != "" {
			var err error
			n.Owner, err = findUser(ctx, c, *owner)
			if err != nil {
				return err
			}
		}
		u, err := call[admin.User](ctx, c, "POST", "/users", n)
		if err != nil {
			return err
		}
		if *s.asJSON {
			const withSecrets = true
			return writeJSON(s.OutOrStdout(), jsonUser(&u, withSecrets))
		}
		return writeCreated(s.OutOrStdout(), &u)
	})
}

// eachUser calls f for each page of the list of users. filter selects which users are listed.
func eachUser(ctx context.Context, c *client, filter url.Values, f func(users []admin.User) error) error {
	return eachPage(ctx, c, "/users", filter, func(page *admin.UserPage) (next string, err error) {
		return page.Next, f(page.Users)
	})
}

func queryUsers(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "query-users [-a] [-X] [-g GROUP | --owner ACCOUNT | -k KEY] [-V ID]",
		Short: "list accounts and users with their access keys",
		Long: `query-users prints the id, access key, secret key and e-mail address of each account and user. A
second access key gets its own line, and minus signs stand for a missing key.

Secret keys appear as *** unless you give -a. You can see them only on a host that has the store's
directory, because an endpoint never sends them.`,
		Example: "  ostor admin query-users\n  ostor admin query-users " +
			"-a -X",
	})
	secrets := s.Flags().BoolP("all", "a", false, "show secret keys")
	asXML := s.Flags().BoolP("xml", "X", false, "print XML")
	group := s.Flags().StringP("group", "g", "", "only those in the operator group with this `NAME`")
	owner := s.Flags().String("owner", "", "only the users of this `ACCOUNT`: an e-mail address or id")
	key := s.Flags().StringP("key", "k", "", "only the account or user that has this access `KEY`")
	s.MarkFlagsMutuallyExclusive("group", "owner", "key")
	s.MarkFlagsMutuallyExclusive("xml", "json")
	// A long list takes time, so the usual timeout does not apply.
	s.slow = true
	return s.run(func(ctx context.Context, c *client) error {
		filter := url.Values{}
		if *group != "" {
			filter.Set("group", *group)
		}
		if *key != "" {
			filter.Set("key", *key)
		}
		if *owner != "" {
			id, err := findUser(ctx, c, *owner)
			if err != nil {
				return err
			}
			filter.Set("owner", id)
		}

		// Write the output page by page, as the users arrive. Only the table for people waits for
		// all of them.
		w := bufio.NewWriter(s.OutOrStdout())
		switch {
		case *s.asJSON:
			if err := writeList(w, "Users", func(add func(any) error) error {
				return eachUser(ctx, c, filter, func(users []admin.User) error {
					for i := range users {
						if err := add(jsonUser(&users[i], *secrets)); err != nil {
							return err
						}
					}
					return nil
				})
			}); err != nil {
				return err
			}
		case *asXML:
			if err := writeUsersXML(w, *secrets, func(f func([]admin.User) error) error {
				return eachUser(ctx, c, filter, f)
			}); err != nil {
				return err
			}
		case s.forPeople():
			return s.printUsers(ctx, c, filter, *secrets)
		default:
			err := eachUser(ctx, c, filter, func(users []admin.User) error { return writeUsers(w, users, *secrets) })
			if err != nil {
				return err
			}
		}
		return w.Flush()
	})
}

func queryUserInfo(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "query-user-info {-e ADDRESS | -i ID} [-V ID]",
		Short:   "show an account or user with access and secret keys",
		Example: "  ostor admin query-user-info -e user@email.com",
	}).withUser()
	return s.runForUser(func(ctx context.Context, c *client, u *admin.User) error {
		if *s.asJSON {
			const withSecrets = true
			return writeJSON(s.OutOrStdout(), jsonUser(u, withSecrets))
		}
		return writeUser(s.OutOrStdout(), u)
	})
}

// setState returns the command disable-user, or enable-user if disable is false. These commands
// print nothing without --json.
func setState(open opener, name string, disable bool) *cobra.Command {
	short := "let a disabled account or user in again"
	if disable {
		short = "refuse all requests of an account or user; keys and buckets stay"
	}
	s := newCommand(open, &cobra.Command{
		Use:     name + " {-e ADDRESS | -i ID} [-n KEYSET] [-V ID]",
		Short:   short,
		Example: "  ostor admin " + name + " -e user@email.com",
	}).withUser()
	keySet := s.keySetFlag()
	return s.run(func(ctx context.Context, c *client) error {
		id, err := s.userID(ctx, c)
		if err != nil {
			return err
		}
		_, err = call[any](ctx, c, "PATCH", userPath(id, *keySet), admin.UserChange{Disabled: &disable})
		if err != nil || !*s.asJSON {
			return err
		}
		return writeJSON(s.OutOrStdout(), stateJSON{UserID: id, State: admin.StateName(disable)})
	})
}

func deleteUser(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "delete-user {-e ADDRESS | -i ID} [-V ID]",
		Short: "delete a user, or an account without buckets and users",
		Long: `delete-user deletes an account or a user, with all access keys. Delete an account's buckets and
users first, or the command fails.

The command first disables the account or user. It then waits five seconds until all gateways know
that, so that nobody can create a bucket during the deletion. If you interrupt the command, the
account or user may stay disabled. Run it again to finish, or use enable-user.`,
		Example: "  ostor admin delete-user -i bf0b3b15eb7c9019",
	}).withUser()
	return s.run(func(ctx context.Context, c *client) error {
		id, err := s.userID(ctx, c)
		if err != nil {
			return err
		}
		if _, err := call[struct{}](ctx, c, "DELETE", "/users/"+id, nil); err != nil {
			return err
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), stateJSON{UserID: id, State: "deleted"})
		}
		return s.printf("Deleted user: user id=%s\n", id)
	})
}

func genAccessKey(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "gen-access-key {-e ADDRESS | -i ID} [-n KEYSET] [-k KEY] [--expires TIME] [-V ID]",
		Short: "add a key pair to an account, user or key set",
		Long: `gen-access-key adds a key pair to an account, a user or a key set. Each of these can have two key
pairs.

To keep using an access key from another system, give it with -k. The command then asks for the
secret key, or reads the secret key from standard input.`,
		Example: `  ostor admin gen-access-key -e user@email.com
  ostor admin gen-access-key -e user@email.com -k AKIAIOSFODNN7EXAMPLE < secret.txt
  ostor admin gen-access-key -e user@email.com --expires 2027-01-31`,
	}).withUser()
	keySet := s.Flags().StringP("account", "n", "",
		"`NAME` of the key set that gets the key (default: none)")
	key := s.Flags().StringP("key", "k", "", "import this existing access `KEY` instead of generating one")
	expires := s.expiresFlag()
	return s.run(func(ctx context.Context, c *client) error {
		n, err := s.newKey(*key, *expires)
		if err != nil {
			return err
		}
		n.Account = *keySet
		id, err := s.userID(ctx, c)
		if err != nil {
			return err
		}
		k, err := call[admin.Key](ctx, c, "POST", "/users/"+id+"/keys", n)
		if err != nil {
			return err
		}
		if *key != "" {
			k.SecretKey = hidden // do not print a secret that the user has supplied
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), changedKeyJSON{UserID: id,
				LegacyKey: admin.LegacyKey{AWSAccessKeyID: k.AccessKey, AWSSecretAccessKey: k.SecretKey}})
		}
		return s.printf("Generate access key: user id=%s, access key id=%s,\nsecret access "+
			"key=%s\n", id, k.AccessKey, k.SecretKey)
	})
}

// expiresFlag adds the flag --expires for a new access key, and returns its value.
func (s *subcommand) expiresFlag() *string {
	return s.Flags().String("expires", "",
		"`TIME` when the key stops working: 30d, 2027-01-31 (midnight UTC), 2027-01-31T12:00:00Z or never")
}

// newKey builds the request for a new key from the flags. If accessKey is given, the key is
// imported, and newKey reads its secret key from the standard input.
func (s *subcommand) newKey(accessKey, expires string) (n admin.NewKey, err error) {
	// Lists print "-" or "never" for a key that does not expire, so accept both.
	if expires != "" && expires != "-" && !strings.EqualFold(expires, "never") {
		t, err := parse.Future(expires, time.Now())
		if err != nil {
			return n, cli.Usage(fault.Wrap(fault.Invalid, err, "--expires"))
		}
		n.Expires = &t
	}
	n.AccessKey = accessKey
	if accessKey != "" {
		n.SecretKey, err = readSecret(s)
	}
	return n, err
}

// printUsers prints the result of query-users for a terminal, with names and headings.
func (s *subcommand) printUsers(ctx context.Context, c *client, filter url.Values, secrets bool) error {
	t := table{{"ACCOUNT", "USER", "ACCESS KEY", "SECRET KEY", "ID"}}
	if err := eachUser(ctx, c, filter, func(users []admin.User) error {
		var owners []string
		for i := range users {
			owners = append(owners, users[i].Owner)
		}
		names := c.namesOf(ctx, owners...)
		for i := range users {
			u := &users[i]
			// A root user has no owner, so their own e-mail address is that of the account.
			w := u.Who(cmp.Or(names.Of(u.Owner), u.Email))
			keys := keysOf(w, u, secrets)
			if len(keys) == 0 {
				t.add(w.Account, w.User, "", "", u.ID)
			}
			for j := range keys {
				t.add(w.Account, w.User, keys[j].AccessKey, secretOf(&keys[j].Key), u.ID)
			}
		}
		return nil
	}); err != nil {
		return err
	}

	// Sort the rows below the heading by account and user, which are the first two columns.
	slices.SortStableFunc(t[1:], func(a, b []string) int { return slices.Compare(a[:2], b[:2]) })
	return s.print(nil, t)
}

// readSecret reads a secret key from the standard input. On a terminal it prompts for it, and does
// not echo it.
func readSecret(s *subcommand) (string, error) {
	if in, ok := s.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		fmt.Fprint(s.ErrOrStderr(), "Secret key: ")
		b, err := cli.ReadPassword(in)
		fmt.Fprintln(s.ErrOrStderr())
		return nonEmpty(parse.Secret(b), err)
	}
	return nonEmpty(parse.SecretLine(s.InOrStdin()))
}

// nonEmpty passes on the result of reading a secret key, but turns an empty key into an error. The
// API would replace an empty key with a random secret, which the user would never see.
func nonEmpty(secret string, err error) (string, error) {
	if err == nil && secret == "" {
		err = fault.New(fault.Invalid, "standard input has no secret key")
	}
	return secret, err
}

func revokeAccessKey(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "revoke-access-key {-e ADDRESS | -i ID} -k KEY [-V ID]",
		Short:   "remove a key pair of an account, user or key set",
		Example: "  ostor admin revoke-access-key -e user@email.com -k de86d1c19e616455YIPU",
	}).withUser()
	key := s.Flags().StringP("key", "k", "", "access `KEY` id of the pair")
	s.Flags().StringP("account", "n", "", "`NAME` of the key set that has the key; optional")
	s.require("key")
	return s.run(func(ctx context.Context, c *client) error {
		id, err := s.userID(ctx, c)
		if err != nil {
			return err
		}
		if _, err := call[struct{}](ctx, c, "DELETE", "/users/"+id+"/keys/"+url.PathEscape(*key), nil); err != nil {
			return err
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), changedKeyJSON{UserID: id,
				LegacyKey: admin.LegacyKey{AWSAccessKeyID: *key}, State: "revoked"})
		}
		return s.printf("Revoke access key: user id=%s, access key id=%s\n", id, *key)
	})
}
