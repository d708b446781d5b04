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

// isAdministrator reports whether the visitor may do any action of management.
func (v *visit) isAdministrator() bool { return adminpolicy.IsAdministrator(&v.who) }

// isLimited reports whether the visitor is an administrator with a role or a policy.
func (v *visit) isLimited() bool { return v.isAdministrator() && !adminpolicy.IsUnlimited(&v.who) }

// may reports whether the visitor may do an action in the whole store.
func (v *visit) may(a adminpolicy.Action) bool { return v.mayFor("/rights", a) }

// mayHere reports whether the visitor may do an action to the account, user or bucket of the page.
func (v *visit) mayHere(a adminpolicy.Action) bool {
	user := v.shownUser
	if user == "" && v.account != nil {
		user = v.subject()
	}
	return v.mayFor(withParams("/rights", "user", user, "bucket", v.bucket()), a)
}

// mayFor asks the gateway once for each path. If it does not answer, the page offers nothing.
func (v *visit) mayFor(path string, a adminpolicy.Action) bool {
	if !v.isLimited() {
		return v.isAdministrator()
	}
	actions, known := v.rights[path]
	if !known {
		var reply admin.Rights
		if v.manage("GET", path, nil, &reply) == nil {
			actions = reply.Actions
		}
		if v.rights == nil {
			v.rights = map[string][]adminpolicy.Action{}
		}
		v.rights[path] = actions
	}
	return slices.Contains(actions, a)
}

// offersOwn reports whether pages offer an action of S3 or IAM. Customers see all of these, and a
// refusal tells them what to ask their root user for.
func (v *visit) offersOwn(action string) bool {
	return !v.isLimited() || v.who.Identity.CanAllow(action)
}

// offers is the function "may" of templates. On the pages of the visitor's own account, the actions
// of management do not count.
func (v *visit) offers(action string) bool {
	if !strings.HasPrefix(action, "admin:") {
		return v.offersOwn(action)
	}
	return strings.HasPrefix(v.r.URL.Path, "/account/") || v.mayHere(adminpolicy.Action(action))
}

// template returns a page for the visitor. The functions of a template are fixed once it has run,
// so an administrator with limits gets a template of their own.
func (v *visit) template(page string) *template.Template {
	if !v.isLimited() {
		return templates()[page]
	}
	return parsePage(page).Funcs(template.FuncMap{"may": v.offers})
}
