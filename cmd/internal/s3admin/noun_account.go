package s3admin

import (
	"context"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/gateway/limits"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
)

const exampleAccount = "customer@example.com"

// accountNoun returns ostor account with its subcommands.
func accountNoun(open opener) *cobra.Command {
	const disable, enable = true, false
	return newNoun("account", "list and manage accounts, with their quotas and limits",
		`An account owns buckets, and has users who work in them. Give each customer or team its own account.
The account's own identity is called its root user, and may do everything in the account.

ACCOUNT is the e-mail address of an account, an access key of its root user, its ARN, or its id.`,
		accountList(open), accountShow(open), accountCreate(open), accountDelete(open), accountRole(open),
		accountPurge(open),
		switchVerb(open, "account", exampleAccount, findAccount, disable),
		switchVerb(open, "account", exampleAccount, findAccount, enable),
		limitVerb(open, "account", exampleAccount, quotaKind), limitVerb(open, "account", exampleAccount, rateKind),
		usageVerb(open, "account", exampleAccount))
}

// accountRow is an account in a list.
type accountRow struct {
	Account    string `json:"account"`
	ID         string `json:"id"`
	Bytes      int64  `json:"bytes"`
	Objects    int64  `json:"objects"`
	Buckets    int64  `json:"buckets"`
	Unknown    bool   `json:"usageUnknown,omitempty"` // true if the usage of a bucket is unknown
	QuotaBytes int64  `json:"quotaBytes"`
	System     bool   `json:"system"`
	Disabled   bool   `json:"disabled"`

	Roles []adminpolicy.Role `json:"roles,omitempty"`
}

func accountList(open opener) *cobra.Command {
	v := newVerb(open, "list", "list the accounts, the largest first",
		`list shows all accounts with their sizes and quotas, the largest first. A size includes all versions
of all objects, and unfinished uploads.`,
		"ostor account list ./data", "ostor account list --sort name --json")
	order := v.sortFlag()
	v.slow = true
	return v.do(func(ctx context.Context, c *client) error {
		bySize, err := order()
		if err != nil {
			return err
		}
		rows, err := accountRows(ctx, c)
		if err != nil {
			return err
		}
		if bySize {
			largestFirst(rows, func(r *accountRow) int64 { return r.Bytes })
		}
		t := table{{"ACCOUNT", "SIZE", "QUOTA", "OBJECTS", "BUCKETS", "STATE"}}
		for _, r := range rows {
			size := sizeText(r.Bytes)
			objects := numberText(r.Objects)
			if r.Unknown {
				size = "unknown"
				objects = "unknown"
			}
			t.add(r.Account, size, quotaText(r.QuotaBytes), objects, numberText(r.Buckets),
				accountState(r.Disabled, r.System, r.Roles))
		}
		return v.print(map[string]any{"accounts": rows}, t)
	})
}

// accountRows returns all accounts, sorted by e-mail address. It gets their usage by adding up the
// list of all buckets, which needs far fewer requests than asking for each account.
func accountRows(ctx context.Context, c *client) ([]accountRow, error) {
	defaults, err := call[limits.Defaults](ctx, c, "GET", "/defaults", nil)
	if err != nil {
		return nil, err
	}
	sums := map[string]accountRow{} // by the id of the account
	const anyOwner, withTotal = "", false
	if err := eachBucket(ctx, c, anyOwner, withTotal, func(page *admin.BucketPage) error {
		for i := range page.Buckets {
			b := &page.Buckets[i]
			sum := sums[b.Owner]
			sum.Buckets++
			if b.Usage == nil {
				sum.Unknown = true
			} else {
				sum.Bytes += b.Usage.TotalBytes
				sum.Objects += b.Usage.Objects
			}
			sums[b.Owner] = sum
		}
		return nil
	}); err != nil {
		return nil, err
	}
	rows := []accountRow{}
	err = eachPage(ctx, c, "/accounts", url.Values{}, func(page *admin.UserPage) (next string, err error) {
		for i := range page.Users {
			u := &page.Users[i]
			r := sums[u.ID]
			r.Account = u.Email
			r.ID = u.ID
			r.System = u.System
			r.Disabled = u.Disabled
			r.Roles = u.Roles
			r.QuotaBytes = u.Limits.Values(&defaults.User).Bytes
			rows = append(rows, r)
		}
		return page.Next, nil
	})
	return rows, err
}

// accountState says whether an account is enabled, and which rights as an administrator it has.
func accountState(disabled, system bool, roles []adminpolicy.Role) string {
	if len(roles) > 0 {
		return admin.StateName(disabled) + ", role " + rolesText(roles)
	}
	if system {
		return admin.StateName(disabled) + ", system"
	}
	return admin.StateName(disabled)
}

// accountContent says how much an account stores, and how many buckets and users it has.
type accountContent struct {
	Usage   *admin.Usage `json:"usage,omitempty"` // nil while a name server cannot report it
	Buckets int64        `json:"buckets"`
	Users   int64        `json:"users"` // counts users and roles
}

// contentOf returns how much the account with the given id stores, and how many buckets and users
// it has. If its usage is unavailable, Usage is nil and Buckets is 0.
func contentOf(ctx context.Context, c *client, id string) (content accountContent, err error) {
	used, err := call[admin.UserUsage](ctx, c, "GET", "/users/"+id+"/usage", nil)
	switch {
	case err == nil:
		content.Usage = &used.Usage
		content.Buckets = used.Buckets
	case admin.StatusOf(err) != http.StatusServiceUnavailable:
		return content, err
	}
	err = eachUser(ctx, c, url.Values{"owner": {id}}, func(users []admin.User) error {
		content.Users += int64(len(users))
		return nil
	})
	return content, err
}

func accountShow(open opener) *cobra.Command {
	v := newVerb(open, "show ACCOUNT", "show an account with its usage, limits, keys and policies",
		`show prints how much an account stores, its quota and limits, and the access keys of its root user.
It also prints the operator's policies for the account, and the account's groups, managed policies
and identity providers. Add --secrets to see the secret keys too.`,
		"ostor account show "+exampleAccount, "ostor account show ./data admin@ostor.local --secrets")
	secrets := v.secretsFlag()
	return v.do(func(ctx context.Context, c *client) error {
		p, err := readPerson(ctx, c, findAccount, v.names[0], secrets)
		if err != nil {
			return err
		}
		content, err := contentOf(ctx, c, p.ID)
		if err != nil {
			return err
		}
		const noBucket = ""
		applied, err := v.limitsOf(noBucket, p.ID).values(ctx, c)
		if err != nil {
			return err
		}
		t := p.fields()
		t.add("stores", contentText(content.Usage))
		if content.Usage != nil {
			t.add("buckets", numberText(content.Buckets))
		}
		t.add("users", numberText(content.Users))
		t.addLimits(applied)
		p.Access = readAccess[admin.UserAccess](ctx, v.subcommand, c, "/users/"+p.ID)
		t.addUserAccess(ctx, c, p.Who, p.Access)
		t.addKeys(p.Keys)
		return v.print(struct {
			*person
			accountContent
			Limits limits.Limits `json:"limits"`
		}{p, content, limitsJSON(applied)}, t)
	})
}

func accountCreate(open opener) *cobra.Command {
	v := newVerb(open, "create ADDRESS", "create an account with an access key",
		`create makes an account, and prints the access key and the secret key of its root user. ADDRESS is
an e-mail address that serves as the account's name. ostor sends no mail to it.

--system makes an administrator with all rights, and --role one with limits:

`+rolesHelp,
		"ostor account create "+exampleAccount+" --quota 1TB",
		"ostor account create monitor@example.com --role read-only",
		"ostor account create ./data ops@example.com --system")
	system := v.Flags().Bool("system", false, "make a system account, which may manage all others")
	wantedRoles := v.roleFlag()
	quota := v.quotaFlag()
	return v.do(func(ctx context.Context, c *client) error {
		quotaBytes, err := quota()
		if err != nil {
			return err
		}
		roles, err := wantedRoles()
		if err != nil {
			return err
		}
		account := admin.NewUser{Email: v.names[0], System: *system, Roles: roles}
		u, err := call[admin.User](ctx, c, "POST", "/users", account)
		if err != nil {
			return err
		}
		if err := v.printNew(u.Who(u.Email), &u.Keys[0]); err != nil || quotaBytes == nil {
			return err
		}

		// The quota needs a second request.
		const noBucket = ""
		change := limits.Change{"quotaBytes": new(float64(*quotaBytes))}
		if err := v.limitsOf(noBucket, u.ID).change(ctx, c, change); err != nil {
			return fault.Wrap(fault.KindOf(err), err, "the account has no quota yet: run ostor account quota")
		}
		return nil
	})
}

func accountDelete(open opener) *cobra.Command {
	v := newVerb(open, "delete ACCOUNT", "delete an account that has no buckets and no users",
		`delete removes an account and its keys. Delete the account's buckets and users first, or the command
refuses. To delete an account with all that it has, use ostor account purge.

The command disables the account, waits five seconds until all gateways know that, and then deletes
it. If you interrupt the command, the account may stay disabled. Run the command again to finish, or
use ostor account enable to keep the account.`,
		"ostor account delete "+exampleAccount)
	return v.do(func(ctx context.Context, c *client) error {
		w, err := findAccount(ctx, c, v.names[0])
		if err != nil {
			return err
		}
		content, err := contentOf(ctx, c, w.ID)
		if err != nil {
			return err
		}
		// Refuse an account that is not empty here. The API would refuse it too, but its error does
		// not say what is left.
		if content.Usage != nil && content.Buckets+content.Users > 0 {
			return fault.New(fault.NotEmpty, "the account has %s (%s) and %s. Delete them first; these commands list "+
				"them:\n  ostor bucket list --account %s\n  ostor user list --account %[4]s\n"+
				"Or delete all of it with ostor account purge %[4]s",
				countText(content.Buckets, "bucket"), contentText(content.Usage), countText(content.Users, "user"),
				cli.Quote(w.Account))
		}
		if _, err := call[struct{}](ctx, c, "DELETE", "/users/"+w.ID, nil); err != nil {
			return err
		}
		return v.done("account", w.Account, "deleted")
	})
}
