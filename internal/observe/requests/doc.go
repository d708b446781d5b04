// Package requests shows what a gateway has answered, for ostor trace and the console. Each gateway
// has a [Log] in memory. It keeps recent failed and slow requests, and collects all requests that
// somebody watches. Package fanout asks the logs of all gateways, and merges their answers.
// A [Search] also gets the requests in the access logs of the hosts.
//
// # Rules
//
//  1. Watchers poll. A request only appends to a bounded queue, and never waits for a watcher.
//
//     Why: a watcher on a slow line, or behind a full pipe, must delay nobody.
//
//  2. A log applies the [Scope] of a question itself, before it counts or returns anything.
//
//     Why: even the number of missed requests would tell an account about the others.
//
//  3. When memory is short, the group with the most records loses its oldest. A group has the
//     requests of one account with one status.
//
//     Why: one client that asks for a missing key all day must not displace yesterday's only 500.
//
//  4. A record has no URL, and no header except User-Agent.
//
//     Why: these have signatures and tokens, which are as good as a password until they expire.
//
//  5. A new watcher is refused once the limits on watches are reached. No running watch is ended to
//     make room for it.
//
//     Why: the watchers would keep displacing each other, and all of them would miss requests.
//
// The package has no goroutines. Log.mu is held only while records are moved or compared.
package requests
