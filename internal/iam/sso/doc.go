// Package sso signs people in with an OpenID Connect identity provider: the code flow with PKCE,
// state and nonce. Rules that match a person's claims choose an account, and the person's rights as
// a user of that account.
//
// The identity provider does not report changes. So a sign-in is the only moment at which ostor
// learns that a person must lose rights, and the rules below make sure that this moment is not
// wasted.
//
// # Rules
//
//  1. A person is identified by an issuer and a subject. A name or an e-mail address never leads to
//     an existing user. Only a rule of the configuration can name an existing user.
//
//     Why: people can often choose their name at the identity provider, and addresses pass to
//     others. Somebody could take the name of an administrator, and become that user.
//
//  2. An address that the identity provider has not verified matches no rule.
//
//     Why: many identity providers let people enter any address.
//
//  3. After each sign-in the user has exactly the groups and managed policies of the rules. In the
//     other accounts of the rules the person is locked out.
//
//     Why exactly: a person who has left a team must lose its rights without anybody's action.
//
//  4. A sign-in is refused if a rule that would count depends on a claim that was left out, or
//     names a group or policy that is missing.
//
//     Why: the part that is skipped may be the one that denies something.
//
//  5. If a sign-in fails after the person was identified, they are locked out, unless their user
//     has exactly what the rules give. A lock-out takes their groups and policies, ends their
//     sessions, and deactivates their keys.
//
//     Why: otherwise a person whose rights were reduced would keep the old ones, in an open session
//     or an application key.
//
//     Why the exception: an outage must not take the keys of people for whom nothing has changed.
//
//  6. A withdrawal of rights that cannot be stored is retried, also after a restart. Until it
//     succeeds, this process refuses the user. A withdrawal never gives any rights.
//
//     Why retried: the person has no reason to sign in again.
//
//     Why it never gives: it may run late, after another gateway has withdrawn more.
//
//  7. When a rule passes a user to another person, the new rights are checked first. Then the
//     former person is locked out, and only then the link changes.
//
//     Why in this order: a wrong rule must lock nobody out. And once the link has changed, nothing
//     would show that the former person's keys still work, with their successor's rights.
//
//  8. The identity provider is asked only when somebody signs in. Time, size and number of these
//     requests have bounds. Its tokens are neither stored nor logged.
//
//     Why bounds: anybody can begin a sign-in.
//
// # Concurrency
//
// A [Service] is safe for concurrent use, and keeps nothing about a sign-in in progress. So one
// gateway can begin it and another finish it. One goroutine retries withdrawals until
// [Service.Close]. backlog.retryLock is taken before backlog.mu, which is never held during a call
// to the store.
package sso
