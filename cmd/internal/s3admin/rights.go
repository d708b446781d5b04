package s3admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/gateway/policy"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// findUser returns the id of the account or user that a text names. It tries, in this order: a full
// id, an e-mail address, the other forms that admin.FindWho knows, and an id without its leading
// zeros.
func findUser(ctx context.Context, c *client, text string) (string, error) {
	id, idErr := cluster.ParseID(text)
	isNumber := idErr == nil && id != 0
	fullID := cluster.UserID(id).String()
	if isNumber && len(text) == len(fullID) {
		return fullID, nil
	}

	u, emailErr := userByEmail(ctx, c, text)
	if !errors.Is(emailErr, fault.NotFound) {
		return u.ID, emailErr
	}

	w, whoErr := admin.FindWho(ctx, c.do, text)
	switch {
	case whoErr == nil:
		return w.ID, nil
	case !errors.Is(whoErr, fault.NotFound):
		return "", whoErr
	case isNumber:
		return fullID, nil
	case !strings.Contains(text, "@"):
		return "", fault.New(fault.NotFound, "there is no user with the address, name or access key %q", text)
	case errors.Is(whoErr, admin.ErrOnlyAsName):
		// This error is more helpful, because it names the user who may be meant.
		return "", whoErr
	}
	return "", emailErr
}

// change reads the user that the flags name, and applies the change that f returns for them. It
// returns the changed user. If somebody else changes the user meanwhile, the ETag no longer
// matches, and it starts again.
func (s *subcommand) change(ctx context.Context, c *client, f func(u *admin.User) (admin.UserChange, error)) (
	admin.User, error) {
	id, err := s.userID(ctx, c)
	if err != nil {
		return admin.User{}, err
	}
	for {
		const anyETag = ""
		u, etag, err := callIf[admin.User](ctx, c, "GET", "/users/"+id, anyETag, nil)
		if err != nil {
			return u, err
		}
		change, err := f(&u)
		if err != nil {
			return u, err
		}
		u, _, err = callIf[admin.User](ctx, c, "PATCH", "/users/"+id, etag, change)
		if !errors.Is(err, fault.Precondition) {
			return u, err
		}
	}
}

// identityFlags are the flags that name the owner of a policy: a user, a key set or an operator
// group.
type identityFlags struct {
	*subcommand
	group, keySet *string
}

// withIdentity adds the flags that name a user, one of their key sets, or an operator group.
func (s *subcommand) withIdentity() identityFlags {
	s.addUser()
	id := identityFlags{s, s.Flags().StringP("group", "g", "", "`NAME` of an operator group"), s.keySetFlag()}
	s.MarkFlagsMutuallyExclusive("email", "id", "group")
	// --account names a key set, which only a user can have.
	s.MarkFlagsMutuallyExclusive("account", "group")
	s.MarkFlagsOneRequired("email", "id", "group")
	return id
}

// path returns the path of the management API for the identity that the flags name.
func (h identityFlags) path(ctx context.Context, c *client) (string, error) {
	if *h.group != "" {
		return "/groups/" + url.PathEscape(*h.group), nil
	}
	id, err := h.userID(ctx, c)
	return userPath(id, *h.keySet), err
}

// keySetFlag adds the flag --account, which names a key set of the user.
func (s *subcommand) keySetFlag() (name *string) {
	return s.Flags().StringP("account", "n", "", "act on the key set with this `NAME`, not on its account or user")
}

// userPath returns the path of the management API for a user. If keySet is not empty, it returns
// the path for the user's key set of that name.
func userPath(id, keySet string) string {
	if keySet == "" {
		return "/users/" + id
	}
	return "/users/" + id + "/accounts/" + url.PathEscape(keySet)
}

// withPolicy is the field with the policy in the JSON of a user, key set or group.
type withPolicy struct {
	Policy json.RawMessage `json:"policy"`
}

func setPolicy(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "set-policy {-e ADDRESS | -i ID | -g GROUP} [-n KEYSET] -f FILE [-V ID]",
		Short: "set the policy of an account, user, key set or operator group",
		Long: `set-policy sets the policy of an account, user, key set or operator group. FILE is a JSON document
like a bucket policy, but without principals. The effect depends on who gets the policy:

- A user may do in the account's buckets what their own policy and their groups' policies allow.
- An account's policy limits the root user and all users of that account. Without such a policy, the
  root user may do everything in the account. A system account with a policy may manage the store
  only as far as that policy allows actions of admin:.
- A key set's policy further limits the keys in that set.
- An operator group passes its policy on to its members. Accounts, and users of any account, can
  join it with join-group. If the group does not exist, set-policy creates it.`,
		Example: `  ostor admin set-policy -g readers -f readers.json
  ostor admin set-policy -e bob@example.com -f - < policy.json`,
	}).withIdentity()
	file := s.Flags().StringP("file", "f", "", "`FILE` with the policy; - is the standard input")
	s.require("file")
	return s.run(func(ctx context.Context, c *client) error {
		doc, err := readInput(s.InOrStdin(), *file, parse.PolicyLimit)
		if err != nil {
			return err
		}
		v, err := parse.ParseJSON(doc)
		if err != nil {
			return fault.Wrap(fault.Invalid, err, "the policy in %s", *file)
		}
		// Accept only a JSON object. The API would take null as a request to remove the policy.
		if doc[v.Start] != '{' {
			return fault.New(fault.Invalid, "the policy in %s is no JSON object; rm-policy removes a policy", *file)
		}
		path, err := s.path(ctx, c)
		if err != nil {
			return err
		}
		// PUT creates the group if it does not exist.
		method := "PATCH"
		if *s.group != "" {
			method = "PUT"
		}
		// The reply is decoded as a user even for a group or a key set, because all three have the
		// policy in the same field.
		identity, err := call[admin.User](ctx, c, method, path, withPolicy{doc})
		if errors.Is(err, fault.Invalid) && len(doc) <= policy.MaxBytes {
			// Parse the file here for a better error. The API has seen the policy as one line, so
			// it cannot say where the mistake is.
			if _, mistake := policy.ParseIdentity(doc); mistake != nil {
				return fault.Wrap(fault.Invalid, mistake, "the policy in %s is not valid", *file)
			}
		}
		if err != nil {
			return err
		}
		// Warn of likely mistakes in the admin: actions of an administrator's policy.
		s.warnOfManagement(&identity)
		if !*s.asJSON {
			return nil
		}
		return writeJSON(s.OutOrStdout(), withPolicy{identity.Policy})
	})
}

func queryPolicy(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "query-policy {-e ADDRESS | -i ID | -g GROUP} [-n KEYSET] [-V ID]",
		Short:   "print the policy of an account, user, key set or operator group",
		Example: "  ostor admin query-policy -g readers",
	}).withIdentity()
	return s.run(func(ctx context.Context, c *client) error {
		path, err := s.path(ctx, c)
		if err != nil {
			return err
		}
		p, err := call[withPolicy](ctx, c, "GET", path, nil)
		if err != nil {
			return err
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), p)
		}
		if p.Policy == nil {
			return fault.New(fault.NotFound, "there is no policy from set-policy. "+
				"Rights from ostor user create, the console or aws iam are not shown here")
		}
		var text bytes.Buffer
		if err := json.Indent(&text, p.Policy, "", "  "); err != nil {
			return err
		}
		_, err = fmt.Fprintln(s.OutOrStdout(), text.String())
		return err
	})
}

func removePolicy(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "rm-policy {-e ADDRESS | -i ID} [-n KEYSET] [-V ID]",
		Short:   "remove the inline policy of an account, user or key set",
		Example: "  ostor admin rm-policy -e bob@example.com",
	}).withUser()
	keySet := s.keySetFlag()
	return s.run(func(ctx context.Context, c *client) error {
		id, err := s.userID(ctx, c)
		if err != nil {
			return err
		}
		none := withPolicy{json.RawMessage("null")}
		_, err = call[withPolicy](ctx, c, "PATCH", userPath(id, *keySet), none)
		if err != nil {
			return err
		}

		// Read the user for --json, because the reply above may be about a key set.
		u, err := call[admin.User](ctx, c, "GET", "/users/"+id, nil)
		return s.printRights(&u, err)
	})
}

// printRights returns err if it is not nil. Otherwise, with --json, it prints the groups, policy
// and trusts of a user that the command has changed.
func (s *subcommand) printRights(u *admin.User, err error) error {
	if err != nil || !*s.asJSON {
		return err
	}
	return writeJSON(s.OutOrStdout(), rightsJSON{u.ID, u.Groups, u.Policy, u.Trusts})
}

// rightsJSON is the --json output of a command that has changed the rights of a user.
type rightsJSON struct {
	UserID string `json:"UserId"`
	Groups []string
	Policy json.RawMessage `json:",omitempty"`
	Trusts []account.Trust
}

func listGroups(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "list-groups [-V ID]",
		Short:   "list the operator groups; query-users -g shows who is in one",
		Example: "  ostor admin list-groups",
	})
	return s.run(func(ctx context.Context, c *client) error {
		all := []account.Group{}
		err := eachPage(ctx, c, "/groups", url.Values{}, func(page *admin.GroupPage) (next string, err error) {
			all = append(all, page.Groups...)
			return page.Next, nil
		})
		if err != nil {
			return err
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), admin.GroupPage{Groups: all})
		}
		for _, g := range all {
			if err := s.printf("%s\n", g.Name); err != nil {
				return err
			}
		}
		return nil
	})
}

// groupFlag adds the required flag --group, which names an operator group, and returns its value.
func (s *subcommand) groupFlag() (name *string) {
	name = s.Flags().StringP("group", "g", "", "`NAME` of the operator group")
	s.require("group")
	return name
}

func deleteGroup(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "delete-group -g GROUP [-V ID]",
		Short:   "delete an operator group that nobody is in",
		Example: "  ostor admin delete-group -g readers",
	})
	name := s.groupFlag()
	return s.run(func(ctx context.Context, c *client) error {
		_, err := call[struct{}](ctx, c, "DELETE", "/groups/"+url.PathEscape(*name), nil)
		if err != nil || !*s.asJSON {
			return err
		}
		return writeJSON(s.OutOrStdout(), struct{ Name, State string }{*name, "deleted"})
	})
}

// setGroup returns the command join-group, or leave-group if join is false.
func setGroup(open opener, name string, join bool) *cobra.Command {
	short := "take an account or user out of an operator group"
	if join {
		short = "give an account or user the rights of an operator group"
	}
	s := newCommand(open, &cobra.Command{
		Use:     name + " -g GROUP {-e ADDRESS | -i ID} [-V ID]",
		Short:   short,
		Example: "  ostor admin " + name + " -g readers -e bob@example.com",
	}).withUser()
	group := s.groupFlag()
	return s.run(func(ctx context.Context, c *client) error {
		u, err := s.change(ctx, c, func(u *admin.User) (admin.UserChange, error) {
			groups := slices.DeleteFunc(u.Groups, func(g string) bool { return g == *group })
			if join {
				groups = append(groups, *group)
			}
			return admin.UserChange{Groups: &groups}, nil
		})
		return s.printRights(&u, err)
	})
}

func addTrust(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use: "add-trust {-e ADDRESS | -i ID} {--user USER | --issuer URL --audience NAME --claim NAME=VALUE...} " +
			"[-V ID]",
		Short: "let others get temporary keys of a user",
		Long: `add-trust lets someone else get temporary keys that act as a user. Name that user with -e or -i.

With --user, another user may get the keys, by calling AssumeRole.

With --issuer, anyone who has a matching token from that OpenID Connect provider may get the keys,
by calling AssumeRoleWithWebIdentity. A token matches if it meets both conditions:

- It has every claim that you give with --claim. In a value, * matches any text. In a name, a dot
  selects a nested field, as in realm_access.roles.
- Its claim azp equals --audience. If the token has no azp, its claim aud must equal --audience. If
  you give a --claim for aud or azp, the audience may be in either of these two claims.`,
		Example: `  ostor admin add-trust -e deploy@example.com --user bob@example.com
  ostor admin add-trust -e deploy@example.com --issuer https://token.actions.githubusercontent.com \
    --audience sts.amazonaws.com --claim sub=repo:example/shop:*`,
	}).withUser()
	user := s.Flags().String("user", "", "address, name or id of the `USER` that may get keys")
	issuer := s.Flags().String("issuer", "", "`URL` of an identity provider (OpenID Connect)")
	audience := s.Flags().String("audience", "", "`NAME` of the audience or client of its tokens")
	claims := s.Flags().StringArray("claim", nil, "`NAME=VALUE` that a token must have, such as sub=alice")
	s.MarkFlagsOneRequired("user", "issuer")
	s.MarkFlagsMutuallyExclusive("user", "issuer")
	return s.run(func(ctx context.Context, c *client) error {
		trust := account.Trust{Issuer: *issuer, Audience: *audience}
		for _, claim := range *claims {
			name, value, ok := strings.Cut(claim, "=")
			if !ok {
				return cli.Usage(fault.New(fault.Invalid, "--claim %q: want NAME=VALUE", claim))
			}
			if _, twice := trust.Claims[name]; twice {
				return cli.Usage(fault.New(fault.Invalid, "--claim %q is given twice: add a trust for each value",
					name))
			}
			if trust.Claims == nil {
				trust.Claims = map[string]string{}
			}
			trust.Claims[name] = value
		}
		if *user != "" {
			var err error
			trust.User, err = findUser(ctx, c, *user)
			if err != nil {
				return err
			}
		}
		if err := trust.Check(); err != nil {
			return cli.Usage(err)
		}
		u, err := s.change(ctx, c, func(u *admin.User) (admin.UserChange, error) {
			trusts := append(u.Trusts, trust)
			return admin.UserChange{Trusts: &trusts}, nil
		})

		// Print the ARN that a client must name to get the temporary keys.
		if err != nil || *s.asJSON {
			return s.printRights(&u, err)
		}
		return s.printf("RoleArn: arn:aws:iam::%s:role/%s\n", cmp.Or(u.Owner, u.ID), u.ID)
	})
}

func removeTrusts(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "rm-trusts {-e ADDRESS | -i ID} [-V ID]",
		Short: "remove the trusts that add-trust has added to a user",
		Long: `rm-trusts removes every trust that add-trust has added to a user, so that nobody can get new
temporary keys through them. Existing temporary keys work until they expire. To end them at once,
disable the user.`,
		Example: "  ostor admin rm-trusts -e deploy@example.com",
	}).withUser()
	return s.run(func(ctx context.Context, c *client) error {
		id, err := s.userID(ctx, c)
		if err != nil {
			return err
		}
		u, err := call[admin.User](ctx, c, "PATCH", "/users/"+id, admin.UserChange{Trusts: &[]account.Trust{}})
		return s.printRights(&u, err)
	})
}

// explain returns ostor admin explain, which says whether a user may do something.
func explain(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "explain --user USER --action ACTION --resource RESOURCE [--condition NAME=VALUE] [-V ID]",
		Short: "say whether a user may do something, and which rule decides",
		Long: `explain says whether a request would be allowed, and which rule decides. It does the same as ostor
user explain. If a policy has conditions, for example on the client's address, give their values
with --condition.`,
		Example: `  ostor admin explain --user bob@example.com --action s3:GetObject --resource bucket1/key
  ostor admin explain --user anonymous --action s3:ListBucket --resource arn:aws:s3:::bucket1 \
    --condition aws:SourceIp=192.0.2.1`,
	})
	user := s.Flags().String("user", "", "the `USER`: anonymous, "+whoHelp)
	action := s.Flags().String("action", "", "`ACTION` as in policies, or an operation: s3:ListBucket, ListObjectsV2")
	resource := s.Flags().String("resource", "", "`BUCKET` or BUCKET/KEY, also as an s3:// address or an ARN")
	conditions := s.Flags().StringArray("condition", nil, "`NAME=VALUE` of a condition key")
	s.require("user")
	s.require("action")
	return s.run(func(ctx context.Context, c *client) error {
		return s.explain(ctx, c, *user, *action, *resource, *conditions)
	})
}

// explain asks the API whether a user may do something, and prints the answer with the deciding
// rule.
func (s *subcommand) explain(ctx context.Context, c *client, user, action, resource string, conditions []string) error {
	q := url.Values{"user": {user}, "action": {action}, "resource": {resource}, "condition": conditions}
	if user != admin.Anonymous {
		id, err := findUser(ctx, c, user)
		if err != nil {
			return err
		}
		q.Set("user", id)

		// If the user was named by one of their access keys, the policy of that key counts too.
		owners, err := call[admin.UserPage](ctx, c, "GET", "/users?key="+url.QueryEscape(user), nil)
		if err != nil {
			return err
		}
		// Check that the key's owner is this user, and that the text is not also the user's e-mail
		// address.
		if len(owners.Users) > 0 && owners.Users[0].ID == id && owners.Users[0].Email != user {
			q.Set("key", user)
		}
	}
	e, err := call[admin.Explanation](ctx, c, "GET", "/explain?"+q.Encode(), nil)
	if err != nil {
		return err
	}
	if *s.asJSON {
		return writeJSON(s.OutOrStdout(), e)
	}
	answer := "denied"
	if e.Allowed {
		answer = "allowed"
	}
	return s.printf("%s: %s (%s)\n", answer, e.Reason, e.Rule)
}
