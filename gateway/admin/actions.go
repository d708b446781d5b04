package admin

import (
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	may "ostor/internal/iam/adminpolicy"
)

// actionsOf lists the policy actions of each operation, by the operation's id. To be admitted, a
// caller needs at least one of them. An operation with several actions then checks the exact action
// for each part of the request. An operation that is missing here is refused to every administrator
// who has a policy or a role.
var actionsOf = map[string][]may.Action{
	"get-info":    may.Actions(),
	"list-rights": may.Actions(),

	"list-users":    {may.ListAccounts},
	"list-accounts": {may.ListAccounts},
	"list-names":    {may.ListAccounts},
	"find-user":     {may.ListAccounts},
	"get-user":      {may.GetAccount},
	"create-user":   {may.CreateAccount, may.ManageIdentities},
	"change-user":   changesOfUser,
	"delete-user":   {may.DeleteAccount},
	"apply":         {may.CreateAccount, may.CreateBucket, may.CreateKey, may.ManageIdentities, may.SetLimits},

	"create-key":      {may.CreateKey},
	"replace-key":     {may.CreateKey},
	"delete-key":      {may.RevokeKey},
	"change-key":      {may.CreateKey, may.RevokeKey},
	"reissue-key":     {may.CreateKey},
	"list-key-uses":   {may.ListAccounts},
	"get-key-history": {may.GetAuditLog},
	"list-leftovers":  {may.GetAuditLog},
	"get-account":     {may.GetAccount},
	"create-account":  {may.CreateKey},
	"change-account":  {may.CreateKey, may.RevokeKey},
	"delete-account":  {may.RevokeKey},

	"list-policies": {may.ListPolicies},
	"explain":       {may.ListPolicies},
	"list-groups":   {may.ListPolicies},
	"get-group":     {may.ListPolicies},
	"put-group":     {may.ManageOperatorGroups},
	"delete-group":  {may.ManageOperatorGroups},

	"get-user-access":   {may.ListPolicies},
	"get-bucket-access": {may.ListPolicies},

	"list-buckets":           {may.ListBuckets},
	"get-bucket":             {may.GetBucket},
	"change-bucket":          {may.SetBucketOwner, may.SetLimits},
	"delete-bucket":          {may.DeleteBucket},
	"list-locks":             {may.GetBucket},
	"delete-versions":        {may.DeleteBucket},
	"list-failed-copies":     {may.GetBucket},
	"retry-failed-copies":    {may.ManageReplication},
	"replicate-bucket":       {may.ManageReplication},
	"set-replication-target": {may.ManageReplication},

	"get-usage":         {may.GetUsage},
	"get-usage-history": {may.GetUsage},
	"get-usage-summary": {may.GetUsage},
	"list-traffic":      {may.GetUsage},
	"get-traffic":       {may.GetUsage},
	"delete-traffic":    {may.DeleteTraffic},

	"list-targets":  {may.ListEventTargets},
	"put-target":    {may.ManageEventTargets},
	"test-target":   {may.ManageEventTargets},
	"delete-target": {may.ManageEventTargets},

	"get-cluster":     {may.GetCluster},
	"get-load":        {may.GetCluster},
	"list-jobs":       {may.GetCluster},
	"list-backups":    {may.ListBackups},
	"list-audit":      {may.GetAuditLog},
	"trace-requests":  {may.ServerTrace},
	"list-settings":   {may.GetSettings},
	"change-settings": {may.SetSettings},
	"get-config":      {may.GetSettings},
	"change-config":   {may.SetSettings},
	"get-defaults":    {may.GetDefaultLimits},
	"change-defaults": {may.SetDefaultLimits},

	"announce-maintenance": {may.SetSettings},
	"end-maintenance":      {may.SetSettings},
}

var changesOfUser = []may.Action{may.SetAccountState, may.SetLimits, may.PutAccountPolicy, may.ManageIdentities,
	may.ManageAdministrators}

// admit returns the middleware that authorizes a request before its body is read. The caller must
// be allowed at least one of the operation's actions on the bucket or user in the path.
func (m *Manager) admit(api huma.API) func(huma.Context, func(huma.Context)) {
	return func(ctx huma.Context, next func(huma.Context)) {
		if err := m.permitOperation(ctx); err != nil {
			noteCause(ctx.Context(), err)
			_ = huma.WriteErr(api, ctx, StatusOf(err), Text(err)) // the client may have left
			return
		}
		next(ctx)
	}
}

// permitOperation returns an error unless the caller may do at least one of the operation's actions
// on the bucket or user in the request's path.
func (m *Manager) permitOperation(ctx huma.Context) error {
	id := ctx.Operation().OperationID
	// These operations name the account in their body, so they check the rights themselves.
	if id == "apply" || id == "create-user" {
		return nil
	}
	return m.permitOne(ctx.Context(), m.aboutPath(ctx), actionsOf[id])
}

// aboutPath returns the bucket or user that the path of a request names, or else the whole store. A
// malformed user id is no error here, because the operation refuses it later.
func (m *Manager) aboutPath(ctx huma.Context) subject {
	if name := ctx.Param("bucket"); name != "" {
		return m.aboutBucket(name)
	}
	if id, err := userID(ctx.Param("user")); err == nil {
		return m.aboutUser(id)
	}
	return aboutStore
}

// describeActions adds to the OpenAPI description of an operation which policy actions it needs.
func describeActions(_ *huma.OpenAPI, o *huma.Operation) {
	var names []string
	for _, a := range actionsOf[o.OperationID] {
		names = append(names, string(a))
	}
	switch {
	case len(names) == len(may.Actions()):
		o.Description = "Every administrator may send it."
	case len(names) == 1:
		o.Description = "It needs the action " + names[0] + "."
	default:
		o.Description = "Depending on the request, it needs one or more of " + strings.Join(names, ", ") + "."
	}
}

// Rights are the actions that the caller may do.
type Rights struct {
	Actions []may.Action `json:"actions"`
}

// registerOwnRights adds the operation that tells administrators which actions they may do.
func (m *Manager) registerOwnRights(api huma.API) {
	operation(api, "list-rights", http.MethodGet, "/rights", "List the actions that you may do", http.StatusOK,
		func(ctx context.Context, in *struct {
			User   string `query:"user" doc:"Only what you may do to the account or user with this id."`
			Bucket string `query:"bucket" doc:"Only what you may do to this bucket."`
		}) (*struct{ Body Rights }, error) {
			about := subject(aboutStore)
			if in.Bucket != "" {
				about = m.aboutBucket(in.Bucket)
			}
			if in.User != "" {
				id, err := userID(in.User)
				if err != nil {
					return nil, err
				}
				about = m.aboutUser(id)
			}
			actions, err := permitted(ctx, about)
			return &struct{ Body Rights }{Rights{actions}}, err
		})
}
