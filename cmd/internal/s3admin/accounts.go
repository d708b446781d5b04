package s3admin

import (
	"context"
	"net/url"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/internal/fault"
)

// withKeySet adds the required flag --name, which names a key set, and returns its value.
func (s *subcommand) withKeySet() (name *string) {
	name = s.Flags().StringP("name", "n", "", "`NAME` of the key set")
	s.require("name")
	return name
}

// createAccount returns ostor admin create-account. Despite its name, it creates a key set.
func createAccount(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "create-account -n NAME {-e ADDRESS | -i ID} [-V ID]",
		Short: "add a key set with a key pair to an account or user",
		Long: `Despite its name, create-account does not create an account; ostor account create does.
create-account gives an existing account or user a key set: a named set of additional access keys,
for example for one application.

The new keys have the same rights as the holder's other keys, unless you restrict them with
set-policy -n. You can delete a key set without affecting the other keys.`,
		Example: "  ostor admin create-account -n backup -e user@email.com",
	}).withUser()
	name := s.withKeySet()
	return s.runForUser(func(ctx context.Context, c *client, u *admin.User) error {
		keySet, err := call[admin.Account](ctx, c, "POST", "/users/"+u.ID+"/accounts", map[string]string{"name": *name})
		if err != nil {
			return err
		}
		return s.printKeySet(u, &keySet)
	})
}

// printKeySet prints the key set a of the user u, with its keys.
func (s *subcommand) printKeySet(u *admin.User, a *admin.Account) error {
	if *s.asJSON {
		return writeJSON(s.OutOrStdout(), keySetJSON{u.Email, u.ID, legacyOwner(a)})
	}
	return writeKeySet(s.OutOrStdout(), u, a)
}

// legacyOwner converts a key set to the form in which ostor admin prints it with --json.
func legacyOwner(a *admin.Account) admin.LegacyOwner {
	return admin.LegacyOwner{Name: a.Name, AWSAccessKeys: admin.LegacyKeys(a.Keys)}
}

// listAccounts returns ostor admin list-user-accounts, which lists the key sets of a user.
func listAccounts(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "list-user-accounts {-e ADDRESS | -i ID} [-V ID]",
		Short: "list the key sets of an account or user",
		Long: `list-user-accounts lists the key sets of an account or user. A key set is a named set of additional
access keys. To list accounts, use ostor account list.`,
		Example: "  ostor admin list-user-accounts -e user@email.com",
	}).withUser()
	return s.runForUser(func(ctx context.Context, c *client, u *admin.User) error {
		if *s.asJSON {
			list := struct{ Accounts []admin.LegacyOwner }{[]admin.LegacyOwner{}}
			for i := range u.Accounts {
				list.Accounts = append(list.Accounts, legacyOwner(&u.Accounts[i]))
			}
			return writeJSON(s.OutOrStdout(), list)
		}
		return writeKeySets(s.OutOrStdout(), u)
	})
}

// queryAccount returns ostor admin query-account-info, which shows one key set of a user.
func queryAccount(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "query-account-info -n NAME {-e ADDRESS | -i ID} [-V ID]",
		Short: "show a key set with its keys",
		Long: `query-account-info shows one key set of an account or user, with its keys. A key set is a named set
of additional access keys. To show an account, use ostor account show.`,
		Example: "  ostor admin query-account-info -n backup -e user@email.com",
	}).withUser()
	name := s.withKeySet()
	return s.runForUser(func(ctx context.Context, c *client, u *admin.User) error {
		for i := range u.Accounts {
			keySet := &u.Accounts[i]
			if keySet.Name != *name {
				continue
			}
			return s.printKeySet(u, keySet)
		}
		return fault.New(fault.NotFound, "user %s has no account %q", u.ID, *name)
	})
}

// deleteAccount returns ostor admin delete-account. Despite its name, it deletes a key set.
func deleteAccount(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "delete-account -n NAME {-e ADDRESS | -i ID} [-V ID]",
		Short: "delete a key set with its keys",
		Long: `Despite its name, delete-account does not delete an account; ostor account delete does.
delete-account deletes one key set of an account or user, with the keys in that set.`,
		Example: "  ostor admin delete-account -n backup -e user@email.com",
	}).withUser()
	name := s.withKeySet()
	return s.run(func(ctx context.Context, c *client) error {
		id, err := s.userID(ctx, c)
		if err != nil {
			return err
		}
		_, err = call[struct{}](ctx, c, "DELETE", "/users/"+id+"/accounts/"+url.PathEscape(*name), nil)
		if err != nil {
			return err
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), struct {
				UserID string `json:"UserId"`
				Name   string
				State  string
			}{id, *name, "deleted"})
		}
		return s.printf("Deleted account: user id=%s, account name=%s\n", id, *name)
	})
}
