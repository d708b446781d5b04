package signon

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"ostor/gateway/audit"
	"ostor/gateway/s3"
	"ostor/internal/entity"
	"ostor/internal/fault"
	"ostor/internal/logkey"
	"ostor/internal/tenant"
)

// admit returns the member that a person is, who then has the rights of the rules.
func (s *Service) admit(ctx context.Context, who person) (entity.ID, error) {
	// A person who closes the page must not interrupt the withdrawal of rights.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	account, grant := s.config.decide(who)
	if account == "" {
		s.withdrawElsewhere(ctx, who, 0)
		return 0, forbidden("The provider knows you as %s, but no rule gives you access. Ask an administrator.",
			s.config.nameOf(who))
	}
	owner, err := s.accounts.FindEmailID(ctx, account)
	if err != nil {
		return 0, err
	}
	s.withdrawElsewhere(ctx, who, owner)
	if _, err := s.accounts.Identity(ctx, owner); errors.Is(err, s3.ErrInvalidAccessKeyID) {
		return 0, forbidden("Your team's account is disabled. Ask an administrator.")
	}
	var member *entity.Entity
	var vacated bool
	enter := func(t *tenant.Tx) (err error) {
		if member, err = s.config.memberOf(t, who, grant.Member); err != nil {
			return err
		}
		if member.Disabled() {
			return forbidden("Your user %s is disabled. Ask an administrator.", member.Name)
		}
		link := s.config.linkOf(who)
		if member.Link != link {
			if member.Link != "" && !vacated {
				if err := setRights(t, member, grant); err != nil {
					return err // a wrong rule locks nobody out
				}
				return errOccupied
			}
			if err := t.SetLink(member.Name, link); err != nil {
				return err
			}
		}
		return setRights(t, member, grant)
	}
	// The former person is locked out first, so that the next sign-in repeats it after a failure.
	if err = s.change(ctx, owner, enter); errors.Is(err, errOccupied) {
		if err = s.lockOut(ctx, member); err == nil {
			vacated = true
			err = s.change(ctx, owner, enter)
		}
	}
	if err != nil {
		return 0, fmt.Errorf("account %s: %w", account, err)
	}
	return member.ID, nil
}

var errOccupied = errors.New("the member is another person")

func (s *Service) change(ctx context.Context, owner entity.ID, f func(*tenant.Tx) error) error {
	return s.tenants.AsProvider(owner, audit.Entry{Via: "sign-on"}).Do(ctx, f)
}

// linkOf returns the entity.Details.Link of a person, which is stored. An issuer has no #.
func (c *Config) linkOf(who person) string { return c.Issuer + "#" + who.text("sub") }

// memberOf returns the member that is linked to a person, or else the one that a rule has named, or
// else a new one.
func (c *Config) memberOf(t *tenant.Tx, who person, named string) (*entity.Entity, error) {
	link, name := c.linkOf(who), c.nameOf(who)
	switch known, err := t.Linked(link); {
	case !errors.Is(err, fault.NotFound):
		return known, err
	case named != "":
		return t.Get("GetUser", entity.User.Named(named))
	case !c.CreateUsers:
		return nil, forbidden("The provider knows you as %s, but you have no user here. Ask an administrator.", name)
	}
	made, err := t.Create(tenant.New{Kind: entity.User, Name: name})
	if errors.Is(err, fault.Exists) || errors.Is(err, fault.Invalid) {
		made, err = t.Create(tenant.New{Kind: entity.User,
			Name: fmt.Sprintf("%.55s-%.4x", name, sha256.Sum256([]byte(link)))})
	}
	if errors.Is(err, fault.TooLarge) {
		return nil, forbidden("Your team's account has reached its limit of users. Ask an administrator.")
	}
	return made, err
}

var notInNames = regexp.MustCompile(`[^\w+=,.@-]+`)

// nameOf returns what to call a person, in the characters that IAM allows.
func (c *Config) nameOf(who person) string {
	for _, name := range slices.Concat(who.values(c.NameClaim), who.values("email"), who.values("sub")) {
		if name = strings.Trim(notInNames.ReplaceAllString(name, "_"), "_"); name != "" {
			return fmt.Sprintf("%.64s", name)
		}
	}
	return "user"
}

// setRights gives a member the groups and managed policies of a grant, and no others.
func setRights(t *tenant.Tx, member *entity.Entity, g Grant) error {
	wanted, err := g.entities(t)
	if err != nil {
		return err
	}
	held, err := t.Resolve(slices.Concat(member.Groups, member.Attached)...)
	if err != nil {
		return err
	}
	for _, e := range without(held, wanted) { // first, because their number has a limit
		if e.Kind == entity.Group {
			err = t.Leave(member.Name, e.Name)
		} else {
			err = t.Detach(member.Ref(), e.Ref())
		}
		if err != nil {
			return err
		}
	}
	for _, e := range without(wanted, held) {
		if e.Kind == entity.Group {
			err = t.Join(member.Name, e.Name)
		} else {
			err = t.Attach(member.Ref(), e.Ref())
		}
		if err != nil {
			return err
		}
	}
	if member.OwnKeys != g.OwnKeys {
		return t.SetOwnKeys(member.Name, g.OwnKeys)
	}
	return nil
}

// entities returns the groups and policies of a grant. All must exist: one may deny something.
func (g *Grant) entities(t *tenant.Tx) (all []*entity.Entity, _ error) {
	var refs []entity.Ref
	for _, name := range g.Groups {
		refs = append(refs, entity.Group.Named(name))
	}
	for _, name := range g.Policies {
		r, err := t.PolicyNamed(name)
		if err != nil {
			return nil, err
		}
		refs = append(refs, r)
	}
	for _, r := range refs {
		e, err := t.Get("Get"+r.Kind.Noun(), r)
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}

func without(all, others []*entity.Entity) []*entity.Entity {
	return slices.DeleteFunc(slices.Clone(all), func(e *entity.Entity) bool {
		return slices.ContainsFunc(others, func(o *entity.Entity) bool { return o.ID == e.ID })
	})
}

// withdrawElsewhere takes a person's access away in the accounts of all rules, except
// for one. A failure in one account must not lock the people of the others out, so it is logged.
func (s *Service) withdrawElsewhere(ctx context.Context, who person, except entity.ID) {
	var accounts []string
	for i := range s.config.Rules {
		accounts = append(accounts, s.config.Rules[i].Account)
	}
	for _, account := range union(accounts, nil) {
		owner, err := s.accounts.FindEmailID(ctx, account)
		if err == nil && owner != except {
			err = s.withdraw(ctx, who, owner)
		}
		if err != nil && !errors.Is(err, fault.NotFound) {
			s.log.Error("sign-on: cannot withdraw rights", "account", account, "subject", who.text("sub"),
				logkey.Error, err)
		}
	}
}

func (s *Service) withdraw(ctx context.Context, who person, owner entity.ID) error {
	var member *entity.Entity
	err := s.change(ctx, owner, func(t *tenant.Tx) (err error) {
		if member, err = t.Linked(s.config.linkOf(who)); err != nil {
			return err
		}
		return setRights(t, member, Grant{})
	})
	if err != nil {
		return err
	}
	return s.lockOut(ctx, member)
}

// lockOut ends the sessions of a member, and deactivates the keys. They would otherwise keep what
// inline and bucket policies allow, without the denials of the rules, or get a successor's rights.
func (s *Service) lockOut(ctx context.Context, member *entity.Entity) error {
	sessionsErr := s.accounts.SignOutAll(ctx, member.ID)
	// The keys must stop working even if the sessions could not be ended.
	keysErr := s.change(ctx, member.Owner, func(t *tenant.Tx) error {
		current, err := t.Linked(member.Link)
		switch {
		case errors.Is(err, fault.NotFound): // deleted, or another sign-in has passed the member on
			return nil
		case err != nil:
			return err
		}
		return t.DeactivateKeys(current.Name)
	})
	return cmp.Or(sessionsErr, keysErr)
}
