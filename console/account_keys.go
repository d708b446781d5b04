package console

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"time"

	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// keyOwner names a user who has access keys, and the page that shows those keys.
type keyOwner struct {
	user         string // the owner of the keys; "" = the signed-in user
	section, url string
}

// ownKeys stands for the signed-in user, whose keys are on the page "Access keys".
var ownKeys = keyOwner{"", "Access keys", "./account/keys"}

func keysOfUser(l entityLink) keyOwner { return keyOwner{l.Name, l.Of().Title, l.URL()} }

// keysPage has the user's keys, and the form for a new one.
type keysPage struct {
	URL      string
	Keys     keysPart
	Buckets  picker
	ReadOnly bool // the key of the session cannot change the account
	System   bool // this is a system account, so a key without a policy can administer the store
}

// keysPart is the list of a user's access keys on a page.
type keysPart struct {
	listPart[keyRow]
	Spent    int64 // how many keys the button "Remove expired keys" would remove
	Personal bool  // the user may make a key that is no application key
}

type keyRow struct {
	entity.Key
	LastUse *time.Time // nil = the user may not see the last use; zero = never used
	Expired bool
	Current bool // the user has signed in with this key
}

func (req *request) showOwnKeys() error {
	p := &keysPage{URL: ownKeys.url, System: req.who.System}
	err := req.readAccount(func(r *reader) {
		p.ReadOnly = r.OnlyReads()
		p.Keys = req.readKeys(r, ownKeys.user)
	})
	if err != nil {
		return req.showRefusal(ownKeys.section, err)
	}
	p.Buckets = req.accountBuckets()
	return req.show("account-keys", ownKeys.section, ownKeys.section, p)
}

// readKeys returns the keys of a user, the newest first.
func (req *request) readKeys(r *reader, user string) (p keysPart) {
	// Get fails if the IAM action is not allowed, so the calls of Get in this function also test
	// the user's rights. p.Personal says that the user may make a key that is no application key.
	// r.ok reports whether an error is nil, and otherwise keeps the error for the page.
	_, err := r.Get("CreateAccessKey", entity.User.Named(user))
	p.Personal = err == nil
	e, err := r.Keys(user)
	if !r.ok(err) {
		p.Needs = "ListAccessKeys"
		return p
	}
	// Record that the user may see at least one part of the page.
	r.shown = true

	// Users always see when their own keys were last used.
	_, err = r.Get("GetAccessKeyLastUsed", e.Ref())
	showUse := r.ok(err) || idText(uint64(e.ID)) == req.self()
	for _, k := range e.Keys {
		row := keyRow{Key: k, Expired: req.hasExpired(k), Current: k.AccessKey == req.who.AccessKey}
		// A spent key is an expired application key that anybody who manages keys can remove.
		if req.isSpent(k) {
			p.Spent++
		}
		if showUse {
			last, err := r.LastUse(k)
			if !r.ok(err) {
				break
			}
			row.LastUse = &last
		}
		p.Items = append(p.Items, row)
	}
	slices.SortStableFunc(p.Items, func(a, b keyRow) int { return b.Created.Compare(a.Created) })
	return p
}

func (req *request) hasExpired(k entity.Key) bool {
	return !k.Expires.IsZero() && !req.Clock().Before(k.Expires)
}

// isSpent reports whether a key is an expired application key that is not locked. Such a key only
// counts against the limit, and everybody who manages keys can remove it.
func (req *request) isSpent(k entity.Key) bool {
	return req.hasExpired(k) && k.Application && !k.Locked
}

func (req *request) changeOwnKeys() error {
	if err := req.readForm(); err != nil {
		return err
	}
	return req.changeKeys(ownKeys)
}

// changeKeys makes the change to a user's access keys that the form's field "do" names.
func (req *request) changeKeys(h keyOwner) error {
	switch do, key := req.field("do"), req.field("key"); do {
	case "key":
		return req.createApplicationKey(h)
	case "personal-key":
		const allBuckets = ""
		return req.createKey(h, req.chosenKey(), allBuckets)
	case "remove-expired":
		return req.removeExpired(h)
	case "revoke":
		return req.changeIAM(h.url, "Key revoked.", func(t *iam.Tx) error { return t.DeleteKey(h.user, key) })
	case "activate", "deactivate":
		return req.changeIAM(h.url, "Key "+do+"d.", func(t *iam.Tx) error {
			return t.UpdateKey(h.user, key, func(k *entity.Key) { k.Inactive = do == "deactivate" })
		})
	}
	return errOldPage
}

// removeExpired deletes a user's expired application keys, except those that the operator has
// locked.
func (req *request) removeExpired(h keyOwner) error {
	return req.changeIAM(h.url, "Expired keys removed.", func(t *iam.Tx) error {
		e, err := t.Keys(h.user)
		if err != nil {
			return err
		}
		for _, k := range slices.Clone(e.Keys) {
			if err == nil && req.isSpent(k) {
				err = t.DeleteKey(h.user, k.AccessKey)
			}
		}
		return err
	})
}

// createApplicationKey creates a key that is restricted to the bucket, folder and access in the
// form, and that expires after the chosen number of hours.
func (req *request) createApplicationKey(h keyOwner) error {
	s, err := req.readScope()
	if err != nil {
		return err
	}
	wanted := req.chosenKey()
	wanted.Application = true
	wanted.Label = req.field("label")
	wanted.Policy.Text = s.policy()
	if text := req.field("hours"); text != "never" {
		hours, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return errOldPage
		}
		wanted.Expires = req.Clock().Add(time.Duration(hours) * time.Hour)
	}
	return req.createKey(h, wanted, s.path())
}

// createKey creates an access key and shows it. path is the bucket and folder that the sample
// commands list, or "" for the list of buckets.
func (req *request) createKey(h keyOwner, wanted entity.Key, path string) error {
	var made entity.Key
	err := req.inAccount(func(t *iam.Tx) (err error) {
		made, err = t.CreateKey(h.user, wanted)
		return err
	})
	if errors.Is(err, fault.TooLarge) {
		p := *problemOf(err)
		p.Detail += " Expired and inactive keys count too."
		return &p
	}
	if err != nil {
		return err
	}
	return req.showKeyOf(h, made, path)
}

// showKeyOf shows a new key with its secret. path is the bucket and folder that the sample commands
// list.
func (req *request) showKeyOf(h keyOwner, k entity.Key, path string) error {
	return req.showNewKeys(h.section,
		&newKeyPage{Identity: cmp.Or(h.user, req.email()), Back: h.url, Keys: []entity.Key{k}, path: path})
}
