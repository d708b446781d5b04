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

// keyHolder is a user with the page that shows their keys.
type keyHolder struct {
	user         string // "" = the visitor
	section, url string
}

var ownKeys = keyHolder{"", "Access keys", "./account/keys"}

func keysOfUser(l entityLink) keyHolder { return keyHolder{l.Name, l.Of().Title, l.URL()} }

// keysPage has the visitor's keys, and the form for a new one.
type keysPage struct {
	URL      string
	Keys     keysPart
	Buckets  picker
	ReadOnly bool // the key of the session cannot change the account
	System   bool // unrestricted keys can administer the store
}

// keysPart has the keys of a user.
type keysPart struct {
	listPart[keyRow]
	Spent    int64 // how many keys removeExpired would remove
	Personal bool  // the visitor may make a personal key
}

type keyRow struct {
	entity.Key
	LastUse *time.Time // nil = the visitor may not see it; zero = never
	Expired bool
	Current bool // the visitor has signed in with it
}

func (v *visit) showOwnKeys() error {
	p := &keysPage{URL: ownKeys.url, System: v.who.System}
	err := v.readAccount(func(r *reader) {
		p.ReadOnly = r.OnlyReads()
		p.Keys = v.readKeys(r, ownKeys.user)
	})
	if err != nil {
		return v.showRefusal(ownKeys.section, err)
	}
	p.Buckets = v.accountBuckets()
	return v.show("account-keys", ownKeys.section, ownKeys.section, p)
}

// readKeys returns the keys of a user, the newest first.
func (v *visit) readKeys(r *reader, user string) (p keysPart) {
	_, err := r.Get("CreateAccessKey", entity.User.Named(user))
	p.Personal = err == nil
	e, err := r.Keys(user)
	if !r.ok(err) {
		p.Needs = "ListAccessKeys"
		return p
	}
	r.shown = true
	_, err = r.Get("GetAccessKeyLastUsed", e.Ref())
	showUse := r.ok(err) || idText(uint64(e.ID)) == v.self()
	for _, k := range e.Keys {
		row := keyRow{Key: k, Expired: v.hasExpired(k), Current: k.AccessKey == v.who.AccessKey}
		if v.isSpent(k) {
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

func (v *visit) hasExpired(k entity.Key) bool {
	return !k.Expires.IsZero() && !v.Clock().Before(k.Expires)
}

// isSpent reports whether a key only takes room, and everybody who manages keys can remove it.
func (v *visit) isSpent(k entity.Key) bool { return v.hasExpired(k) && k.Application && !k.Locked }

func (v *visit) changeOwnKeys() error {
	if err := v.readForm(); err != nil {
		return err
	}
	return v.changeKeys(ownKeys)
}

func (v *visit) changeKeys(h keyHolder) error {
	switch do, key := v.field("do"), v.field("key"); do {
	case "key":
		return v.createApplicationKey(h)
	case "personal-key":
		return v.createKey(h, v.chosenKey(), "")
	case "remove-expired":
		return v.removeExpired(h)
	case "revoke":
		return v.changeIAM(h.url, "Key revoked.", func(t *iam.Tx) error { return t.DeleteKey(h.user, key) })
	case "activate", "deactivate":
		return v.changeIAM(h.url, "Key "+do+"d.", func(t *iam.Tx) error {
			return t.UpdateKey(h.user, key, func(k *entity.Key) { k.Inactive = do == "deactivate" })
		})
	}
	return errOldPage
}

func (v *visit) removeExpired(h keyHolder) error {
	return v.changeIAM(h.url, "Expired keys removed.", func(t *iam.Tx) error {
		e, err := t.Keys(h.user)
		if err != nil {
			return err
		}
		for _, k := range slices.Clone(e.Keys) {
			if err == nil && v.isSpent(k) {
				err = t.DeleteKey(h.user, k.AccessKey)
			}
		}
		return err
	})
}

func (v *visit) createApplicationKey(h keyHolder) error {
	s, err := v.readScope()
	if err != nil {
		return err
	}
	wanted := v.chosenKey()
	wanted.Application = true
	wanted.Label = v.field("label")
	wanted.Policy.Text = s.policy()
	if text := v.field("hours"); text != "never" {
		hours, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return errOldPage
		}
		wanted.Expires = v.Clock().Add(time.Duration(hours) * time.Hour)
	}
	return v.createKey(h, wanted, s.path())
}

func (v *visit) createKey(h keyHolder, wanted entity.Key, path string) error {
	var made entity.Key
	err := v.inAccount(func(t *iam.Tx) (err error) {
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
	return v.showKeyOf(h, made, path)
}

func (v *visit) showKeyOf(h keyHolder, k entity.Key, path string) error {
	return v.showNewKeys(h.section,
		&newKeyPage{Holder: cmp.Or(h.user, v.email()), Back: h.url, Keys: []entity.Key{k}, path: path})
}
