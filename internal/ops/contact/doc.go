// Package contact finds out over the network which hosts of a cluster are lost. That takes three
// seconds, while heartbeats on the mount need ten. The result is only a hint: the mount must
// confirm it (discovery/agent), and the ownership of services depends on neither of them.
//
// Agents exchange a [Report] with each other in rounds. A host is silent from the start of the
// first call that it has not answered, until it answers or calls.
//
// # Rules
//
//  1. In each round an agent calls four other hosts in turn. While it knows of a silent host, it
//     calls all hosts.
//
//     Why: the cost of a healthy cluster must not grow with its size. A report that names a silent
//     host makes every other agent call that host too.
//
//  2. A host is lost when it has been silent here for six rounds, and a majority of all hosts have
//     reported a silence of four rounds or more. This host counts towards that majority. Hosts of
//     an older release send no reports.
//
//     Why six rounds: TCP repeats a lost packet several times within them. Why a majority: a host
//     that has lost its own network finds all others silent.
//
//  3. A host is not lost while the report of any other host says that the host was heard lately.
//
//     Why: then it is alive, and only a link is broken.
//
//  4. A host can be lost in this way only if its last report has allowed that ([Report.Quick]).
//
//     Why: its operator may have chosen a slower profile. And an agent of an older release would
//     not follow rule 7.
//
//  5. After a pause of this agent, all silences count from zero again.
//
//     Why: the answers may have arrived long ago, while the agent could not read them.
//
//  6. The hosts that are silent while this agent has no majority get 40 more rounds, counted from
//     the return of the majority.
//
//     Why: after the reboot of a switch, the hosts do not return at the same moment.
//
//  7. An agent that finds a host silent publishes two heartbeats at once ([Tracker.NeedsProof]).
//
//     Why: this agent may be the one that the others cannot hear, and must then show on the mount
//     that it lives. Why two: a lost host may have begun one more heartbeat after its last report,
//     but not two.
//
// The package does no I/O, reads no clock, and has no goroutines and no locks.
package contact
