package s3admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
)

func listPolicies(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "list-policies [--warnings] [-V ID]",
		Short: "list the policies of all buckets, users, groups, roles and keys",
		Long: `list-policies prints a line for each stored policy, including the policies that customers have
written. The line has the kind of policy, the id of the account, the name of the policy's holder,
and the policy's text. "(MinIO)" marks a policy that was translated from MinIO.

A statement gets a warning if it uses a condition key that one of its actions does not provide, such
as s3:prefix with s3:PutObject. For that action, the condition has the same result for every
request. A translated policy gets a warning for each condition that ostor cannot enforce as MinIO
does.`,
		Example: `  ostor admin list-policies | grep -i aws:Referer
  ostor admin list-policies --warnings`,
	})
	onlyWarnings := s.Flags().Bool("warnings", false,
		"list only the policies that have warnings, and print the warnings")
	return s.run(func(ctx context.Context, c *client) error {
		all := []admin.ListedPolicy{}
		err := eachPage(ctx, c, "/policies", url.Values{}, func(page *admin.PolicyPage) (next string, err error) {
			for i := 0; i < len(page.Policies) && err == nil; i++ {
				switch p := &page.Policies[i]; {
				case *onlyWarnings && p.Warnings == nil:
					// --warnings leaves out the policies that have no warnings.
				case *s.asJSON:
					all = append(all, *p)
				default:
					err = s.printPolicy(p, s.shown(ctx, c, p.Account), *onlyWarnings)
				}
			}
			return page.Next, err
		})
		if err != nil || !*s.asJSON {
			return err
		}
		return writeJSON(s.OutOrStdout(), admin.PolicyPage{Policies: all})
	})
}

// printPolicy prints a line of list-policies. If warnings is true, the line has the policy's
// warnings in place of its text.
func (s *subcommand) printPolicy(p *admin.ListedPolicy, account string, warnings bool) error {
	var text bytes.Buffer
	if warnings {
		text.WriteString(strings.Join(p.Warnings, "; "))
	} else if err := json.Compact(&text, p.Policy); err != nil {
		return err
	}
	name := p.Name
	if p.MinIO {
		name += " (MinIO)"
	}
	return s.printf("%-7s %-16s %s: %s\n", p.Kind, cmp.Or(account, "-"), name, plainSlashes.Replace(text.String()))
}

// plainSlashes turns \/ in JSON into /. Some programs escape each slash in a policy, and grep would
// not find a path in it. The first pair keeps an escaped backslash from being taken for the start
// of \/.
var plainSlashes = strings.NewReplacer(`\\`, `\\`, `\/`, `/`)
