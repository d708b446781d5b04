// Package agent runs the services of one host, and takes over the services of hosts that are gone.
// Each host has one agent.
//
// # Heartbeats
//
// N is the unit of time of the lease profile. An agent publishes a heartbeat
// ([discovery.Heartbeat]) every 2N. A heartbeat is a new file on the mount, and it reports which
// services run on the host. Every N/2 the agent polls the mount: it reads the heartbeats of the
// other hosts, and the newest claim of every service that no living host reports. The cost of a
// poll depends on the number of living hosts, not on the number of services. One agent removes the
// directories of hosts that are gone (silence.go).
//
// When a heartbeat is late, the agent pings the other agent, which answers with its last durable
// heartbeat. An agent that cannot write to the mount does not answer, so it becomes suspected
// although it runs. A host is suspected when no new heartbeat arrived for 4N, neither from the
// mount nor by a ping. A host that says in its last heartbeat that it leaves counts as gone at
// once. When the agent's own mount has stalled, or its host has paused, the others get more time
// (stall.go). If another host has a slower profile, the N of that host counts (profiles.go).
//
// With [Options.Quick], a host is also suspected as soon as a majority cannot reach it over the
// network, and the mount shows no new heartbeat of it (lost.go). One host of that majority may
// fence the lost host (fence.go).
//
// Agents ping each host at least once. If the answer is a heartbeat that the mount does not show
// yet, they log an error, because ownership depends on new file names that all hosts see at once.
//
// # Free services
//
// A service is free when
//   - it was never claimed, or was released,
//   - the host of its newest claim is suspected or has left, or
//   - that host lives, but has not listed the service for 4N.
//
// All agents use the same rule to choose the host that takes a free service: of the living hosts
// with the fewest services of its type, the one with the highest rendezvous hash. When that host
// does not take it within 8N, it is the next one's turn. Agents may disagree for a while.
// Then the claim decides (package lease): it is created exclusively, so one host wins, and the
// others give up. A wrong suspicion costs a takeover but no data, because ownership depends on
// claims and leases and not on this package.
//
// When the set of hosts has not changed for 16N and the hosts have unequal numbers of services,
// some hosts hand services over. All agents work out the same, minimal list of handovers. A host
// hands over its next service 8N after the previous one has stopped. This pause doubles each time a
// service does not stop cleanly, because such a service is not released and starts again on the
// same host.
//
// An agent that has stopped a service offers it to the chosen host, which starts it without waiting
// for its next poll (handover.go). An agent that stops says so in its heartbeat, and gets no
// services from then on. It stops its gateways, and then all servers together. Before a restart the
// order is the reverse (readiness.go).
//
// # Trades
//
// Gateways fill the object servers of their own host. When these servers have become clearly fuller
// than the servers of another host, the agent exchanges them for emptier ones (trade.go).
//
// # The configuration of the cluster
//
// The administrator can drain or remove a host, or bind a service to a host. Then the agents hand
// services over without waiting for 16N, one after the other. A running service is only handed over
// to a host that is wanted and can start services. A service that failed on another host stays
// where it runs for a while, even if it is bound to that other host (returned.go).
//
// # Processes
//
// A [Runner] starts each service as a separate process. A process that ended is started again after
// a pause, which doubles from N/4 to 16N. When it ended five times in a row without having served
// for 8N, the agent gives the service up for 40N. It says so in its heartbeat, so that another host
// takes the service. A process that lost its ownership is started again only if no other host has
// claimed the service.
//
// The agent pings each process every N, and kills it after four failed pings in a row. A process
// that was asked to stop gets no pings, because its listener is closed and its last checkpoint may
// be slow. After 30 s the process gives up the checkpoint and keeps the log. It also ends when its
// lease stays lapsed. The agent kills it when it has not ended after 48N.
//
// A host that cannot start services gets none. Its agent finds that out by dry runs, and reports it
// in its heartbeat (trial.go).
//
// The agent also runs the gateways of its host. They never move to other hosts, and do not count
// when services are shared among the hosts.
//
// # The network
//
// A host that has lost only its network still publishes heartbeats, but nobody can use its
// services. So each agent calls a few others every N, and publishes which ones it can't reach. From
// the reports of all hosts, each agent decides whether its own host is cut off. If so, it publishes
// that and stops its services, and the other hosts start them (network.go).
//
// # The mount
//
// At its start the agent tries the operations that ostor needs on the mount (probe.go). Together
// with the agent of another host it finds out whether this host sees the overwrites of other hosts,
// and logs the result (overwrites.go).
//
// # Invariants
//
//  1. The agent takes no service and suspects no host while its own heartbeats do not reach the
//     mount, or its last successful poll is more than 4N old. This host may be at fault, or the
//     mount may be full or stalled for all hosts. Running services pause when their leases lapse,
//     and answer pings meanwhile. After such a gap, the hosts that lived before it have 4N to 8N to
//     publish a heartbeat. On a full mount the agent starts the services that its own host claimed
//     last. For 16N after the mount was full, it hands a service over only if its host is cut off.
//  2. A service has at most one process of this agent. The next process starts after the last one
//     has ended.
//  3. The agent does no I/O on the mount while it holds its lock, nor in the loop that supervises
//     processes. When the mount hangs, only heartbeats, polls, trials and Accept stop.
//
// # Goroutines
//
// Agent.Run starts one goroutine each for heartbeats, for polls, for dry runs, for testing the
// mount with another host, for calls to other hosts, for trades, and for the fast detection of lost
// hosts (lost.go). There is also a goroutine for each process, and for each running ping, call and
// fence. Run waits for all of them, but at most 2N for a goroutine that may hang in the mount.
//
// Agent.mu guards the state. The test files of overwrites.go have a lock of their own, which is
// never held together with mu.
package agent
