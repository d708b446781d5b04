package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/gateway/internal/footprint"
	"ostor/gateway/internal/leftover"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/former"
)

// KeyHistory is what the audit log knows of an access key.
type KeyHistory struct {
	Holder  *Who      `json:"holder,omitempty"`
	Created *KeyEvent `json:"created,omitempty"`
	Deleted *KeyEvent `json:"deleted,omitempty"`
}

// KeyEvent says when a change was made, and by whom.
type KeyEvent struct {
	Time      time.Time `json:"time"`
	By        string    `json:"by" doc:"An account or user, or who has run a command on a host."`
	AccessKey string    `json:"accessKey,omitempty" doc:"That has signed the request."`
	ParentKey string    `json:"parentKey,omitempty" doc:"If accessKey is temporary: the key that it stems from."`
}

// Leftovers lists the changes made with an access key that are still in effect. The operator
// reviews them after a key has leaked.
type Leftovers struct {
	Items    []Leftover `json:"items" doc:"Keys first, then other changes by time, and last objects."`
	Keys     []string   `json:"keys" doc:"The key, and all keys that stem from it, also deleted ones."`
	Warnings []string   `json:"warnings" doc:"Why the list may be incomplete."`
}

// Leftover is a change made with an access key that is still in effect.
type Leftover struct {
	Kind    string `json:"kind"`
	Name    string `json:"name,omitempty" doc:"The id, if the name is not known."`
	ID      string `json:"id,omitempty" doc:"For a key: of its holder."`
	ARN     string `json:"arn,omitempty" doc:"Of an entity of IAM that exists."`
	Owner   string `json:"owner,omitempty" doc:"The account. For a key: its holder. For an object: its bucket."`
	Part    string `json:"part,omitempty" doc:"Such as policy or lifecycle. Missing: the whole thing."`
	Item    string `json:"item,omitempty" doc:"Name of an inline policy or a group, or ARN of an attached policy."`
	Version string `json:"version,omitempty" doc:"Of an object, unless it is the current one."`

	Change       string `json:"change" enum:"made,changed,removed"`
	ChangedSince bool   `json:"changedSince,omitempty" doc:"Somebody else has changed it later."`
	Disabled     bool   `json:"disabled,omitempty" doc:"The key, account or user is disabled."`
	KeyEvent
}

// KeyName names an access key in a path. The key need not exist any more.
type KeyName struct {
	Key string `path:"key" maxLength:"128"`
}

// registerKeyPast adds the operations that search the logs for the past of an access key.
func (m *Manager) registerKeyPast(api huma.API) {
	operation(api, "get-key-history", http.MethodGet, "/keys/{key}/history",
		"Say who has made and deleted an access key. It reads the whole audit log.", http.StatusOK,
		func(ctx context.Context, in *KeyName) (*struct{ Body KeyHistory }, error) {
			h, err := m.keyHistory(ctx, in.Key)
			return &struct{ Body KeyHistory }{h}, err
		})
	operation(api, "list-leftovers", http.MethodGet, "/keys/{key}/leftovers",
		"List what an access key has left behind. It searches the audit log and all access logs.", http.StatusOK,
		func(ctx context.Context, in *struct {
			KeyName
			From time.Time `query:"from" doc:"Only what the key has done since this time."`
		}) (*struct{ Body Leftovers }, error) {
			l, err := m.leftovers(ctx, in.Key, in.From)
			return &struct{ Body Leftovers }{l}, err
		})
}

// auditReader holds the state of one request that searches the audit log.
type auditReader struct {
	m      *Manager
	ctx    context.Context
	known  former.Register // the keys and entities that the log mentions, also deleted ones
	damage error           // set if the hash chains of the log are broken
}

// longestRead bounds the time for reading the whole audit log once.
const longestRead = 10 * time.Minute

// each calls fn for all entries of the audit log. If the log is damaged, it sets p.damage and reads
// on.
func (p *auditReader) each(fn func(*audit.Entry)) error {
	log := p.m.Audit
	if log == nil {
		return fault.New(fault.NotSupported, "this program has no audit log")
	}
	// Read one entry first, with the usual short timeout. Otherwise a hanging mount would only be
	// noticed after longestRead.
	_, err := readMount(p.ctx, p.m, func() (audit.Page, error) { return log.Page(audit.Query{Limit: 1}) })
	if err != nil && !errors.Is(err, fault.Corrupt) {
		return err
	}
	_, err = readMountWithin(p.ctx, p.m, longestRead, func() ([]*audit.Chain, error) {
		return log.Read(func(_ string, e *audit.Entry) error {
			fn(e)
			return p.ctx.Err()
		})
	})
	if errors.Is(err, fault.Corrupt) {
		p.damage = err
		return nil
	}
	return err
}

// ownerOf returns the id of the user who has a key or has had it, "" if that is not known. It
// returns fault.NotFound if neither the store nor the entries in p.known have the key.
func (p *auditReader) ownerOf(key string) (string, error) {
	id, err := p.m.Accounts.FindKey(p.ctx, key)
	if !isMissing(err) {
		return id.String(), err
	}
	if k := p.known.Key(key); k != nil {
		return k.Owner, nil
	}
	return "", fault.New(fault.NotFound, "nobody has the access key %q, and the audit log does not know it",
		account.ShownKey(key))
}

// who returns the names of a user, even of a deleted one. text is the user's id. If the name is not
// known any more, it returns the id in its place.
func (p *auditReader) who(text string) Who {
	if id, err := userID(text); err == nil {
		if w, err := p.m.Who(p.ctx, id); err == nil {
			return w
		}
	}

	// The user cannot be read, so take the names from the audit log.
	e := p.known.Entity(text)
	switch {
	case e == nil:
		return Who{ID: text, AccountID: text, Account: text}
	case e.IsAccount():
		return Who{ID: e.ID, AccountID: e.ID, Account: e.Name}
	}
	return Who{ID: e.ID, AccountID: e.AccountID, Account: p.who(e.AccountID).Account, User: e.Name,
		Role: e.Kind == entity.Role}
}

// event returns when and by whom the change in an entry of the audit log was made, or nil for a nil
// entry.
func (p *auditReader) event(e *audit.Entry) *KeyEvent {
	if e == nil {
		return nil
	}
	// For a change without a user, name the address from which it came, or else the way in which it
	// was made.
	by := cmp.Or(e.Address, e.Via)
	if e.User != "" {
		by = p.who(e.User).String()
	}
	return &KeyEvent{Time: e.Time, By: by, AccessKey: e.AccessKey, ParentKey: e.ParentKey}
}

// keyHistory reads the whole audit log, to find the owner of an access key, and who has made and
// deleted the key.
func (m *Manager) keyHistory(ctx context.Context, key string) (h KeyHistory, _ error) {
	p := &auditReader{m: m, ctx: ctx}
	if err := p.each(p.known.Add); err != nil {
		return h, err
	}
	owner, err := p.ownerOf(key)
	if err != nil {
		return h, err
	}
	if owner != "" {
		h.Holder = new(p.who(owner))
	}
	if k := p.known.Key(key); k != nil {
		h.Created = p.event(k.Created)
		h.Deleted = p.event(k.Deleted)
	}
	return h, nil
}

// leftovers lists the changes that are still in effect, and that were made since the given time
// with an access key, or with keys and users that stem from it.
func (m *Manager) leftovers(ctx context.Context, key string, since time.Time) (Leftovers, error) {
	p := &auditReader{m: m, ctx: ctx}
	l := Leftovers{Items: []Leftover{}, Warnings: []string{}}

	// Read the audit log once, to learn its keys and entities. Older releases logged changes
	// without their access key. The map "keyless" has the time of the last such change of each
	// user.
	keyless := map[string]time.Time{}
	err := p.each(func(e *audit.Entry) {
		p.known.Add(e)
		if e.User != "" && e.AccessKey == "" && e.State == audit.Done && !e.Time.Before(since) {
			keyless[e.User] = e.Time
		}
	})
	if err != nil {
		return l, err
	}

	// Find the changes made with the key, and with the keys that stem from it. Keep those that are
	// still in effect.
	owner, err := p.ownerOf(key)
	if err != nil {
		return l, err
	}
	trail, err := leftover.Follow(p.each, key, since)
	if err != nil {
		return l, err
	}
	left, err := trail.Left(ctx, m.footprintOf)
	if err != nil {
		return l, err
	}
	for _, item := range left {
		described, err := p.describe(item)
		if err != nil {
			return l, err
		}
		l.Items = append(l.Items, described)
	}
	l.Keys = trail.Keys()

	// Warn of everything that may make the list incomplete.
	warn := func(format string, values ...any) { l.Warnings = append(l.Warnings, fmt.Sprintf(format, values...)) }
	if last, ok := keyless[owner]; ok {
		warn("Until %s, a release before 0.6.0 has logged changes by %s without their key: see ostor audit "+
			"--user %s", last.Format(time.RFC3339), p.who(owner), owner)
	}
	for _, e := range trail.Unfinished {
		warn("The audit log does not say how this change has ended: %s %s %s", e.Time.Format(time.RFC3339), e.Action,
			e.Subject)
	}
	if trail.Incomplete {
		warn("The key has changed more than %d things. Give a later time to see the rest.", leftover.MaxSpots)
	}
	if p.damage != nil {
		warn("The audit log is damaged, or somebody has edited it: see ostor audit --verify")
	}
	err = p.addFromAccessLogs(&l, trail.Users(), since)
	return l, err
}

// describe converts a change that is still in effect to the form of the API, with names in place of
// ids.
func (p *auditReader) describe(item *leftover.Item) (Leftover, error) {
	// The fields of item hold digests: Was from before the thief's first change, Is from after the
	// last one, and Now of each part of the thing at present. An empty digest means that the part
	// does not exist. The part State exists only while something is disabled.
	l := Leftover{Kind: string(item.Kind), Name: item.Name, ID: item.ID, Part: item.Part, Item: item.Item,
		Change: "changed", ChangedSince: item.ChangedSince, KeyEvent: *p.event(item.Last),
		Disabled: item.Now[footprint.Spot{Thing: item.Thing, Part: footprint.State}] != ""}
	if item.Was == "" {
		l.Change = "made"
	} else if item.Is == "" {
		l.Change = "removed"
	}

	// Fill in the names. Which ones there are depends on the kind of thing that was changed.
	switch {
	// The item is no IAM entity or key of an account, so the result has its name already.
	case item.Account == "":
		return l, nil
	case item.Kind == footprint.Key:
		l.Owner = p.who(item.ID).String()
		return l, nil
	case item.Kind == footprint.Account:
		l.Name = p.who(item.ID).Account
		return l, nil
	}

	// The item is about an entity of an account, such as a user, group or policy. item.Item may be
	// the id of a group or a policy.
	var err error
	l.Owner = p.who(item.Account).Account
	l.Name, l.ARN, err = p.namesOfEntity(item.Account, item.ID)
	if err != nil {
		return l, err
	}
	if item.Part == footprint.Membership || item.Part == footprint.AttachedPolicy {
		name, arn, err := p.namesOfEntity(item.Account, item.Item)
		l.Item = name
		if item.Part == footprint.AttachedPolicy && arn != "" {
			l.Item = arn
		}
		return l, err
	}
	return l, nil
}

// namesOfEntity returns the name and the ARN of an entity. For a deleted entity the ARN is "", and
// the name comes from the audit log, or else is the id.
func (p *auditReader) namesOfEntity(owner, id string) (name, arn string, _ error) {
	e, _, err := p.m.readEntity(p.ctx, owner, id)
	if err == nil {
		return e.Name, e.ARN(), nil
	}
	if !isMissing(err) {
		return "", "", err
	}
	if e := p.known.Entity(id); e != nil {
		return e.Name, "", nil
	}
	return id, "", nil
}

// readEntity returns an entity and the digests of its parts. owner is the id of its account.
func (m *Manager) readEntity(ctx context.Context, owner, id string) (*entity.Entity, footprint.Print, error) {
	accountID, err := cluster.ParseID(owner)
	if err != nil {
		return nil, nil, err
	}
	entityID, err := cluster.ParseID(id)
	if err != nil {
		return nil, nil, err
	}
	return m.Accounts.Footprint(ctx, cluster.UserID(accountID), cluster.UserID(entityID))
}

// footprintOf returns the current digests of the parts of a bucket, setting, entity or other thing
// that the audit log tracks. They are empty if the thing has been deleted.
func (m *Manager) footprintOf(ctx context.Context, t footprint.Thing) (footprint.Print, error) {
	var readState stateFunc
	switch t.Kind {
	case footprint.Bucket:
		readState = m.bucketState(t.Name)
	case footprint.OperatorGroup:
		readState = m.groupState(t.Name)
	case footprint.Target:
		readState = m.targetState(t.Name)
	case footprint.Setting:
		readState = m.settingsState(t.Name)
	case footprint.Defaults:
		readState = m.defaultsState
	default:
		readState = func(ctx context.Context) (any, error) {
			_, p, err := m.readEntity(ctx, t.Account, t.ID)
			return trackedState{print: p}, err
		}
	}
	found, err := readState(ctx)
	if isMissing(err) {
		return nil, nil
	}
	return printOf(found), err
}
