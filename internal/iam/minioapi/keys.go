package minioapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/miniopolicy"
)

type credentials struct {
	AccessKey string    `json:"accessKey"`
	SecretKey string    `json:"secretKey"`
	Expires   time.Time `json:"expiration"`
}

// never is the time that MinIO's API uses for a key that does not expire.
var never = time.Unix(0, 0).UTC()

// expiryOf converts an expiry that a client has sent to ostor's form, in which the zero time means
// never.
func expiryOf(sent time.Time) time.Time {
	if sent.Equal(never) {
		return time.Time{}
	}
	return sent.Truncate(time.Second)
}

// addKey makes a service account, which is an application key in ostor, and replies with its
// secret.
func addKey(t *iam.Tx, r *request) (map[string]credentials, error) {
	var in struct {
		credentials
		TargetUser, Name, Description, Comment string
		Policy                                 json.RawMessage
	}
	if err := r.decode(&in); err != nil {
		return nil, err
	}
	doc, err := keyPolicy(in.Policy)
	if err != nil {
		return nil, err
	}
	k, err := t.CreateKey(r.userNamed(t, in.TargetUser), entity.Key{Application: true, AccessKey: in.AccessKey,
		Secret: in.SecretKey, Expires: expiryOf(in.Expires), Label: in.Name,
		Description: cmp.Or(in.Description, in.Comment), Policy: doc})
	return map[string]credentials{"credentials": {k.AccessKey, k.Secret, cmp.Or(k.Expires, never)}},
		coded(err, fault.Exists, errKeyTaken)
}

// keyPolicy translates the policy of a service account. An empty policy counts as no policy, so the
// key has all rights of its user.
func keyPolicy(doc json.RawMessage) (entity.Document, error) {
	if miniopolicy.IsEmpty(doc) {
		return entity.Document{}, nil
	}
	return translate(doc)
}

// userNamed turns MinIO's name for a user into the name for package iam, in which "" is the caller.
// Any caller can name themselves by the access key of the request. A root user can also use their
// e-mail address or any of their own keys, because MinIO names its root user by the access key.
func (r *request) userNamed(t *iam.Tx, name string) string {
	if name == r.Caller.AccessKey {
		return ""
	}
	// Read the caller's own entity, with its keys.
	self, err := t.Keys("")
	if err != nil || !self.IsRoot() {
		return name
	}
	k, has := self.Key(name)
	isOwnKey := has && !k.Application
	if isOwnKey || name == self.Name {
		return ""
	}
	return name
}

// loginOf returns MinIO's name for a user. For the root user, that is the first of their own access
// keys, if they have one.
func loginOf(u *entity.Entity) string {
	if u.IsRoot() && len(u.Keys) > 0 && !u.Keys[0].Application {
		return u.Keys[0].AccessKey
	}
	return u.Name
}

// isLogin reports whether MinIO would see a key as the user's own login. It sees all other keys as
// service accounts.
func isLogin(u *entity.Entity, k entity.Key) bool {
	if k.Application {
		return false
	}
	return u.IsRoot() || k.AccessKey == u.Name
}

// openKey returns the service account that a request names, and its user, if the caller may do an
// IAM action to it. It refuses a key that is a user's own login (see [isLogin]). Otherwise the
// right to edit service accounts could change a user's own secret.
func openKey(t *iam.Tx, r *request, action string) (*entity.Entity, entity.Key, error) {
	accessKey := r.query.Get("accessKey")
	u, err := t.KeyOwner(action, accessKey)
	if err != nil {
		return nil, entity.Key{}, err
	}
	// KeyOwner has found the user by this key, so the user has the key.
	k, _ := u.Key(accessKey)
	if isLogin(u, k) {
		return nil, k, fault.New(fault.NotFound, "%s is a user, not a service account", accessKey)
	}
	return u, k, nil
}

// editKey changes the fields of a service account that the request has. Unlike MinIO, it keeps the
// key's policy if the request has none.
func editKey(t *iam.Tx, r *request) error {
	var in struct {
		NewSecretKey, NewStatus, NewName, NewDescription string
		NewPolicy                                        *json.RawMessage
		NewExpiration                                    *time.Time
	}
	if err := r.decode(&in); err != nil {
		return err
	}
	u, k, err := openKey(t, r, "UpdateAccessKey")
	if err != nil {
		return err
	}
	// Authorize again, because openKey lets a user with OwnKeys pass without a policy. In MinIO,
	// users need a policy to edit their own keys.
	if _, err := t.Get("UpdateAccessKey", u.Ref()); err != nil {
		return err
	}
	k.Secret = in.NewSecretKey
	k.Label = cmp.Or(in.NewName, k.Label)
	k.Description = cmp.Or(in.NewDescription, k.Description)
	switch in.NewStatus {
	case "":
	case "on", enabled:
		k.Inactive = false
		k.Locked = false // UpdateKey lets only the operator change a locked key
	case "off", disabled:
		k.Inactive = true
	default:
		return fault.New(fault.Invalid, "the status must be on or off")
	}
	if in.NewExpiration != nil {
		k.Expires = expiryOf(*in.NewExpiration)
	}
	if in.NewPolicy != nil {
		k.Policy, err = keyPolicy(*in.NewPolicy)
		if err != nil {
			return err
		}
	}
	return t.UpdateKey(u.Ref().Name, k.AccessKey, func(old *entity.Key) { *old = k })
}

func removeKey(t *iam.Tx, r *request) error {
	u, k, err := openKey(t, r, "DeleteAccessKey")
	if err != nil {
		return err
	}
	return t.DeleteKey(u.Ref().Name, k.AccessKey)
}

type keyInfo struct {
	AccessKey   string    `json:"accessKey"`
	User        string    `json:"parentUser"`
	Status      string    `json:"accountStatus"`
	Implied     bool      `json:"impliedPolicy"` // the key has all rights of its user
	Policy      string    `json:"policy,omitempty"`
	Name        string    `json:"name,omitempty"`
	Description string    `json:"description,omitempty"`
	Expires     time.Time `json:"expiration,omitzero"`
	Type        string    `json:"userType,omitempty"`
	Provider    string    `json:"userProvider,omitempty"`
}

func describeKey(u *entity.Entity, k entity.Key) keyInfo {
	info := keyInfo{AccessKey: k.AccessKey, User: loginOf(u), Status: "on", Implied: k.Policy.Text == "",
		Name: k.Label, Description: k.Description, Expires: k.Expires}
	if k.Inactive || k.Locked {
		info.Status = "off"
	}
	return info
}

// getKey describes the service account that a request names. For a key without a policy of its own,
// it shows the policies of the key's user, which MinIO calls the implied policy.
func getKey(t *iam.Tx, r *request) (keyInfo, error) {
	u, k, err := openKey(t, r, "ListAccessKeys")
	if err != nil {
		return keyInfo{}, err
	}
	info := describeKey(u, k)
	doc := sourceOf(k.Policy)
	if info.Implied {
		doc, err = impliedPolicy(t, u)
		if errors.Is(err, fault.Denied) { // a caller who may not read the policies still gets the other fields
			err = nil
		}
	}
	info.Policy = string(doc)
	info.Type = "Service Account"
	info.Provider = "builtin"
	return info, err
}

// impliedPolicy returns the policies of a user and of their groups, joined into one document.
func impliedPolicy(t *iam.Tx, u *entity.Entity) (json.RawMessage, error) {
	if u.IsRoot() {
		return miniopolicy.Canned["consoleAdmin"], nil
	}
	m, err := mapIdentity(t, u.Ref())
	if err != nil {
		return nil, err
	}
	var docs []json.RawMessage
	for _, of := range append([]identityMapping{m}, m.Groups...) {
		for _, name := range of.Policies {
			info, err := describePolicy(t, name)
			if err != nil {
				return nil, err
			}
			docs = append(docs, info.Policy)
		}
	}
	return miniopolicy.Join(docs)
}

// listKeys lists the service accounts of the user whom the query names, or else those of the
// caller.
func listKeys(t *iam.Tx, r *request) (map[string][]keyInfo, error) {
	u, err := t.Keys(r.userNamed(t, r.query.Get("user")))
	if err != nil {
		return nil, err
	}
	return map[string][]keyInfo{"accounts": serviceAccounts(u)}, nil
}

// serviceAccounts describes those keys of a user that MinIO would see as service accounts.
func serviceAccounts(u *entity.Entity) (all []keyInfo) {
	for _, k := range u.Keys {
		if !isLogin(u, k) {
			k.Expires = cmp.Or(k.Expires, never)
			all = append(all, describeKey(u, k))
		}
	}
	return all
}

type keysOfUser struct {
	Keys []keyInfo `json:"serviceAccounts"`
}

// listKeysOfUsers lists the service accounts of several users. It cannot list temporary keys,
// because ostor does not store them.
func listKeysOfUsers(r *request) (any, error) {
	kind := r.query.Get("listType")
	if kind != "all" && kind != "svcacc-only" && kind != "users-only" {
		return nil, unsupported("Listing temporary keys")
	}
	users, err := r.listedUsers()
	all := map[string]keysOfUser{}
	if err == nil {
		err = r.do(r.call.actions, func(t *iam.Tx) error {
			for _, name := range users {
				switch u, err := t.Keys(r.userNamed(t, name)); {
				case errors.Is(err, fault.NotFound): // skip a user who does not exist
				case err != nil:
					return err
				case kind == "users-only":
					all[loginOf(u)] = keysOfUser{}
				// With "svcacc-only", a user without service accounts is left out.
				case kind == "all" || len(serviceAccounts(u)) > 0:
					all[loginOf(u)] = keysOfUser{serviceAccounts(u)}
				}
			}
			return nil
		})
	}
	// If the caller may not list all users, send MinIO's exact text. Only after this text does mc
	// fall back to asking for the caller's own keys.
	if errors.Is(err, fault.Denied) && r.query.Has("all") {
		err = s3.ErrAccessDenied.With("Access Denied.")
	}
	return all, err
}

// listedUsers returns the names of the users whose keys a request asks for. "" stands for the
// caller.
func (r *request) listedUsers() (users []string, err error) {
	switch {
	case r.query.Has("users"):
		return distinct(r.query["users"]), nil
	case r.query.Get("all") != "true":
		return []string{""}, nil
	}
	err = r.do("admin:ListUsers", func(t *iam.Tx) error {
		all, _, err := t.List(entity.User, iam.Query{})
		users = names(all)
		return err
	})
	// Tx.List leaves out the root user. If the caller is the root user, whose Member is 0, add
	// them.
	if r.Caller.Member == 0 {
		users = append(users, "")
	}
	return users, err
}
