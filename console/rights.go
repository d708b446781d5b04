package console

import (
	"html/template"
	"slices"
	"strings"

	"ostor/gateway/admin"
	"ostor/internal/iam/adminpolicy"
)

// An administrator sees only the links and forms that they may use. This is a courtesy, and no
// protection: the gateway decides about each request.

// isAdministrator reports whether the user may do any action of management.
func (req *request) isAdministrator() bool { return adminpolicy.IsAdministrator(&req.who) }

// isLimited reports whether the user is an administrator with a role or a policy.
func (req *request) isLimited() bool {
	return req.isAdministrator() && !adminpolicy.IsUnlimited(&req.who)
}

// may reports whether the user may do an action in the whole store.
func (req *request) may(a adminpolicy.Action) bool { return req.mayFor("/rights", a) }

// mayHere reports whether the user may do an action to the account, user or bucket of the page.
func (req *request) mayHere(a adminpolicy.Action) bool {
	user := req.shownUser
	if user == "" && req.account != nil {
		user = req.subject()
	}
	return req.mayFor(withParams("/rights", "user", user, "bucket", req.bucket()), a)
}

// mayFor reports whether the user may do an action. For an administrator with a role or a policy,
// it asks the management API at path for the allowed actions, once for each request. If that fails,
// no action counts as allowed.
func (req *request) mayFor(path string, a adminpolicy.Action) bool {
	if !req.isLimited() {
		return req.isAdministrator()
	}
	actions, known := req.rights[path]
	if !known {
		var reply admin.Rights
		if req.manage("GET", path, nil, &reply) == nil {
			actions = reply.Actions
		}
		if req.rights == nil {
			req.rights = map[string][]adminpolicy.Action{}
		}
		req.rights[path] = actions
	}
	return slices.Contains(actions, a)
}

// offersOwn reports whether pages offer an action of S3 or IAM. Customers are offered all such
// actions, because a refusal tells them what to ask their root user for.
func (req *request) offersOwn(action string) bool {
	return !req.isLimited() || req.who.Identity.CanAllow(action)
}

// offers implements the template function "may". The pages of the user's own account need no rights
// of management, so they offer every "admin:" action.
func (req *request) offers(action string) bool {
	if !strings.HasPrefix(action, "admin:") {
		return req.offersOwn(action)
	}
	return strings.HasPrefix(req.r.URL.Path, "/account/") || req.mayHere(adminpolicy.Action(action))
}

// template returns the template of a page for this user. The functions of a template cannot change
// once it has run, so a limited administrator gets a newly parsed template with their own function
// "may".
func (req *request) template(page string) *template.Template {
	if !req.isLimited() {
		return templates()[page]
	}
	return parsePage(page).Funcs(template.FuncMap{"may": req.offers})
}
