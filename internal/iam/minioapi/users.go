package minioapi

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// addUser makes a user whose name is their access key, or sets the secret key of such a user. A new
// user gets OwnKeys, because in MinIO every user may make their own service accounts.
func addUser(t *iam.Tx, r *request) error {
	var in struct{ SecretKey, Status, Policy string }
	switch err := r.decode(&in); {
	case err != nil:
		return err
	case in.SecretKey == "":
		return fault.New(fault.Invalid, "the secret key is missing")
	case in.Policy != "":
		return unsupported("A policy in the call that adds a user")
	}
	name := r.query.Get("accessKey")
	// Find the user, if the caller may create keys for them. Make the user if they do not exist.
	u, err := get(t, entity.User.Named(name), "CreateAccessKey")
	if errors.Is(err, fault.NotFound) {
		u, err = create(t, entity.User, name)
		if err == nil {
			err = t.SetOwnKeys(name, true)
		}
	}
	if err != nil {
		return err
	}

	// Set the secret of the key that has the user's name, and make that key if it is missing.
	if _, has := u.Key(name); has {
		err = t.UpdateKey(name, name, func(k *entity.Key) {
			k.Secret = in.SecretKey
			k.Inactive = false
			k.Expires = time.Time{}
		})
	} else {
		_, err = t.CreateKey(name, entity.Key{AccessKey: name, Secret: in.SecretKey})
	}
	if err != nil {
		return err
	}
	return setStatus(t, u.Ref(), cmp.Or(in.Status, enabled))
}

// create makes a user or group that was not found by its exact name.
func create(t *iam.Tx, k entity.Kind, name string) (*entity.Entity, error) {
	e, err := t.Create(iam.New{Kind: k, Name: name})
	return e, explainCase(err)
}

// explainCase adds a hint to an error of the kind fault.Exists: the name differs from an existing
// one only in letter case. Call it after a case-sensitive lookup has not found the name.
func explainCase(err error) error {
	if errors.Is(err, fault.Exists) {
		return fault.New(fault.Exists, "%v: names must differ in more than their letter case", err)
	}
	return err
}

func setUserStatus(t *iam.Tx, r *request) error {
	return setStatus(t, entity.User.Named(r.query.Get("accessKey")), r.query.Get("status"))
}

// These are MinIO's words for the status of a user or group.
const enabled, disabled = "enabled", "disabled"

func setStatus(t *iam.Tx, of entity.Ref, status string) error {
	if status != enabled && status != disabled {
		return fault.New(fault.Invalid, "the status must be enabled or disabled")
	}
	return t.SetDisabled(of, status == disabled)
}

func statusOf(e *entity.Entity) string {
	if e.Disabled() {
		return disabled
	}
	return enabled
}

func removeUser(t *iam.Tx, r *request) error {
	return t.Purge(entity.User.Named(r.query.Get("accessKey")))
}

type userInfo struct {
	Policies string   `json:"policyName,omitempty"`
	Status   string   `json:"status"`
	Groups   []string `json:"memberOf,omitempty"`
}

func getUser(t *iam.Tx, r *request) (userInfo, error) {
	u, err := get(t, entity.User.Named(r.query.Get("accessKey")), "GetUser")
	if err != nil {
		return userInfo{}, err
	}
	return describeUser(t, u)
}

func listUsers(t *iam.Tx, _ *request) (map[string]userInfo, error) {
	users, _, err := t.List(entity.User, iam.Query{})
	all := map[string]userInfo{}
	for i := 0; i < len(users) && err == nil; i++ {
		all[users[i].Name], err = describeUser(t, users[i])
	}
	return all, err
}

func describeUser(t *iam.Tx, u *entity.Entity) (userInfo, error) {
	groups, err := groupsOf(t, u)
	if err != nil {
		return userInfo{}, err
	}
	policies, err := policiesOf(t, u)
	return userInfo{strings.Join(policies, ","), statusOf(u), names(groups)}, err
}

func groupsOf(t *iam.Tx, u *entity.Entity) ([]*entity.Entity, error) {
	if _, err := get(t, u.Ref(), "ListGroupsForUser"); err != nil {
		return nil, err
	}
	return t.Resolve(u.Groups...)
}
