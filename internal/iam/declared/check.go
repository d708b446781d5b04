package declared

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/limits"
	"ostor/gateway/s3"
	"ostor/internal/control/format1"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// Check returns the mistakes in some accounts that can be found without the store. It returns all
// of them, so that a file can be corrected in one go.
func Check(accounts ...Account) []error { return (&checker{}).check(accounts...) }

// check checks the accounts, and returns all mistakes that the checker has found.
func (c *checker) check(accounts ...Account) []error {
	c.seen = map[scopedName]Position{}
	for i := range accounts {
		c.account(&accounts[i])
	}
	return c.mistakes
}

// checker collects the mistakes in descriptions of accounts.
type checker struct {
	seen     map[scopedName]Position
	mistakes []error

	// noFile says that the description comes from a command, not from a file. A command names an
	// existing account, which may have any e-mail address, even that of the first user.
	noFile bool
}

// scopedName is a name that must be unique in the account "in", or in the whole store if that field
// is nil.
type scopedName struct {
	in         *Account
	kind, name string
}

// account collects the mistakes in the description of one account.
func (c *checker) account(a *Account) {
	address, err := account.FoldEmail(a.Address())
	// In a file, a customer must not have the fixed address of the store's first user. A command
	// (c.noFile) may name any existing account.
	if a.Email != "" && address == format1.FirstEmail && !c.noFile {
		err = invalid("the first user is no customer: move their entries to the top level")
	}
	// c.once returns an error for a name that it has seen before. The scope nil means that the name
	// must be unique in the whole store. wrap puts the entry's line, kind and name before an error,
	// and c.note collects the error unless it is nil.
	repeated := c.once(a.Position, scopedName{nil, "owner", address})
	badQuota := checkQuota(a.Quota)
	c.note(a.wrap("owner", a.Address(), cmp.Or(err, repeated, badQuota)))
	isFirstUser := a.Email == ""
	c.keys(a.OwnerKeys, isFirstUser)
	for _, b := range a.Buckets {
		c.note(b.wrap("buckets", "", checkBucket(b.Name)))
		err := c.once(b.Position, scopedName{nil, "bucket", b.Name})
		if err == nil {
			err = checkQuota(b.Quota)
		}
		c.note(b.wrap("bucket", b.Name, err))
	}
	for _, p := range a.Policies {
		_, err := document(p.Policy)
		if len(p.Policy) == 0 {
			err = invalid("it needs policy or policyFile")
		}
		c.entry(a, entity.Policy, p.Entry, err)
	}
	for _, g := range a.Groups {
		c.entry(a, entity.Group, g.Entry, g.Rights.check())
	}
	for _, u := range a.Users {
		err := u.Rights.check()
		if err == nil {
			err = checkNames(entity.Group, u.Groups, iam.MaxGroupsOfUser)
		}
		if entity.Fold(u.Name) == address {
			err = invalid("this is the root user of the account: give them ownerKeys")
		}
		c.entry(a, entity.User, u.Entry, err)
		// Refuse to delete a user who has keys in the file. Only the indentation tells whether
		// "delete" is for the user or for their last key, so it may be a mistake.
		if u.Delete && len(u.Keys) > 0 {
			c.note(u.wrap("user", u.Name, invalid("delete: true is for the whole user here: remove keys from the "+
				"entry, or indent delete below one key")))
		}
		const ofFirstUser = false
		c.keys(u.Keys, ofFirstUser)
	}
}

// entry checks the name of a user, group or policy, and records the first mistake of the entry.
// contentErr is a mistake that the caller has found in the rest of the entry. It does not count if
// the entry is to be deleted.
func (c *checker) entry(a *Account, k entity.Kind, e Entry, contentErr error) {
	if e.Delete {
		contentErr = nil
	}
	badName := iam.CheckName(k, e.Name)
	repeated := c.once(e.Position, scopedName{a, string(k), entity.Fold(e.Name)})
	c.note(e.wrap(string(k), e.Name, cmp.Or(badName, repeated, contentErr)))
}

// maxKeys bounds the keys of one user, so that they fit into the user's record.
const maxKeys = 50

// keys collects the mistakes in the keys of one user. ofFirstUser says that this user is the
// store's first user.
func (c *checker) keys(keys []Key, ofFirstUser bool) {
	own := 0 // counts the user's own keys, as opposed to application keys
	for i, k := range keys {
		if k.IAM {
			own++
		}
		n := account.NewKey{AccessKey: k.Name, Secret: k.SecretKey}
		badKey := n.Check(time.Time{}) // n has no expiry, so the current time does not matter
		// c.once remembers the access key, and returns an error if the description has it a second
		// time, for any user.
		repeated := c.once(k.Position, scopedName{nil, "key", k.Name})
		// Only one mistake is reported for each key, and those in the switch take precedence.
		err := cmp.Or(badKey, repeated)
		switch {
		case k.Name == "":
			err = invalid("it needs accessKey or accessKeyFile")
		case k.Name == k.SecretKey:
			k.Name = "" // keep the secret out of the error
			err = invalid("the access key is public, so the secret key must differ from it")
		case k.SecretKey == "" && !k.Delete:
			err = invalid("it needs a secret key: name a secretFile")
		case k.IAM && ofFirstUser: // the setting root-user would replace such a key
			err = invalid("all keys of the first user can manage users: remove iam")
		case k.IAM && own > 2:
			err = invalid("a user has at most two keys with iam: true")
		case i == maxKeys: // report only the first key that is too many
			err = invalid("a list has at most %d keys: give the others to another user", maxKeys)
		}
		c.note(k.wrap("key", k.Name, err))
	}
}

// once records a name, and returns an error if the name was seen before. Call it also for an entry
// with another mistake, so that one run reports both mistakes.
func (c *checker) once(at Position, n scopedName) error {
	if other, ok := c.seen[n]; ok {
		return invalid("it is also in line %d", other.Line)
	}
	c.seen[n] = at
	return nil
}

// note adds err to the mistakes, unless it is nil.
func (c *checker) note(err error) {
	if err != nil {
		c.mistakes = append(c.mistakes, err)
	}
}

func checkBucket(name string) error {
	if s3.CheckMinIOBucketName(name) != nil {
		return invalid("%.80q is no name for a bucket: use 3 to 63 lower-case letters, digits, hyphens and periods",
			name)
	}
	return nil
}

func checkQuota(bytes *int64) error { return (&limits.Limits{QuotaBytes: bytes}).Check() }

// checkNames checks references to groups or policies.
func checkNames(k entity.Kind, names []string, most int) error {
	if len(names) > most {
		return invalid("it has more than %d of the kind %s", most, k)
	}
	for i, name := range names {
		if err := iam.CheckName(k, name); err != nil {
			return err
		}
		if slices.ContainsFunc(names[:i], sameAs(name)) {
			return invalid("it has the %s %s twice", k, name)
		}
	}
	return nil
}

func sameAs(name string) func(string) bool {
	return func(other string) bool { return entity.Fold(other) == entity.Fold(name) }
}

func invalid(format string, args ...any) error { return fault.New(fault.Invalid, format, args...) }

// wrap puts the line, kind and name of an entry before an error. It returns nil for a nil error.
func (p Position) wrap(kind, name string, err error) error {
	if err == nil {
		return nil
	}
	if name != "" {
		kind += fmt.Sprintf(" %.140q", name)
	}
	if p.Line > 0 {
		kind = fmt.Sprintf("line %d: %s", p.Line, kind)
	}
	return fmt.Errorf("%s: %w", kind, err)
}

// Address returns the e-mail address of the account's root user.
func (a *Account) Address() string { return cmp.Or(a.Email, format1.FirstEmail) }
