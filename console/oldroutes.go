package console

import "ostor/gateway/admin"

// oldRoutes are addresses of earlier releases, to which no page links. A GET is redirected to
// today's page. A POST is handled at once, so that its sender need not follow a redirect.
var oldRoutes = map[string]func(*request) error{
	"GET /account/members":  movedTo("./account/users"),
	"POST /account/members": routes["POST /account/users"],
	"GET /account/member":   movedTo("./account/user"),
	"POST /account/member":  routes["POST /account/user"],

	"GET /admin/users":            (*request).redirectToAccounts,
	"POST /admin/users":           (*request).createAccount,
	"GET /admin/users/{account}":  (*request).redirectToAccount,
	"POST /admin/users/{account}": (*request).changeAccount,

	"GET /admin/groups":          movedTo(operatorGroupsURL),
	"GET /admin/groups/{group}":  (*request).redirectToOperatorGroup,
	"POST /admin/groups/{group}": (*request).changeOperatorGroup,
}

// movedTo returns a handler that redirects, and keeps the query.
func movedTo(url string) func(*request) error {
	return func(req *request) error {
		if query := req.r.URL.Query().Encode(); query != "" {
			return req.redirectTo(url + "?" + query)
		}
		return req.redirectTo(url)
	}
}

func (req *request) redirectTo(url string) error {
	redirect(req.w, req.r, url)
	return nil
}

// redirectToAccounts redirects from the old list of users to the list of accounts, and keeps the
// search text.
func (req *request) redirectToAccounts() error {
	return req.redirectTo(withParams(accountsURL, "find", req.r.URL.Query().Get("email")))
}

// redirectToAccount redirects from the old page of an account, user or role to its present one.
func (req *request) redirectToAccount() error {
	var u admin.User
	if err := req.manage("GET", userPath(req.subject()), nil, &u); err != nil {
		return err
	}
	return req.redirectTo(operatorURL(u))
}

func (req *request) redirectToOperatorGroup() error {
	return req.redirectTo(operatorGroupURL(req.operatorGroup()))
}
