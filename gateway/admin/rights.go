package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Question asks whether somebody may do something.
type Question struct {
	User       cluster.UserID // 0 = anonymous
	Action     string         // as policies name it, or the name of an S3 operation
	Resource   string         // a bucket or an object: BUCKET/KEY, an ARN or an s3:// address
	Conditions map[string][]string
	Key        string // an access key of User, whose policy applies too; "" = none
}

// Explanation answers a Question.
type Explanation struct {
	Allowed bool   `json:"allowed"`
	Rule    string `json:"rule" doc:"Name of the rule that decided."`
	Reason  string `json:"reason"`
}

// GroupPage is a page of groups.
type GroupPage struct {
	Groups []account.Group `json:"groups"`
	Next   string          `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
}

// GroupPath names a group in a path.
type GroupPath struct {
	Group string `path:"group"`
}

// Anonymous stands in place of a user id, to ask about requests without a signature.
const Anonymous = "anonymous"

// registerRights adds the operations for operator groups, and the one that explains a decision.
func (m *Manager) registerRights(api huma.API) {
	type groupReply struct {
		ETag string `header:"ETag"`
		Body account.Group
	}
	operation(api, "list-groups", http.MethodGet, "/groups", "List groups of users", http.StatusOK,
		func(ctx context.Context, in *struct {
			After string `query:"after" doc:"Name of a group: only later ones are listed."`
			Limit int    `query:"limit" default:"100" minimum:"1" maximum:"1000"`
		}) (*struct{ Body GroupPage }, error) {
			groups, more, err := m.Accounts.Groups(ctx, in.After, in.Limit)
			page := GroupPage{Groups: append([]account.Group{}, groups...)}
			if more && len(groups) > 0 {
				page.Next = groups[len(groups)-1].Name
			}
			return &struct{ Body GroupPage }{page}, err
		})
	operation(api, "get-group", http.MethodGet, "/groups/{group}", "Get a group", http.StatusOK,
		func(ctx context.Context, in *GroupPath) (*groupReply, error) {
			g, err := m.Accounts.Group(ctx, in.Group)
			return &groupReply{etag(g.Epoch), g}, err
		})
	operation(api, "put-group", http.MethodPut, "/groups/{group}", "Make a group, or change its policy", http.StatusOK,
		func(ctx context.Context, in *struct {
			GroupPath
			Version
			Body struct {
				Policy json.RawMessage `json:"policy" doc:"A policy without principals."`
			}
		}) (*groupReply, error) {
			expect, err := in.epoch()
			if err != nil {
				return nil, err
			}
			g, err := m.PutGroup(ctx, in.Group, expect, in.Body.Policy)
			return &groupReply{etag(g.Epoch), g}, err
		})
	action(api, "delete-group", http.MethodDelete, "/groups/{group}", "Delete a group without users",
		func(ctx context.Context, in *GroupPath) error { return m.DeleteGroup(ctx, in.Group) })
	operation(api, "explain", http.MethodGet, "/explain", "Say who may do what, and why", http.StatusOK,
		func(ctx context.Context, in *struct {
			User      string   `query:"user" required:"true" doc:"Id of a user, or anonymous."`
			Action    string   `query:"action" required:"true" doc:"As in policies, s3:GetObject, or an operation."`
			Resource  string   `query:"resource" doc:"A bucket, or BUCKET/KEY, also after s3://."`
			Key       string   `query:"key" doc:"An access key of the user, whose state and policy count too."`
			Condition []string `query:"condition,explode" doc:"A condition key, such as aws:SourceIp=192.0.2.1."`
		}) (*struct{ Body Explanation }, error) {
			q := Question{Action: in.Action, Resource: in.Resource, Key: in.Key, Conditions: map[string][]string{}}
			var err error
			if in.User != Anonymous {
				q.User, err = userID(in.User)
				if err != nil {
					return nil, err
				}
			}
			for _, c := range in.Condition {
				name, value, ok := strings.Cut(c, "=")
				if !ok {
					return nil, fault.New(fault.Invalid, "condition %q: want NAME=VALUE", c)
				}
				name = strings.ToLower(name)
				q.Conditions[name] = append(q.Conditions[name], value)
			}
			e, err := m.explain(ctx, &q)
			return &struct{ Body Explanation }{e}, err
		})
}
