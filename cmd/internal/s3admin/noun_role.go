package s3admin

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/gateway/policy"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/text/escape"
)

const rolesHelp = `  read-only   sees the cluster, accounts, usage, requests and the audit log, and changes nothing
  customers   creates, limits, disables and deletes accounts and their buckets, and revokes keys

Neither role reads objects or secret keys, and neither changes an administrator.`

func accountRole(open opener) *cobra.Command {
	v := newVerb(open, "role ACCOUNT ROLE", "make an account an administrator with limits",
		`role replaces the roles that an account has as an administrator. ROLE is none, one of these roles,
or both with a comma between them:

`+rolesHelp+`

An account with a role cannot use S3, so it must have no buckets and no users. A system account with
a role has only the rights of that role, until you set the role none.`,
		"ostor account role monitor@example.com read-only", "ostor account role ./data support@example.com none")
	return v.do(func(ctx context.Context, c *client) error {
		roles, err := adminpolicy.ParseRoles(v.names[1])
		if err != nil {
			return cli.Usage(err)
		}
		w, err := findAccount(ctx, c, v.names[0])
		if err != nil {
			return err
		}
		u, err := call[admin.User](ctx, c, "PATCH", "/users/"+w.ID, admin.UserChange{Roles: &roles})
		if err != nil {
			return err
		}
		if *v.asJSON {
			return writeJSON(v.OutOrStdout(), struct {
				Account string             `json:"account"`
				Roles   []adminpolicy.Role `json:"roles"`
				System  bool               `json:"system"`
			}{w.Account, roles, u.System})
		}
		switch {
		case len(roles) > 0:
			return v.printf("The account %s has the role %s.\n", w.Account, rolesText(roles))
		case u.System:
			return v.printf("The account %s has no role. It is a system account, which may manage everything.\n",
				w.Account)
		}
		return v.printf("The account %s is no administrator.\n", w.Account)
	})
}

// roleFlag adds --role to the command that creates an account. The returned function parses the
// roles that the flag has got.
func (v *verb) roleFlag() (roles func() ([]adminpolicy.Role, error)) {
	texts := v.Flags().StringArray("role", nil, "make an administrator with this `ROLE`: read-only or customers")
	v.MarkFlagsMutuallyExclusive("role", "system")
	return func() ([]adminpolicy.Role, error) {
		roles, err := adminpolicy.ParseRoles(*texts...)
		// Wrap and Usage both return nil if err is nil.
		return roles, cli.Usage(fault.Wrap(fault.Invalid, err, "--role"))
	}
}

// rolesText joins roles with commas, which is the form that ostor account role takes.
func rolesText(roles []adminpolicy.Role) string {
	var names []string
	for _, role := range roles {
		names = append(names, string(role))
	}
	return strings.Join(names, ",")
}

// warnOfManagement warns of likely mistakes in the new policy of an administrator: an admin: action
// that does not exist, or a policy that leaves a system account without any right to manage the
// store.
func (s *subcommand) warnOfManagement(u *admin.User) {
	if !u.System && len(u.Roles) == 0 {
		return
	}
	warn := func(format string, args ...any) {
		fmt.Fprintln(s.ErrOrStderr(), "warning: "+escape.Line(fmt.Sprintf(format, args...)))
	}
	for _, name := range adminpolicy.UnknownActions(u.Policy) {
		warn("%s matches no action of ostor, so it has no effect: see docs/reference/administrators.md", name)
	}

	// Warn of a lock-out only if this is a system account whose rights depend on this policy alone.
	parsed, err := policy.ParseIdentity(u.Policy)
	if err != nil || len(u.Roles) > 0 || len(u.Groups) > 0 || adminpolicy.AllowsAny(parsed) {
		return
	}
	warn("this policy allows no action of admin:, so %s can no longer administer the store. To undo that, run "+
		"%s -i %s on a host of the store", u.Email, cli.Hint("ostor admin rm-policy"), u.ID)
}
