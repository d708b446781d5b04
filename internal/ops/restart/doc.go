// Package restart restarts the agents of a cluster, one host after the other.
//
// A [Rollout] runs in the operator's command. It finds the hosts on the mount, and sends each agent
// [Request]s. A [Responder] answers them in the agent.
//
// # Rules
//
//  1. A rollout reserves every agent that answers, also those that it will not restart. An agent
//     refuses the requests of other rollouts until the reservation is released or has expired.
//
//     Why all agents: a restarted agent has forgotten its reservation, but the others still have
//     theirs. Why no lock file: only an agent's own clock can tell when a killed command has been
//     silent for long enough.
//
//  2. Before it restarts a host that serves, a rollout asks all hosts again. They must all serve,
//     and every server of the cluster must run.
//
//  3. Hosts that do not serve come first, and need no healthy cluster.
//
//     Why: the restart may be what repairs them, and they have no clients to lose.
//
//  4. A request for a restart names the process that it is meant for.
//
//     Why: a repeated or late request must not restart the next process.
//
//  5. An agent finishes its restart alone, so an interrupted rollout leaves no host stopped.
//
// # Goroutines and locks
//
// [Rollout.Run] runs one goroutine that renews the reservations, and waits for it. A Responder has
// one lock, and holds it during no call of its [Host].
package restart
