// Package discovery finds the servers of keys, buckets and objects. It reads and writes the files
// on the mount that say which services exist, which hosts run them, and where they answer.
//
// It also has the formats of the other small files through which hosts share facts, such as the
// last backup. It only stores these facts. The package of each feature decides what they mean.
//
// # Directories
//
// These are the files below the root of the mount's [fsbackend.FS]. Ids in names are 16 hex digits.
// FORMAT.md describes the contents.
//
//	volumes/<id>/<epoch>          servers and slot table of a volume: Volume
//	volumes/<id>/served/*         which generation of each service has served: CheckService
//	volumes/<id>/restoring.*      a restore of all name servers is not finished: CheckRestored
//	volumes/<id>/orphans/*        how many orphans each object server found: TallyOrphans
//	services/<id>/volume          the volume of the service
//	services/<id>/host            the host that runs the service, for people and tools
//	services/<id>/origin          which files these are, so that a copy is noticed: FileIdentity
//	services/<id>/room.<host>     exists while a start checks for free space: TryRoom
//	services/<id>/gen/<g>.claim   proof of ownership (package lease); only the names matter here
//	services/<id>/gen/<g>/owner   where generation g answers: Owner
//	control/hosts/<id>/<number>   heartbeats of a host's agent: Heartbeat
//	control/hosts/<id>/fenced-*   other hosts have fenced the host: PublishFenced
//	control/alive/*               which hosts are alive, and whose heartbeats have changed: Alive
//	control/maintenance/*         announced work on hosts: package internal/health/maintenance
//	control/alarms/*              problems of gateways with keys and event targets: Alarm
//	control/backups/*             the last whole-store backup, and damaged ones: Backups
//	control/repairs/*             what each object server has repaired: RepairRecord
//	control/settings/<epoch>      settings of the cluster: Settings
//	control/changes/*             what changed a short time ago: Changes
//
// Most files are written once under a new name and never changed, because other hosts read them
// without locks. The files host and origin are replaced by renaming. Other hosts may see their
// former content for some seconds. Symbolic links in these directories are refused.
//
// The owner file of the highest claim says where a service answers. While that file is missing, the
// service is unavailable, even if the former owner still runs.
//
// # Resolver
//
// A [Topology] implements cluster.Topology for one volume. It calls servers in this process
// directly. For each other server it has a wrapper that finds the owner and connects to it at the
// first call. It pings the server for a minute after each call, and disconnects after five minutes
// without a call. When a call fails because the owner has changed or is gone, the wrapper reads the
// owner file again. It repeats the call only when the call reads, or was certainly not executed
// ([NotExecuted]).
//
// The calls of a request that can be held (package hold) wait much longer, behind a gate for each
// destination (gate.go). A call that changes something carries a ticket. If such a call gets no
// answer, the caller uses the ticket to ask the next owner for the outcome (heldcall.go).
//
// A service can move while its old owner is frozen and does not refuse calls. So the Topology polls
// the mount, because inotify does not report changes by other hosts. Whoever publishes a new owner,
// volume or settings file adds an entry to the list of changes. A poll reads only this list, and
// then what has changed. It costs the same in a cluster of any size. The list is a hint: about once
// a minute the Topology also looks for changes that are missing in it.
//
// The keys of a slot can move to another name server. The old one then refuses calls with
// fault.Elsewhere, and the Topology repeats them with the new descriptor (keys.go).
//
// Two name servers have the records of a slot, and the primary of the two answers (records.go).
//
// New objects are not placed on object servers that failed a short time ago. So writes continue
// when one of several object servers is down. If a server stops responding during an upload, the
// upload moves to another server (remoteobject_upload.go).
//
// A gateway also runs a connectivity monitor (connectivity.go). When a poll or a call fails, the
// monitor asks servers on other hosts. Their answers show whether only this host has lost the mount
// or the network, or whether all gateways have the same problem.
//
// # Goroutines
//
// Topology.pollUntilClose is one goroutine. Each remote server has at most one goroutine that finds
// the owner and connects, and one that pings. Close waits for all of them, unless the mount hangs.
// The connectivity monitor is one goroutine, and starts one to read the mount and one for each
// server that it pings. While calls wait at a gate, one goroutine probes the gate's destination.
//
// The lock order is Topology.mu, then remote.mu. gate.mu is never held together with these two. No
// I/O is done under any of the three locks.
package discovery
