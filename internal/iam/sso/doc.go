// Package sso signs people in with an OpenID Connect identity provider: the code flow with PKCE,
// state and nonce. The operator's configuration has rules ([Rule]) that match a person's claims.
// These rules choose an account, and the person's rights as a user of that account. The user's
// record stores the issuer and the subject of the person who signs in as that user. This pair is
// called the user's link.
//
// The identity provider does not report changes. So a sign-in is the only moment at which ostor
// learns that a person must lose rights, and the invariants below make sure that ostor then
// withdraws these rights.
//
// # Invariants
//
//  1. A person is identified by an issuer and a subject. A name or an e-mail address never leads to
//     an existing user. Only a rule of the configuration can name an existing user.
//
//     Why: people can often choose their name at the identity provider, and addresses pass to
//     others. Somebody could take the name of an administrator, and become that user.
//
//  2. An e-mail address that the identity provider has not verified matches no rule.
//
//     Why: many identity providers let people enter any address.
//
//  3. After each sign-in the user has exactly the groups and managed policies that the matching
//     rules give in the chosen account. The person is locked out of every other account that the
//     configuration names. A lock-out takes the groups and policies of the person's user, ends that
//     user's sessions, and deactivates that user's keys.
//
//     Why exactly: a person who has left a team must lose the team's rights without anybody's
//     action.
//
//  4. A sign-in is refused if a rule might choose the person's account or apply in that account,
//     but depends on a claim that the identity provider has withheld. A sign-in is also refused if
//     the matching rules give a group or policy that does not exist.
//
//     Why: a rule, group or policy that is skipped may be the one that denies something.
//
//  5. If a sign-in fails after the person was identified, the person is locked out, unless their
//     user has exactly the rights that the matching rules give.
//
//     Why: otherwise a person whose rights were reduced would keep the old ones, in an open session
//     or an application key.
//
//     Why the exception: an outage must not take the keys of people for whom nothing has changed.
//
//  6. A withdrawal of rights that cannot be stored is retried, also after a restart. Until the
//     withdrawal succeeds, this process refuses the user. A withdrawal never gives any rights.
//
//     Why retried: the person has no reason to sign in again.
//
//     Why a withdrawal never gives rights: it may run late, after another gateway has withdrawn
//     more.
//
//  7. A rule may name an existing user whose link belongs to another person. The sign-in then first
//     checks that the new rights can be set. Next it locks the former person out, and only then
//     does it store the new person's issuer and subject as the user's link.
//
//     Why in this order: a wrong rule must lock nobody out. And once the link has changed, nothing
//     would show that the former person's keys still work, with the new person's rights.
//
//  8. The identity provider is asked only when somebody signs in. Time, size and number of these
//     requests have bounds. The provider's tokens are neither stored nor logged.
//
//     Why bounds: anybody can begin a sign-in.
//
// # Concurrency
//
// A [Service] is safe for concurrent use, and keeps nothing about a sign-in in progress. So one
// gateway can begin a sign-in, and another gateway can finish it. One goroutine retries withdrawals
// until [Service.Close]. backlog.retryLock is taken before backlog.mu, which is never held during a
// call to the store.
package sso
