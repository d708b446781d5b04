// Package audit keeps a log of who changed users, keys, policies, settings and quotas, and of
// administrative requests that were refused.
//
// The log is on the mount, so that it survives the hosts. Each host writes files of its own:
// audit/HOST/2026-12.jsonl. A line is a JSON object ([Entry]). It has the SHA-256 of the line
// before, so nobody can change, remove or insert lines without changing all later ones. [Read]
// checks that. Somebody who can write to the mount could still rewrite the whole log, or cut off
// its end. To detect that, keep the hashes that [Read] returns, or the copies that the webhook
// gets, somewhere else.
//
// A change has two lines. The first is durable before the change is made, and the second before the
// client gets its reply. So the log has every change, even if the process dies in between. In that
// case the second line is missing, and nobody knows whether the change was made.
//
// Entries never have secrets.
package audit
