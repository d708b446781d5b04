package sso_test

import (
	"net/http"
	"strings"
	"testing"

	"ostor/gateway/account"
	"ostor/internal/testkit/must"
)

const administratorRules = `create-users: true
rules:
  - {when: {groups: staff}, account: HOME, policies: [AdministratorAccess], own-keys: true}
  - {when: {groups: monitors}, account: HOME, role: read-only}
  - {when: {groups: support}, account: HOME, role: customers}
`

// gets sends a request, and checks the status of the reply.
func (b *browser) gets(method, path, form string, want int) {
	b.t.Helper()
	if status, _, page := b.send(method, path, form); status != want {
		b.t.Errorf("%s %s: got %d, want %d\n%s", method, path, status, want, page)
	}
}

// TestRoleOfGroup checks that a group at the identity provider can make a person an administrator,
// and that only their sessions have the role.
func TestRoleOfGroup(t *testing.T) {
	t.Parallel()
	w := newWorld(t, administratorRules)
	b := w.signOn(alice("monitors"), welcome)
	b.gets("GET", "/admin/settings", "", http.StatusOK)
	b.gets("POST", "/admin/accounts", "email=new@example.com", http.StatusForbidden)
	if _, _, page := b.send("GET", "/", ""); strings.Contains(page, "Your account") ||
		strings.Contains(page, "Create bucket") || !strings.Contains(page, "Audit log") {
		t.Errorf("the first page offers the wrong things:\n%s", page)
	}

	// The next sign-in also changes the rights of the open session.
	w.signOn(alice("support", "staff"), welcome)
	b.gets("GET", "/admin/settings", "", http.StatusForbidden)
	b.gets("POST", "/admin/accounts", "email=new@example.com", http.StatusOK)
	b.gets("POST", "/admin/accounts", "email=more@example.com&system=1", http.StatusForbidden)

	// A key never has the administrator's role, because others in the account can make keys for the
	// person.
	b.makeKey().gets("GET", "/admin/accounts", "", http.StatusForbidden)

	// The account HOME is a system account. Even so, a policy that allows everything in it makes
	// nobody an administrator.
	w.signOn(alice("staff"), welcome)
	b.gets("GET", "/admin/accounts", "", http.StatusForbidden)
}

// TestAccountOfAdministrators checks that the role customers cannot disable an ordinary account
// while a person in that account is an administrator.
func TestAccountOfAdministrators(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `create-users: true
rules:
  - {when: {groups: monitors}, account: staff@example.com, role: read-only}
  - {when: {groups: staff}, account: staff@example.com}
  - {when: {groups: support}, account: HOME, role: customers}
`)
	staff, err := w.tenants.Accounts.Create(t.Context(), account.CreateOptions{Email: "staff@example.com"})
	must.Succeed(t, err)
	page := "/admin/accounts/" + staff.ID.String()
	support := w.signOn(with(alice("support"), claims{"sub": "2"}), welcome)

	// While alice is an administrator in the account, the request is refused. Once she has lost
	// that role, it works.
	w.signOn(alice("monitors"), welcome)
	support.gets("POST", page, "do=disable", http.StatusForbidden)
	w.signOn(alice("staff"), welcome)
	support.gets("POST", page, "do=disable", http.StatusSeeOther)
}
