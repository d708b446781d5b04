package admin

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"ostor/discovery"
	"ostor/gateway/limits"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
)

// Older billing systems use requests such as PUT /?ostor-users&emailAddress=user@email.com. The
// first parameter selects the resource. Numbers in replies are strings, as these systems expect.

// Query has the parameters of a request to the older API. If it also has a method Names() []string
// that lists the parameters, ServeLegacy refuses misspelt ones.
type Query interface {
	Lookup(name string) (value string, given bool)
}

// Legacy is a request of the older API.
type Legacy struct {
	Method string
	Query
	manager *Manager
}

// IsLegacy reports whether a parameter belongs to the older API.
func IsLegacy(parameter string) bool {
	const prefix = "ostor-"
	return len(parameter) >= len(prefix) && strings.EqualFold(parameter[:len(prefix)], prefix)
}

// ServeLegacy answers a request of the older API, and writes the reply to w: JSON, or nothing.
// resource is the name of the first parameter, such as ostor-users. After an error the reply is
// incomplete.
func (m *Manager) ServeLegacy(ctx context.Context, resource, method string, q Query, w io.Writer) error {
	calls := legacyCalls[resource]
	if calls == nil {
		return fault.New(fault.Invalid, "there is no parameter %q", resource)
	}
	call, ok := calls[method]
	if !ok {
		return fault.New(fault.MethodNotAllowed, "?%s has no method %s", resource, method)
	}
	request := &Legacy{method, q, m}
	if err := request.checkParameters(resource); err != nil {
		return err
	}
	if err := m.permitOne(ctx, call.about(request), call.actions); err != nil {
		return err
	}
	b := bufio.NewWriterSize(w, replyBuffer)
	if err := call.serve(request, ctx, b); err != nil {
		return err
	}
	return b.Flush()
}

// replyBuffer is how many bytes of a reply are buffered. If an error occurs before the buffer is
// full, the client gets an error document instead of a truncated reply.
const replyBuffer = 64 << 10

// list writes a JSON object whose only field has the given name and holds a list. It calls next for
// each page of items, until next reports that there are no more.
func list[T any](w *bufio.Writer, name string, next func() (items []T, more bool, err error)) error {
	fmt.Fprintf(w, "{%q:[", name)
	separator := ""
	for more := true; more; {
		var items []T
		var err error
		items, more, err = next()
		if err != nil {
			return err
		}
		for _, item := range items {
			b, err := json.Marshal(item)
			if err != nil {
				return err
			}
			_, _ = w.WriteString(separator) // Flush returns the error
			_, _ = w.Write(b)
			separator = ","
		}
	}
	_, err := w.WriteString("]}\n")
	return err
}

// has reports whether a parameter is given, also without a value.
func (q *Legacy) has(name string) bool {
	_, given := q.Lookup(name)
	return given
}

func (q *Legacy) get(name string) string {
	v, _ := q.Lookup(name)
	return v
}

// write writes v as JSON, without escaping the characters of HTML.
func write(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// user returns the id of the user that the parameter emailAddress or id names. It returns 0 if the
// request has neither.
func (q *Legacy) user(ctx context.Context) (cluster.UserID, error) {
	email, byEmail := q.Lookup("emailAddress")
	text, byID := q.Lookup("id")
	switch {
	case byEmail && byID:
		return 0, fault.New(fault.Invalid, "emailAddress and id are both given: name the user once")
	case byEmail:
		return q.manager.Accounts.FindEmailID(ctx, email)
	case byID:
		return userID(text)
	}
	return 0, nil
}

// requireUser is like user, but returns fault.Invalid if the request names no user.
func (q *Legacy) requireUser(ctx context.Context) (cluster.UserID, error) {
	id, err := q.user(ctx)
	if err == nil && id == 0 {
		err = fault.New(fault.Invalid, "name the user with emailAddress or id")
	}
	return id, err
}

// LegacyUser is a user in the older API, and in the output of the commands.
type LegacyUser struct {
	UserEmail     string
	UserID        string         `json:"UserId"`
	State         string         `json:",omitempty"`
	OwnerID       string         `json:"OwnerId,omitempty"`
	Flags         *[]string      `json:",omitempty"`
	AWSAccessKeys *[]LegacyKey   `json:",omitempty"`
	AccountCount  string         `json:",omitempty"`
	Accounts      *[]LegacyOwner `json:",omitempty"`
	SpaceStat     *LegacySpace   `json:",omitempty"`
}

// LegacyKey is a key pair in the older API.
type LegacyKey struct {
	AWSAccessKeyID     string `json:"AWSAccessKeyId"`
	AWSSecretAccessKey string `json:",omitempty"`
}

// LegacyOwner is a key set in the older API, which calls it an account.
type LegacyOwner struct {
	Name          string
	AWSAccessKeys []LegacyKey
}

// LegacySpace is a user's storage usage in the older API. SizeCurr is the current number of bytes.
// LastTs identifies the last hour, SizeHMax is the peak of bytes in that hour, and SizeHInt the
// byte hours.
type LegacySpace struct {
	LastTs, SizeCurr, SizeHMax, SizeHInt string
}

// noOwner is the owner id that the older API shows for root users.
const noOwner = "0000000000000000"

// LegacyUserOf returns a user as the older API lists it, without keys.
func LegacyUserOf(u *User) LegacyUser {
	flags := []string{}
	if u.System {
		flags = append(flags, "system")
	}
	return LegacyUser{UserEmail: u.Email, UserID: u.ID, State: StateName(u.Disabled), OwnerID: u.OwnerID(),
		Flags: &flags}
}

// StateName is the state of a user in words.
func StateName(disabled bool) string {
	if disabled {
		return "disabled"
	}
	return "enabled"
}

// LegacyKeys returns keys as the older API shows them.
func LegacyKeys(keys []Key) []LegacyKey {
	all := []LegacyKey{}
	for _, k := range keys {
		all = append(all, LegacyKey{k.AccessKey, k.SecretKey})
	}
	return all
}

// legacyUserWithKeys returns a user as the older API shows a single one: with keys and key sets.
func legacyUserWithKeys(u *User) LegacyUser {
	out := LegacyUserOf(u)
	keys := LegacyKeys(u.Keys)
	accounts := []LegacyOwner{}
	for _, a := range u.Accounts {
		accounts = append(accounts, LegacyOwner{a.Name, LegacyKeys(a.Keys)})
	}
	out.AWSAccessKeys = &keys
	out.Accounts = &accounts
	out.AccountCount = strconv.Itoa(len(accounts))
	return out
}

// getUsers serves GET ?ostor-users. It shows the user whom the request names, or else lists all
// users. The parameter space adds the storage that the user uses.
func (q *Legacy) getUsers(ctx context.Context, w *bufio.Writer) error {
	id, err := q.user(ctx)
	if err != nil {
		return err
	}
	if id == 0 {
		return q.listUsers(ctx, w)
	}
	if err := q.manager.permit(ctx, q.manager.aboutUser(id), adminpolicy.GetAccount); err != nil {
		return err
	}
	found, err := q.manager.read(ctx, id)
	if err != nil {
		return err
	}
	u := userOf(&found, q.manager.Secrets())
	out := legacyUserWithKeys(&u)
	if q.has("space") {
		if err := q.manager.permit(ctx, q.manager.aboutUser(id), adminpolicy.GetUsage); err != nil {
			return err
		}
		used, _, err := cluster.ReadUserUsage(ctx, q.manager.Topology, id)
		if err != nil {
			return err
		}
		total := used.Total()
		out.SpaceStat = &LegacySpace{LastTs: fmt.Sprint(used.Hour), SizeCurr: fmt.Sprint(total.TotalBytes()),
			SizeHMax: fmt.Sprint(used.PeakBytes), SizeHInt: fmt.Sprint(used.ByteHours)}
	}
	return write(w, out)
}

func (q *Legacy) listUsers(ctx context.Context, w *bufio.Writer) error {
	if err := q.manager.permit(ctx, aboutStore, adminpolicy.ListAccounts); err != nil {
		return err
	}
	in := ListUsersInput{Limit: 1000}
	return list(w, "Users", func() (users []LegacyUser, more bool, err error) {
		page, err := q.manager.ListUsers(ctx, &in)
		for i := range page.Users {
			users = append(users, LegacyUserOf(&page.Users[i]))
		}
		in.After = page.Next
		return users, page.Next != "", err
	})
}

// putUser serves PUT ?ostor-users. It creates an account, unless a parameter asks for a change of
// an existing user.
func (q *Legacy) putUser(ctx context.Context, w *bufio.Writer) error {
	if q.has("genKey") || q.has("revokeKey") || q.has("disable") || q.has("enable") {
		return q.changeUser(ctx, w)
	}
	u, err := q.manager.CreateUser(ctx, &NewUser{Email: q.get("emailAddress")})
	if err != nil {
		return err
	}
	const withSecrets = true
	made := userOf(&u, withSecrets)
	keys := LegacyKeys(made.Keys)
	return write(w, LegacyUser{UserEmail: u.Email, UserID: made.ID, AWSAccessKeys: &keys})
}

// changeUser revokes a key of a user, disables or enables the user, or generates a key, as the
// parameters say. Only a new key gets a reply with a body.
func (q *Legacy) changeUser(ctx context.Context, w *bufio.Writer) error {
	id, err := q.requireUser(ctx)
	if err != nil {
		return err
	}
	key, revoke := q.Lookup("revokeKey")
	switch {
	case revoke:
		return q.manager.DeleteKey(ctx, id, key)
	case q.has("disable"), q.has("enable"):
		disable := q.has("disable")
		_, err := q.manager.ChangeUser(ctx, id, cluster.AnyEpoch, &UserChange{Disabled: &disable})
		return err
	case !q.has("genKey"):
		return fault.New(fault.Invalid, "say what to do: genKey, revokeKey, disable or enable")
	}
	made, err := q.manager.AddKey(ctx, id, &NewKey{Account: q.get("accountName")})
	if err != nil {
		return err
	}

	// Reply with the whole user, and with the secret of the new key.
	found, err := q.manager.read(ctx, id)
	if err != nil {
		return err
	}
	u := userOf(&found, q.manager.Secrets())
	addSecret := func(keys []Key) {
		for i := range keys {
			if keys[i].AccessKey == made.AccessKey {
				keys[i].SecretKey = made.SecretKey
			}
		}
	}
	addSecret(u.Keys)
	for i := range u.Accounts { // despite its name, Accounts lists key sets
		addSecret(u.Accounts[i].Keys)
	}
	return write(w, legacyUserWithKeys(&u))
}

func (q *Legacy) deleteUser(ctx context.Context, _ *bufio.Writer) error {
	id, err := q.requireUser(ctx)
	if err != nil {
		return err
	}
	return q.manager.DeleteUser(ctx, id)
}

// addAccount adds a key set, which the older API calls an account, to a user.
func (q *Legacy) addAccount(ctx context.Context, w *bufio.Writer) error {
	id, err := q.requireUser(ctx)
	if err != nil {
		return err
	}
	a, err := q.manager.AddAccount(ctx, id, &NewAccount{Name: q.get("accountName")})
	if err != nil {
		return err
	}
	return write(w, LegacyOwner{a.Name, LegacyKeys(a.Keys)})
}

// deleteAccount deletes a key set, which the older API calls an account.
func (q *Legacy) deleteAccount(ctx context.Context, _ *bufio.Writer) error {
	id, err := q.requireUser(ctx)
	if err != nil {
		return err
	}
	return q.manager.DeleteAccount(ctx, id, q.get("accountName"))
}

// legacyBucket is a bucket in the older API. Unlike in most other replies, its numbers are not sent
// as strings.
type legacyBucket struct {
	Name    string     `json:"name"`
	Epoch   int64      `json:"epoch"` // the creation time; distinguishes buckets that had the same name
	Created string     `json:"creation_date"`
	Owner   string     `json:"owner_id"`
	Size    legacySize `json:"size"`
}

type legacySize struct {
	Current int64  `json:"current"`
	Peak    *int64 `json:"hmax,omitempty"`
	Area    *int64 `json:"h_integral,omitempty"`
	Hour    int64  `json:"last_ts"`
}

// errNoUsage fails a request for the usage of buckets while a name server cannot report it.
var errNoUsage = fault.New(fault.Unavailable,
	"a name server does not say at the moment what the buckets use: try again later")

// getBuckets serves GET ?ostor-buckets. It lists the buckets of one user or of all, with their
// sizes. The parameter storage_class limits the sizes to one class.
func (q *Legacy) getBuckets(ctx context.Context, w *bufio.Writer) error {
	id, err := q.user(ctx)
	if err != nil {
		return err
	}
	in := ListBucketsInput{Limit: 1000}
	if id != 0 {
		in.Owner = id.String()
	}
	class, byClass := q.Lookup("storage_class")
	if byClass && !slices.Contains(s3.StorageClasses[:], class) {
		return fault.New(fault.Invalid, "there is no storage class %q", class)
	}
	return list(w, "Buckets", func() (buckets []legacyBucket, more bool, err error) {
		page, err := q.manager.ListBuckets(ctx, &in)
		if err != nil {
			return nil, false, err
		}
		for _, bucket := range page.Buckets {
			u := bucket.Usage
			// Without its usage the bucket would be billed as empty, so return an error.
			if u == nil {
				return nil, false, errNoUsage
			}
			lastHour := max(u.LastHour.Begin.Unix(), 0) / 3600 // in hours since 1970; 0 if there is none
			// The fields are the current size, the peak and the average of the last hour, and that
			// hour.
			size := legacySize{u.TotalBytes, &u.LastHour.PeakBytes, &u.LastHour.AverageBytes, lastHour}
			if byClass {
				c := u.Classes[class]
				size = legacySize{Current: c.Bytes + c.OldBytes + c.UploadBytes, Hour: size.Hour}
			}
			buckets = append(buckets, legacyBucket{bucket.Name, bucket.Created.Unix(),
				string(s3.AppendTime(nil, bucket.Created)), bucket.Owner, size})
		}
		in.After = page.Next
		return buckets, page.Next != "", nil
	})
}

// limitScope says whose limits a request is about: those of a user, or of a bucket. If it names
// neither, it stands for the default limits of the given kind.
type limitScope struct {
	kind   string // "user" or "bucket"
	user   cluster.UserID
	bucket string
}

// limitScope finds out from the parameters of the request whose limits it is about.
func (q *Legacy) limitScope(ctx context.Context) (l limitScope, err error) {
	// Exactly one parameter must say whose limits are meant.
	named := 0
	for _, name := range []string{"emailAddress", "id", "bucket", "default"} {
		value, given := q.Lookup(name)
		// In &ops&default=5, default is the name of a limit, and does not select the defaults.
		isLimitName := name == "default" && q.has("ops") && value != "user" && value != "bucket"
		if given && !isLimitName {
			named++
		}
	}
	if named != 1 {
		return l, fault.New(fault.Invalid, "name one of emailAddress, id, bucket and default")
	}
	if name, ok := q.Lookup("bucket"); ok {
		if name == "" {
			return l, fault.New(fault.Invalid, "bucket is empty: name a bucket")
		}
		return limitScope{kind: "bucket", bucket: name}, nil
	}
	// q.user returns 0 if the request has neither emailAddress nor id. Then the default limits are
	// meant.
	l.user, err = q.user(ctx)
	if err != nil || l.user != 0 {
		return limitScope{kind: "user", user: l.user}, err
	}
	l.kind = q.get("default")
	if l.kind != "user" && l.kind != "bucket" {
		return l, fault.New(fault.Invalid, "default is %q, want user or bucket", l.kind)
	}
	return l, nil
}

// limitsOf returns the limits that apply to a user or bucket, with the defaults filled in. For a
// scope that names neither, it returns the default limits themselves.
func (m *Manager) limitsOf(ctx context.Context, of limitScope) (v limits.Values, err error) {
	d, _, err := m.Accounts.Defaults(ctx)
	if err != nil {
		return v, err
	}
	switch {
	case of.bucket != "":
		b, err := m.readBucket(ctx, of.bucket)
		if err != nil {
			return v, err
		}
		info, err := bucketOf(&b)
		return info.Limits.Values(&d.Bucket), err
	case of.user != 0:
		u, err := m.Accounts.Describe(ctx, of.user)
		return u.Limits.Values(&d.User), err
	case of.kind == "bucket":
		// The default limits have no defaults of their own, hence the empty Limits.
		return d.Bucket.Values(&limits.Limits{}), nil
	}
	return d.User.Values(&limits.Limits{}), nil
}

// changeLimits changes the limits of a bucket or a user, or else the defaults for buckets or users.
func (m *Manager) changeLimits(ctx context.Context, of limitScope, c limits.Change) (err error) {
	switch {
	case of.bucket != "":
		const anyETag = ""
		err = m.ChangeBucket(ctx, of.bucket, anyETag, &BucketChange{Limits: c})
	case of.user != 0:
		_, err = m.ChangeUser(ctx, of.user, cluster.AnyEpoch, &UserChange{Limits: c})
	case of.kind == "bucket":
		_, _, err = m.ChangeDefaults(ctx, cluster.AnyEpoch, &DefaultsChange{Bucket: c})
	default:
		_, _, err = m.ChangeDefaults(ctx, cluster.AnyEpoch, &DefaultsChange{User: c})
	}
	return err
}

// limits returns the user or bucket that a request is about, and the limits that currently apply to
// it. It checks that the caller may read these limits.
func (q *Legacy) limits(ctx context.Context) (of limitScope, now limits.Values, err error) {
	of, err = q.limitScope(ctx)
	if err != nil {
		return of, now, err
	}
	if err := q.manager.permit(ctx, q.manager.aboutLimited(of), of.reading()); err != nil {
		return of, now, err
	}
	now, err = q.manager.limitsOf(ctx, of)
	return of, now, err
}

func (q *Legacy) getLimits(ctx context.Context, w *bufio.Writer) error {
	_, now, err := q.limits(ctx)
	if err != nil {
		return err
	}
	rate := limits.FormatRate
	return write(w, map[string]string{
		"ops:default": rate(now.Default), "ops:get": rate(now.Get), "ops:put": rate(now.Put),
		"ops:list": rate(now.List), "ops:delete": rate(now.Delete),
		"bandwidth:out": limits.FormatKilobytes(now.Out),
	})
}

// putLimits sets limits. The request has one of two forms. &ops&get=1&put=2 sets several limits,
// and resets the other limits of operations. &limit-type=ops&limit-resource=get&limit-value=1 sets
// a single limit.
func (q *Legacy) putLimits(ctx context.Context, _ *bufio.Writer) error {
	of, err := q.limitScope(ctx)
	if err != nil {
		return err
	}
	// "single" is true for the second form. The kind is "ops" or "bandwidth" in both forms.
	kind, single := q.Lookup("limit-type")
	switch ops, bandwidth := q.has("ops"), q.has("bandwidth"); {
	case ops && bandwidth:
		return fault.New(fault.Invalid, "ops and bandwidth are both given: set one after the other")
	case ops:
		kind = "ops"
	case bandwidth:
		kind = "bandwidth"
	}
	c := limits.Change{}
	if single {
		if err := c.Set(kind, q.get("limit-resource"), q.get("limit-value")); err != nil {
			return err
		}
		return q.manager.changeLimits(ctx, of, c)
	}

	// The request sets several limits. Each is a parameter of its own. The map "names" leads from
	// the names of the parameters to the fields of limits.Change.
	names := limits.Names[kind]
	if names == nil {
		return fault.New(fault.Invalid, "say what to limit: ops or bandwidth")
	}
	given := false
	for name, field := range names {
		text, ok := q.Lookup(name)
		if !ok {
			if kind == "ops" {
				c[field] = nil // a limit of operations that is not given goes back to its default
			}
			continue
		}
		if err := c.Set(kind, name, text); err != nil {
			return err
		}
		given = true
	}
	if !given {
		return fault.New(fault.Invalid, "name at least one of %s, with a number",
			strings.Join(slices.Sorted(maps.Keys(names)), ", "))
	}
	return q.manager.changeLimits(ctx, of, c)
}

// deleteLimits removes the rate limits of the user, bucket or defaults that the request names.
func (q *Legacy) deleteLimits(ctx context.Context, _ *bufio.Writer) error {
	of, err := q.limitScope(ctx)
	if err != nil {
		return err
	}
	return q.manager.changeLimits(ctx, of, limits.NoRates)
}

// gigabyte is the unit of quotas in the older API.
const gigabyte = 1_000_000_000

// getQuota serves GET ?ostor-quotas. It rounds the quota up to whole gigabytes.
func (q *Legacy) getQuota(ctx context.Context, w *bufio.Writer) error {
	of, now, err := q.limits(ctx)
	if err != nil {
		return err
	}
	size := strconv.FormatUint((uint64(now.Bytes)+gigabyte-1)/gigabyte, 10)
	return write(w, map[string]string{"version": "1", "type": of.kind, "size": size})
}

func (q *Legacy) putQuota(ctx context.Context, _ *bufio.Writer) error {
	of, err := q.limitScope(ctx)
	if err != nil {
		return err
	}
	c := limits.Change{}
	if err := c.SetText("quotaBytes", q.get("quota-size"), gigabyte); err != nil {
		return fault.Wrap(fault.Invalid, err, "quota-size")
	}
	return q.manager.changeLimits(ctx, of, c)
}

func (q *Legacy) deleteQuota(ctx context.Context, _ *bufio.Writer) error {
	of, err := q.limitScope(ctx)
	if err != nil {
		return err
	}
	return q.manager.changeLimits(ctx, of, limits.NoQuota)
}

// getSettings serves GET ?ostor-settings. It shows the setting that the parameter "name" selects,
// or all settings without that parameter.
func (q *Legacy) getSettings(_ context.Context, w *bufio.Writer) error {
	list, err := q.manager.ListSettings()
	if err != nil {
		return err
	}
	name, onlyOne := q.Lookup("name")
	out := map[string]string{}
	for _, s := range list.Settings {
		if !onlyOne || s.Name == name {
			out[s.Name] = strconv.Itoa(s.Value)
		}
	}
	if len(out) == 0 {
		return fault.New(fault.NotFound, "there is no setting %q", name)
	}
	return write(w, out)
}

func (q *Legacy) putSettings(ctx context.Context, _ *bufio.Writer) error {
	return q.manager.ChangeSettings(ctx, discovery.Setting{Key: q.get("name"), Value: q.get("value")})
}
