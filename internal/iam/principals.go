package iam

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"ostor/gateway/account"
	"ostor/gateway/policy"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// Bucket policies and trust policies name users and roles by ARNs, which contain their names. But
// names change, and are used again. These rules keep a policy's meaning stable.
//
//  1. A name is bound to an id when the policy is set. Decisions use only the id.
//
//     Why: suppose that a bucket allows user/ann, and ann is deleted. Whoever may create users
//     could make a new ann, and read the bucket.
//
//  2. A name that nobody has is refused.
//
//     Why: a Deny with a typing mistake would deny nothing, and nobody would notice.
//
//  3. Whoever reads a policy gets the present name of each bound id, or the id itself if the user
//     or role was deleted.
//
//     Why: tools read a policy, add a statement, and write it back. With the stored text, that
//     would bind the old name to whoever has it now, against rule 1.
//
//  4. In an account that IAM has never changed, user/NAME stands for the whole account if nobody
//     has that name. It keeps this meaning when the policy is replaced by another one with the same
//     principal. Trust policies have no such exception.
//
//     Why: policies of 0.2.0 have this form, and must go on working. Once an account has its own
//     users, the same text is more likely a mistake, and would open the bucket to all of them.

// ErrPrincipal is the cause of the error about a policy that names somebody who does not exist.
var ErrPrincipal = errors.New("invalid principal in policy")

func errPrincipal(name string) error {
	return fault.Wrap(fault.Invalid, fmt.Errorf("%w: there is no %.600s", ErrPrincipal, name), "")
}

// CheckNumber refuses a policy whose principals use the account's 12-digit number, which appears in
// the ARNs of its managed policies. As a principal, that number would mean an account at Amazon, so
// a Deny would match nobody.
func CheckNumber(account entity.ID, text string) error {
	number := entity.Number(account)
	if strings.Contains(text, "iam::"+number+":") || strings.Contains(text, `"`+number+`"`) {
		return errPrincipal("account " + number + "; yours is " + account.String())
	}
	return nil
}

// Principals returns the ids of the users and roles that a policy refers to by name, for
// Policy.Bind. A name that gets no id stands for its whole account (rule 4 at the top of this
// file). replaced is the policy that p replaces, and may be nil.
func (s *Service) Principals(ctx context.Context, p, replaced *policy.Policy) (map[string]string, error) {
	ids := map[string]string{}
	for _, text := range p.NamedPrincipals() {
		arn, _ := entity.ParseARN(text, entity.NoAccount)
		// e is the user or role with this name, and "store" is its account. Each is nil if it does
		// not exist.
		switch store, e, err := s.locate(ctx, arn); {
		case err != nil:
			return nil, err
		case e != nil:
			ids[text] = e.ID.String()
		case replaced.MeansAccount(text):
			// The replaced policy used this name for the whole account, and the name keeps that
			// meaning. The next case refuses any other name that nobody has, except the name of a
			// user in an account that IAM has never changed.
		case store == nil || store.WasUsed() || arn.Kind != entity.User:
			return nil, errPrincipal(text)
		}
	}
	return ids, nil
}

// Shown returns doc, the text of the bound policy p, in the form that readers get. Each user or
// role appears with its present name, or with its id if it was deleted (IAM User Guide,
// "Principal"). So the policy means the same people when it is written back.
func (s *Service) Shown(ctx context.Context, p *policy.Policy, doc []byte) ([]byte, error) {
	// text is a principal as it was written, and id is what it was bound to when the policy was
	// set.
	return p.Respell(doc, func(text, id string) (string, error) {
		// A principal that is not a user or role was bound to its own text, and stays as it is.
		if id == text {
			return text, nil
		}
		meant, err := cluster.ParseID(id)
		if err != nil {
			return "", err
		}
		// Find out what the text names at present. The variable "store" is the ARN's account, and
		// namesake is the user or role that has the ARN's name. Each is nil if it does not exist.
		arn, _ := entity.ParseARN(text, entity.NoAccount)
		store, namesake, err := s.locate(ctx, arn)
		if err != nil {
			return "", err
		}
		meansWholeAccount := namesake == nil && entity.ID(meant) == arn.Owner
		stillHasName := namesake != nil && namesake.ID == entity.ID(meant)
		switch {
		case meansWholeAccount || stillHasName:
			return text, nil
		case store == nil: // the account has been deleted
			return id, nil
		}

		// The user or role has been renamed or deleted.
		e, err := store.ByID(ctx, entity.ID(meant))
		if e == nil {
			return id, err
		}
		return e.ARN(), nil
	})
}

// locate returns the account that an ARN names, as a transaction, and the entity in it. Each is nil
// if it does not exist. Any other failure is an error, because in a policy a name that cannot be
// read must not come to mean the whole account.
func (s *Service) locate(ctx context.Context, arn entity.ARN) (*account.Tx, *entity.Entity, error) {
	store, err := s.Accounts.Begin(ctx, arn.Owner)
	if errors.Is(err, fault.NotFound) {
		return nil, nil, nil
	} else if err != nil {
		return nil, nil, err
	}
	e, err := store.ByName(ctx, arn.Kind, arn.Name)
	if e == nil || e.Path != arn.Path {
		return store, nil, err
	}
	return store, e, nil
}
