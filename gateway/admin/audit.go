package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/audit"
	"ostor/internal/fault"
)

// AuditEntry is a change, or a request that was refused.
type AuditEntry struct {
	Time    time.Time       `json:"time"`
	ID      string          `json:"id"`
	State   string          `json:"state" enum:"begun,done,failed,refused"`
	Host    string          `json:"host" doc:"Id of the host that has made the entry."`
	Via     string          `json:"via" doc:"api, s3, or command for a command on a host with the mount."`
	Address string          `json:"address,omitempty" doc:"Of the client."`
	User    string          `json:"user,omitempty" doc:"Id of the user that sent the request."`
	Action  string          `json:"action"`
	Subject string          `json:"subject,omitempty" doc:"What it is about: a user, a bucket or a setting."`
	Before  json.RawMessage `json:"before,omitempty" doc:"What was changed, as it was before."`
	After   json.RawMessage `json:"after,omitempty" doc:"The same after the change."`
	Error   string          `json:"error,omitempty"`
	Skipped int64           `json:"skipped,omitempty" doc:"Further refused requests that have no entry of their own."`

	AccessKey string `json:"accessKey,omitempty" doc:"That has signed the request."`
	ParentKey string `json:"parentKey,omitempty" doc:"If accessKey is temporary: the key that it stems from."`
}

// AuditPage is a page of the audit log.
type AuditPage struct {
	Entries []AuditEntry `json:"entries"`
	Next    string       `json:"next,omitempty"`
}

func (m *Manager) registerAudit(api huma.API) {
	operation(api, "list-audit", http.MethodGet, "/audit",
		"The audit log, the newest entry first. ostor audit verifies it.", http.StatusOK,
		func(ctx context.Context, in *struct {
			From   time.Time `query:"from" doc:"Only entries since this time, such as 2026-12-31T08:00:00Z."`
			To     time.Time `query:"to" doc:"Only entries before this time."`
			User   string    `query:"user" doc:"Only requests of the user with this id."`
			Key    string    `query:"key" doc:"Only requests signed with this access key, or with its temporary keys."`
			Action string    `query:"action" doc:"Only entries with this action."`
			Text   string    `query:"text" doc:"Only entries with this text, in any field. Case does not matter."`
			After  string    `query:"after" doc:"The value of next in the page before. Repeat the other parameters."`
			Limit  int       `query:"limit" default:"100" minimum:"1" maximum:"1000"`
		}) (*struct{ Body AuditPage }, error) {
			if m.Audit == nil {
				return nil, fault.New(fault.NotSupported, "this program has no audit log")
			}
			q := audit.Query{From: in.From, To: in.To, User: in.User, Action: in.Action, Text: in.Text, Next: in.After,
				Limit: in.Limit, AccessKey: in.Key}
			p, err := readMount(ctx, m, func() (audit.Page, error) { return m.Audit.Page(q) })
			page := AuditPage{Entries: []AuditEntry{}, Next: p.Next}
			for _, e := range p.Entries {
				page.Entries = append(page.Entries, AuditEntry{Time: e.Time, ID: e.ID, State: string(e.State),
					Host: e.Host, Via: e.Via, Address: e.Address, User: e.User, Action: e.Action,
					Subject: e.Subject, Before: e.Before, After: e.After, Error: e.Error, Skipped: e.Skipped,
					AccessKey: e.AccessKey, ParentKey: e.ParentKey})
			}
			return &struct{ Body AuditPage }{page}, err
		})
}
