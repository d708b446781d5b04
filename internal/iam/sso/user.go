package sso

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
)

// admit finds or makes a person's user, gives that user the rights that the matching rules grant,
// and returns the user's id. If it fails, the person is locked out, unless their user has exactly
// these rights.
func (s *Service) admit(ctx context.Context, who person) (entity.ID, error) {
	// A person who closes the page must not interrupt the withdrawal of rights.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()

	// chosen is the address of the person's account, or "" if the rules refuse the person.
	chosen, grant, refusal := s.config.decide(who)
	p := account.Person{Account: chosen, Link: s.config.linkOf(who)}

	// Lock the person out of every other account that the configured rules name.
	for _, other := range s.config.accountsExcept(chosen) {
		if chosen != "" && s.sameAccount(ctx, chosen, other) {
			continue
		}
		// Ignore a failure, because withdraw retries in the background. A failure in one account
		// must not keep people from signing in to the other accounts.
		_ = s.withdraw(ctx, withdrawal{Account: other, Link: p.Link})
	}
	if refusal != nil {
		return 0, refusal
	}
	user, err := s.enter(ctx, who, p, grant)
	if err != nil {
		_ = s.withdraw(ctx, withdrawal{p, &grant}) // the first error is the one to report
	}
	return user, err
}

// sameAccount reports whether two e-mail addresses are known to lead to the same account. Without
// this check, a rule that spells the address differently would lock a person out of their own
// account at each sign-in.
func (s *Service) sameAccount(ctx context.Context, a, b string) bool {
	first, firstErr := s.accounts.FindEmailID(ctx, a)
	second, secondErr := s.accounts.FindEmailID(ctx, b)
	return firstErr == nil && secondErr == nil && first == second
}

// enter links a person to their user, and gives that user exactly the rights of a grant.
func (s *Service) enter(ctx context.Context, who person, p account.Person, grant Grant) (entity.ID, error) {
	// Finish a pending withdrawal of rights first. Otherwise the sessions that it must end would
	// work again after this sign-in.
	if err := s.retry(ctx, p); err != nil {
		return 0, err
	}
	accountID, err := s.accounts.FindEmailID(ctx, p.Account)
	if err != nil {
		return 0, err
	}
	// For a disabled account, Identity returns the error that its keys would get.
	if _, err := s.accounts.Identity(ctx, accountID); errors.Is(err, s3.ErrInvalidAccessKeyID) {
		return 0, forbidden("Your team's account is disabled. Ask the operator.")
	}

	// A user's Link has the issuer and subject of the person who signs in as that user. The
	// transaction "enter" finds the user, links them to this person, and sets their rights.
	var user *entity.Entity
	var vacated bool // true once the person who had this IAM user before has been locked out
	enter := func(t *iam.Tx) (err error) {
		user, err = s.config.userOf(t, who, grant.Member)
		if err != nil {
			return err
		}
		if user.Disabled() {
			return forbidden("Your user %s is disabled. Ask the operator.", user.Name)
		}
		if user.Link != p.Link {
			if user.Link != "" && !vacated {
				// The user belongs to another person. Set the new rights only as a trial, which
				// errOccupied rolls back. A wrong rule then fails here, and locks nobody out.
				if err := setRights(t, user, grant); err != nil {
					return err
				}
				return errOccupied
			}
			if err := t.SetLink(user.Name, p.Link); err != nil {
				return err
			}
		}
		return setRights(t, user, grant)
	}

	// If the user belongs to another person, lock that person out, and only then change the user's
	// Link. If the lock-out fails, the next sign-in still finds the former person in that field,
	// and repeats the lock-out.
	err = s.change(ctx, accountID, enter)
	if errors.Is(err, errOccupied) {
		former := account.Person{Account: p.Account, Link: user.Link}
		err = s.withdraw(ctx, withdrawal{Person: former})
		if err == nil {
			vacated = true
			err = s.change(ctx, accountID, enter)
		}
	}
	if err != nil {
		return 0, fmt.Errorf("account %s: %w", p.Account, err)
	}
	return user.ID, nil
}

// errOccupied says that a user is still linked to another person. Returning it rolls back the
// transaction, which has set the new rights only to check that they are valid.
var errOccupied = errors.New("the user is another person")

// change runs a transaction as the operator, who has written the rules. The person's own policies
// have no say in it.
func (s *Service) change(ctx context.Context, accountID entity.ID, f func(*iam.Tx) error) error {
	return s.iam.AsOperator(accountID, audit.Entry{Via: "sign-on"}).Do(ctx, f)
}

// linkOf returns the text that entity.Details.Link stores for a person. The # is a safe separator,
// because an issuer cannot contain one.
func (c *Config) linkOf(who person) string { return c.Issuer + "#" + who.text("sub") }

// userOf returns the user that is linked to a person, or else the user that a rule has named, or
// else a new user. If the person's name is taken, the new user gets a suffix, because a name must
// never lead to an existing user.
func (c *Config) userOf(t *iam.Tx, who person, named string) (*entity.Entity, error) {
	link := c.linkOf(who)
	name := c.nameOf(who)
	// The link identifies the person at the identity provider. Look for a user who has this link.
	switch known, err := t.Linked(link); {
	case !errors.Is(err, fault.NotFound):
		return known, err
	case named != "":
		return t.Get("GetUser", entity.User.Named(named))
	case !c.CreateUsers:
		return nil, forbidden("The identity provider knows you as %s, but you have no user here. Ask the operator.",
			name)
	}
	made, err := t.Create(iam.New{Kind: entity.User, Name: name})
	if errors.Is(err, fault.Exists) || errors.Is(err, fault.Invalid) {
		// Append 8 hex digits from a hash of the person's issuer and subject, within the 64
		// characters that a name may have.
		made, err = t.Create(iam.New{Kind: entity.User,
			Name: fmt.Sprintf("%.55s-%.4x", name, sha256.Sum256([]byte(link)))})
	}
	if errors.Is(err, fault.TooLarge) {
		return nil, forbidden("Your team's account has reached its limit of users. Ask the operator.")
	}
	return made, err
}

var notInNames = regexp.MustCompile(`[^\w+=,.@-]+`)

// nameOf returns a user name for a person, in the characters that IAM allows. It takes the first
// usable one of the configured name claim, the e-mail address and the subject.
func (c *Config) nameOf(who person) string {
	for _, name := range slices.Concat(who.values(c.NameClaim), who.values("email"), who.values("sub")) {
		name = strings.Trim(notInNames.ReplaceAllString(name, "_"), "_")
		if name != "" {
			return fmt.Sprintf("%.64s", name)
		}
	}
	return "user"
}

// setRights gives a user the groups, managed policies and roles of a grant, and no others.
func setRights(t *iam.Tx, user *entity.Entity, g Grant) error {
	surplus, missing, err := g.compare(t, user)
	if err != nil {
		return err
	}
	// Remove before adding, because the numbers of groups and policies have limits.
	for _, e := range surplus {
		if e.Kind == entity.Group {
			err = t.Leave(user.Name, e.Name)
		} else {
			err = t.Detach(user.Ref(), e.Ref())
		}
		if err != nil {
			return err
		}
	}
	for _, e := range missing {
		if e.Kind == entity.Group {
			err = t.Join(user.Name, e.Name)
		} else {
			err = t.Attach(user.Ref(), e.Ref())
		}
		if err != nil {
			return err
		}
	}
	if !slices.Equal(user.AdminRoles, g.AdminRoles) {
		if err := t.SetAdminRoles(user.Name, g.AdminRoles); err != nil {
			return err
		}
	}
	if user.OwnKeys != g.OwnKeys {
		return t.SetOwnKeys(user.Name, g.OwnKeys)
	}
	return nil
}

// compare returns the groups and policies that a user has beyond a grant, and those that they lack.
// It fails if the grant names a group or policy that does not exist, because the missing one may be
// meant to deny something.
func (g *Grant) compare(t *iam.Tx, user *entity.Entity) (surplus, missing []*entity.Entity, _ error) {
	var refs []entity.Ref
	for _, name := range g.Groups {
		refs = append(refs, entity.Group.Named(name))
	}
	for _, name := range g.Policies {
		r, err := t.PolicyNamed(name)
		if err != nil {
			return nil, nil, err
		}
		refs = append(refs, r)
	}
	var wanted []*entity.Entity
	for _, r := range refs {
		e, err := t.Get("Get"+r.Kind.Noun(), r)
		if err != nil {
			return nil, nil, err
		}
		wanted = append(wanted, e)
	}
	have, err := t.Resolve(slices.Concat(user.Groups, user.Attached)...)
	return without(have, wanted), without(wanted, have), err
}

// without returns the entities of all that are not in others.
func without(all, others []*entity.Entity) []*entity.Entity {
	return slices.DeleteFunc(slices.Clone(all), func(e *entity.Entity) bool {
		return slices.ContainsFunc(others, func(o *entity.Entity) bool { return o.ID == e.ID })
	})
}
