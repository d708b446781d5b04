package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/account"
)

func (m *Manager) registerAccounts(api huma.API) {
	operation(api, "list-accounts", http.MethodGet, "/accounts",
		"List the root users of accounts by address. A page can be empty although there are more.", http.StatusOK,
		func(ctx context.Context, in *struct {
			Find  string `query:"find" maxLength:"254" doc:"A part of the address, in any letter case."`
			Users bool   `query:"users" doc:"Also the users and roles in accounts."`
			After string `query:"after" maxLength:"762" doc:"The value of next in the page before."`
			Limit int    `query:"limit" default:"100" minimum:"1" maximum:"1000"`
		}) (*struct{ Body UserPage }, error) {
			users, next, err := m.Accounts.Search(ctx,
				account.Search{Find: in.Find, Inner: in.Users, After: in.After, Limit: in.Limit})
			page := UserPage{Users: []User{}, Next: next}
			const withSecrets = false
			for i := range users {
				page.Users = append(page.Users, userOf(&users[i], withSecrets))
			}
			return &struct{ Body UserPage }{page}, err
		})
}
