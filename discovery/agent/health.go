package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Count says how many of some things work.
type Count struct {
	Well int `json:"well"`
	All  int `json:"all"`
}

// Problem is something that an administrator should do.
type Problem struct {
	What   string `json:"what"`
	Advice string `json:"advice"`
	Down   bool   `json:"down"` // clients can't use a part of their data now
	// Unknown says that a part could not be asked, so that clients may be affected.
	Unknown bool `json:"unknown,omitempty"`
}

// State returns the state of a cluster that has only this problem.
func (p Problem) State() string {
	switch {
	case p.Down:
		return Down
	case p.Unknown:
		return Unknown
	}
	return Degraded
}

// Health is the state of a whole cluster in a few numbers.
type Health struct {
	Hosts    Count `json:"hosts"`
	Names    Count `json:"name_servers"`
	Objects  Count `json:"object_servers"`
	Gateways Count `json:"gateways"`
	// Unmanaged services run without an agent, for example in `ostor serve`, and accept
	// connections.
	Unmanaged int                 `json:"unmanaged"`
	Volumes   []cluster.ServiceID `json:"volumes"`
	Problems  []Problem           `json:"problems"`          // the worst first
	Backup    *Backup             `json:"backup,omitempty"`  // nil = not known
	Repairs   *discovery.Repairs  `json:"repairs,omitempty"` // nil = there are none

	Versions []HostVersion `json:"host_versions,omitempty"` // by name; only if the hosts were asked

	supervisor Supervisor
	names      map[cluster.HostID]string
	wellHosts  map[cluster.HostID]bool
	working    map[cluster.ServiceID]cluster.HostID // by the mount; the host is 0 without an agent
	explained  map[string]bool                      // jobs whose failure another problem describes
}

// maxChecked is how many services without a host ReadHealth looks at, and how many that don't
// answer it calls.
const maxChecked = 16

// Times of ReadHealth.
const (
	callLimit  = time.Second        // for a connection to a service
	goneAfter  = 7 * 24 * time.Hour // a host without heartbeats for so long does not count any more
	wrongClock = 5 * time.Minute    // a third of what signatures tolerate
)

// shownIDs is how many ids a problem names.
const shownIDs = 3

// ReadHealth finds out whether all hosts and services of a cluster work, and whether contents are
// known to be lost. It reads the heartbeats and the volumes, but no file of a service that its host
// reports. So it takes about as long with 2,000 services as with 20.
//
// When a host seems to be silent, ReadHealth waits for its next heartbeat, because clocks may
// differ. wait is the limit.
func ReadHealth(ctx context.Context, fsys fsbackend.FS, now time.Time, wait time.Duration) (Health, error) {
	return Inquiry{Wait: wait}.Health(ctx, fsys, now)
}

// clusterFiles is what an inquiry has read.
type clusterFiles struct {
	hosts   []*hostHealth
	plan    *configuration.State
	volumes []discovery.Volume
}

func (q Inquiry) read(ctx context.Context, fsys fsbackend.FS, now time.Time) (h Health, c clusterFiles, err error) {
	h = Health{supervisor: q.Supervisor, names: map[cluster.HostID]string{}, wellHosts: map[cluster.HostID]bool{},
		working: map[cluster.ServiceID]cluster.HostID{}, explained: map[string]bool{}}
	all, err := readHosts(fsys, now)
	if err != nil {
		return h, c, err
	}
	plan, err := discovery.LoadConfiguration(fsys)
	switch {
	case errors.Is(err, fault.NotFound):
		plan = &configuration.State{}
	case fault.IsNewer(err):
		h.add(false, err.Error(), updateAdvice)
		plan = &configuration.State{}
	case err != nil:
		h.add(false, "the configuration on the mount can't be read: "+err.Error(),
			"check the mount. If only this file is damaged, the configuration service (ostor-cfgd) replaces it at "+
				"the next change of the configuration")
		plan = &configuration.State{}
	}
	if _, err := discovery.LoadSettings(fsys); fault.IsNewer(err) {
		h.add(false, err.Error(), updateAdvice)
	}
	if h.Volumes, err = discovery.Volumes(fsys); err != nil {
		return h, c, err
	}
	for _, id := range h.Volumes {
		v, err := discovery.LoadVolume(fsys, id)
		if err != nil {
			return h, c, err
		}
		c.volumes = append(c.volumes, v)
	}
	var replicaErrs []error
	var asking sync.WaitGroup
	defer asking.Wait()
	if whole := plan; q.AskReplicas != nil && len(whole.Replicas) > 0 {
		asking.Go(func() { replicaErrs = q.AskReplicas(ctx, whole) })
	}
	for _, host := range all {
		h.names[host.Host] = host.Hostname
	}
	for _, host := range plan.Hosts { // commands know a host by this name
		h.names[host.ID] = host.Name
	}
	plan = planOfStorage(plan, h.Volumes)
	living := map[string]bool{}
	for _, host := range all {
		living[host.Hostname] = living[host.Hostname] || !host.silent
	}
	hosts := slices.DeleteFunc(all, func(host *hostHealth) bool {
		_, planned := plan.Host(host.Host)
		// A pod that was replaced is a new host with the same name.
		replaced := len(plan.Hosts) == 0 && host.Hostname != "" && (living[host.Hostname] || host.successorLeft)
		return host.silent && (replaced || len(plan.Hosts) > 0 && !planned || now.Sub(host.Wall) >= goneAfter)
	})
	if err := lookTwice(ctx, fsys, hosts, now, q.Wait); err != nil {
		return h, c, err
	}
	c.hosts, c.plan = hosts, plan
	findApart(hosts)
	h.checkHosts(hosts, plan)
	h.checkServices(ctx, fsys, hosts, c.volumes)
	h.checkGateways(hosts, plan)
	answers := q.ask(ctx, &h, hosts)
	for _, a := range answers {
		h.names[a.Host] = cmp.Or(h.names[a.Host], a.Name)
	}
	if q.Ask != nil && !q.Partial {
		h.checkSilence(answers)
		h.listVersions(c.hostRows(), answers)
	}
	asking.Wait()
	h.checkReplicas(plan.Replicas, replicaErrs, hosts)
	h.checkAlarms(fsys, now)
	h.checkRescued(fsys)
	for _, id := range h.Volumes {
		h.checkLosses(fsys, id)
	}
	h.checkBackups(fsys, now)
	h.checkRepairs(fsys, now)
	h.checkAnswers(answers)
	h.sortProblems()
	return h, c, nil
}

func (h *Health) sortProblems() {
	slices.SortStableFunc(h.Problems, func(a, b Problem) int {
		return -cmp.Or(compareBool(a.Down, b.Down), compareBool(a.Unknown, b.Unknown))
	})
}

// Limits of the free space.
const (
	lowSpace = 10      // per cent; less is a problem
	noSpace  = 1 << 30 // bytes, or 1 % of a small storage; less counts as full
)

// AddSpace adds a problem when the storage is full or nearly full. size is 0 when the file system
// does not say it.
func (h *Health) AddSpace(free, size uint64) {
	switch percent := PercentFree(free, size); {
	case size == 0:
	case free < min(noSpace, size/100):
		full := Problem{What: "the storage is full: clients can't write", Down: true,
			Advice: "delete objects, or add disks or quota. No restart is needed afterwards"}
		h.Problems = append([]Problem{full}, h.Problems...)
	case percent < lowSpace:
		h.add(false, fmt.Sprintf("only %d %% of the storage is free", percent),
			"add disks or quota, or delete objects. When the storage is full, clients can't write")
	}
}

// PercentFree returns how much of a storage is free.
func PercentFree(free, size uint64) uint64 { return min(free/max(size/100, 1), 100) }

// The states of a cluster.
const (
	Well     = "well"
	Degraded = "degraded" // clients can use all data, but something is wrong
	Down     = "down"     // clients can't use a part of their data, or can't write
	Unknown  = "unknown"  // a part can't be asked, so it may be down
)

// State returns the state of the cluster in one word.
func (h *Health) State() string {
	switch {
	case len(h.Problems) == 0:
		return Well
	case slices.ContainsFunc(h.Problems, func(p Problem) bool { return p.Down }):
		return Down
	case slices.ContainsFunc(h.Problems, func(p Problem) bool { return p.Unknown }):
		return Unknown
	}
	return Degraded
}

// planOfStorage returns the configuration with only the hosts and gateways that use the storage of
// these volumes. The others send their heartbeats to another storage, so they are not missing here.
func planOfStorage(plan *configuration.State, volumes []cluster.ServiceID) *configuration.State {
	for _, id := range volumes {
		here, found := plan.Volume(id)
		if !found {
			continue
		}
		part := *plan
		part.Hosts = slices.DeleteFunc(slices.Clone(plan.Hosts), func(h configuration.Host) bool {
			return h.Storage != here.Storage
		})
		part.Gateways = slices.DeleteFunc(slices.Clone(plan.Gateways), func(g configuration.Gateway) bool {
			_, found := part.Host(g.Host)
			return !found
		})
		return &part
	}
	return plan
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (h *Health) add(down bool, what, advice string) {
	h.Problems = append(h.Problems, Problem{What: what, Advice: advice, Down: down})
}

func (h *Health) addUnknown(what, advice string) {
	h.Problems = append(h.Problems, Problem{What: what, Advice: advice, Unknown: true})
}

// countOf returns the count to which a service belongs.
func (h *Health) countOf(id cluster.ServiceID) *Count {
	switch id.Type() {
	case cluster.TypeName:
		return &h.Names
	case cluster.TypeGateway:
		return &h.Gateways
	}
	return &h.Objects
}

// hostHealth is a host as its last files on the mount show it.
type hostHealth struct {
	discovery.Heartbeat
	silent bool
	skew   time.Duration // between its clock and ours; only known if it is large
	reach  discovery.Unreachable
	cutOff bool // it hands its services over
	apart  bool // most other hosts can't use its services
	// successorLeft is set if a later host with the same name has ended cleanly.
	successorLeft bool
}

// works reports whether other hosts can use the services of this one.
func (h *hostHealth) works() bool { return !h.silent && !h.apart }

// readHosts returns the hosts whose agent has not ended cleanly, ascending.
func readHosts(fsys fsbackend.FS, now time.Time) ([]*hostHealth, error) {
	ids, err := discovery.Hosts(fsys)
	if err != nil {
		return nil, err
	}
	signs, err := discovery.Alive(fsys)
	if err != nil {
		return nil, err
	}
	var hosts []*hostHealth
	var left []discovery.Heartbeat
	for _, id := range ids {
		b, err := newestHeartbeat(fsys, id)
		if fault.IsNewer(err) { // its services would look lost
			return nil, err
		}
		if err != nil || b.Seq == 0 {
			continue // an unreadable heartbeat counts as missing
		}
		if b.Leaving {
			left = append(left, b)
			continue
		}
		h := &hostHealth{Heartbeat: b, silent: now.Sub(b.Wall) >= silentFor}
		hosts = append(hosts, h)
		if seq := signs[id].Unreachable; seq != 0 {
			u, err := discovery.ReadUnreachable(fsys, id, seq)
			if err == nil && u.Current(b.Seq) { // else it has just been replaced
				h.reach, h.cutOff = u, u.CutOff
			}
		}
	}
	for _, h := range hosts {
		h.successorLeft = isReplaced(&h.Heartbeat, left)
	}
	return hosts, nil
}

// Living returns the newest heartbeats of the hosts that sent one a short time ago, ascending by
// host.
func Living(fsys fsbackend.FS, now time.Time) (beats []discovery.Heartbeat, err error) {
	hosts, err := readHosts(fsys, now)
	for _, h := range hosts {
		if !h.silent && len(h.Addresses) > 0 {
			beats = append(beats, h.Heartbeat)
		}
	}
	return beats, err
}

// Absent returns the last heartbeats of the hosts that are not among the living: those that are
// silent, and those whose agent was stopped.
func Absent(fsys fsbackend.FS, living []discovery.Heartbeat) (beats []discovery.Heartbeat, _ error) {
	ids, err := discovery.Hosts(fsys)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if slices.ContainsFunc(living, func(b discovery.Heartbeat) bool { return b.Host == id }) {
			continue
		}
		if b, err := newestHeartbeat(fsys, id); err == nil && b.Seq != 0 { // as in readHosts
			beats = append(beats, b)
		}
	}
	return beats, nil
}

// lookTwice finds out which hosts are silent although clocks differ. When the newest heartbeat of a
// host is old or from the future, it waits for the next one.
func lookTwice(ctx context.Context, fsys fsbackend.FS, hosts []*hostHealth, now time.Time, wait time.Duration) error {
	doubtful := slices.DeleteFunc(slices.Clone(hosts), func(h *hostHealth) bool {
		return !h.silent && now.Sub(h.Wall) > -time.Second
	})
	for _, h := range doubtful {
		h.silent = true
	}
	for begin := time.Now(); len(doubtful) > 0 && time.Since(begin) < wait; {
		if pause.For(ctx, wait/16) != nil {
			return ctx.Err()
		}
		for _, h := range doubtful {
			last, err := discovery.LastHeartbeat(fsys, h.Host)
			if err != nil {
				return err
			}
			if h.silent = last <= h.Seq; h.silent {
				continue
			}
			// If the new heartbeat is still being written, the next inquiry compares the clocks.
			if b, err := discovery.ReadHeartbeat(fsys, h.Host, last); err == nil {
				h.skew = b.Wall.Sub(now.Add(time.Since(begin))).Abs()
			}
		}
		doubtful = slices.DeleteFunc(doubtful, func(h *hostHealth) bool { return !h.silent })
	}
	return nil
}

// findApart finds the hosts whose services most others can't use.
func findApart(hosts []*hostHealth) {
	members := map[cluster.HostID]member{}
	serving := 0
	for _, h := range hosts {
		if !h.silent {
			members[h.Host] = memberOf(&h.Heartbeat, &h.reach)
			if !h.cutOff {
				serving++
			}
		}
	}
	separated := separations(members)
	for _, h := range hosts {
		missed := 0
		for o := range separated[h.Host] {
			if !members[o].cutOff {
				missed++
			}
		}
		h.apart = h.cutOff && serving > 0 || !h.cutOff && 2*missed > serving-1
	}
}

// checkHosts counts the hosts and finds those that don't work.
func (h *Health) checkHosts(hosts []*hostHealth, plan *configuration.State) {
	known := map[cluster.HostID]bool{}
	for _, host := range hosts {
		known[host.Host] = true
		h.Hosts.All++
		name := h.hostName(host.Host)
		switch {
		case host.silent:
			h.add(false, fmt.Sprintf("host %s sends no heartbeats: its last sign of life was at %s", name,
				host.Wall.Local().Format(time.DateTime)),
				"check that the host runs and mounts the storage. If it does, "+h.supervisor.restart(name)+". "+
					h.forgetting(host.Host, plan))
		case host.Trouble == stoppingTrouble:
			h.add(false, fmt.Sprintf("the agent of host %s is stopping", name),
				"wait until the agent has handed its services over to other hosts")
		case host.Trouble != "":
			h.add(false, fmt.Sprintf("host %s can't start services: %s", name, host.Trouble),
				"remove the cause of this error on that host. Other hosts run its services meanwhile")
		case host.cutOff && host.apart:
			h.add(false,
				fmt.Sprintf("host %s is cut off from the network, so the other hosts take its services over", name),
				"repair its network. Until then, take the host out of the load balancer, because its gateways answer "+
					"every request with 503")
		case host.apart:
			h.add(true, fmt.Sprintf("host %s can't reach most of the other hosts", name),
				"repair the network. If only this host is affected and the repair takes time, stop its agent, so "+
					"that the other hosts take its services over")
		case len(host.reach.Never) > 0 && isLocal(host.Addresses):
			h.add(false,
				fmt.Sprintf("host %s can't be reached by other hosts: its agent has no network address", name),
				"add the host to the cluster: see ostor cluster join --help. If you start its agent by hand, give it "+
					"certificates and --rpc ADDRESS:2530")
		case len(host.reach.Never) > 0:
			h.add(false, fmt.Sprintf("host %s has never reached %s", name, h.hostNames(host.reach.Never)),
				"open all TCP ports between the hosts. Check their addresses and certificates too, as ostor ctl "+
					"add-host --help describes. If some hosts still run ostor 0.1.0, stop ostor on all hosts, then "+
					"start the new version")
		case len(host.reach.Hosts) > 0 && !anyApart(hosts, host.reach.Hosts):
			h.add(false, fmt.Sprintf("host %s can't reach %s", name, h.hostNames(host.reach.Hosts)),
				"check the network and the firewall between them")
		case host.skew >= wrongClock:
			h.add(false, fmt.Sprintf("the clock of host %s differs from this host's by %.0f minutes", name,
				host.skew.Minutes()),
				"correct the clock that is wrong, and run NTP on all hosts. A gateway refuses a client whose clock "+
					"differs from its own by 15 minutes")
		default:
			h.Hosts.Well++
			h.wellHosts[host.Host] = true
		}
	}
	for _, p := range plan.Hosts {
		if !known[p.ID] && p.Runs() {
			h.Hosts.All++
			h.add(false, fmt.Sprintf("the agent of host %s does not run", p.Name),
				"on that host, run systemctl start ostor-agentd. "+h.forgetting(p.ID, plan))
		}
	}
}

// forgetting says how to end the reports about a host that will not return.
func (h *Health) forgetting(id cluster.HostID, plan *configuration.State) string {
	const gone = "If the host is gone for good, run "
	if host, planned := plan.Host(id); planned {
		return gone + "ostor cluster remove " + host.Name
	}
	command := "ostor cluster remove DIR " + id.String() // several hosts can have its name
	if h.supervisor == Kubernetes {
		return "If you have scaled down, run in another pod: " + command
	}
	return gone + command
}

func anyApart(hosts []*hostHealth, ids []cluster.HostID) bool {
	return slices.ContainsFunc(hosts, func(h *hostHealth) bool { return h.apart && slices.Contains(ids, h.Host) })
}

// checkServices counts the services of all volumes and finds those that don't serve.
func (h *Health) checkServices(ctx context.Context, fsys fsbackend.FS, hosts []*hostHealth,
	volumes []discovery.Volume) {
	conditions := map[cluster.ServiceID]discovery.Condition{}
	last := map[cluster.ServiceID]cluster.HostID{}
	for _, host := range hosts {
		for _, r := range host.Running {
			if conditions[r.Service] == discovery.Active {
				continue
			}
			if last[r.Service] = host.Host; host.works() {
				conditions[r.Service] = r.Condition
			}
		}
	}
	away := map[cluster.ServiceType][]cluster.ServiceID{}
	var added []cluster.ServiceID // they have never served, so they have nothing that clients could miss
	checked, dead := 0, 0
	for _, v := range volumes {
		if err := discovery.CheckRestored(fsys, v.ID); err != nil {
			what, remedy, _ := strings.Cut(err.Error(), ". ")
			h.addOnce(Problem{Down: true, What: what, Advice: cmp.Or(remedy, "check the mount")})
		}
		for _, s := range slices.Concat(v.Names, v.Objects()) {
			count := h.countOf(s)
			count.All++
			active := conditions[s] == discovery.Active
			if !active && checked < maxChecked {
				checked++
				if _, err := discovery.CheckFiles(fsys, s); errors.Is(err, fault.Precondition) {
					what, _, _ := strings.Cut(err.Error(), ". ") // the rest is a remedy
					h.add(true, fmt.Sprintf("the files of service %s are lost: %s", s, what), h.lostFilesAdvice(s))
					continue
				}
				if err := findNewer(fsys, s); err != nil {
					h.add(true, fmt.Sprintf("service %s: %v", s, err), updateAdvice)
					continue
				}
				if isNew(fsys, &v, s) {
					added = append(added, s)
					continue
				}
			}
			if !active && len(hosts) == 0 && dead < maxChecked {
				if active = isUnmanaged(ctx, fsys, s); active {
					h.Unmanaged++
				} else {
					dead++
				}
			}
			if active {
				count.Well++
				h.working[s] = last[s]
			} else {
				away[s.Type()] = append(away[s.Type()], s)
			}
		}
	}
	advice := "wait for 40 s, because the agents may still be restarting or moving services. If the problem stays, " +
		"run ostor ctl agent-status DIR, and look for the cause in " + h.supervisor.Log("")
	if len(hosts) == 0 {
		advice = h.supervisor.start()
	}
	if len(added) > 0 {
		h.add(h.Names.Well == 0 || h.Objects.Well == 0, plural(added, "new server")+isOrAre(added)+" not started yet",
			"in a cluster, wait some seconds until the agents start new servers. On a single server, restart ostor")
	}
	if ids := away[cluster.TypeName]; len(ids) > 0 {
		h.add(true, plural(ids, "name server")+isOrAre(ids)+
			" unavailable: requests for some or all objects wait or fail"+
			h.onHosts(". Last seen on ", ids, last), advice)
	}
	if ids := away[cluster.TypeObject]; len(ids) > 0 {
		h.add(true, plural(ids, "object server")+isOrAre(ids)+
			" unavailable: the objects stored there can't be read, and uploads need another object server"+
			h.onHosts(". Last seen on ", ids, last), advice)
	}
}

// lostFilesAdvice is the advice for a service whose files are missing or an older copy.
func (h *Health) lostFilesAdvice(id cluster.ServiceID) string {
	const first = "mount the directory of the service, or put a complete copy back. If you can do neither, "
	if id.Type() == cluster.TypeName {
		return first + h.supervisor.whileStopped(fmt.Sprintf("ostor ctl restore DIR --service %s --backup-dir NAMES, "+
			"then %s", id, rebuildCommand)) + ". Replace NAMES with the directory of your name backups. " +
			"docs/reference/repair.md has other ways"
	}
	return first + h.supervisor.whileStopped(rebuildCommand) + ". If the whole directory is gone, give up the " +
		"objects that it held with ostor ctl accept-loss DIR --service " + id.String()
}

// isNew reports whether a service has never served, and has no names that clients could miss.
func isNew(fsys fsbackend.FS, v *discovery.Volume, id cluster.ServiceID) bool {
	slots := v.KeySlotsOf(id)
	s, err := lease.ReadStatus(fsys, discovery.ServiceDir(id), lease.Status{})
	return err == nil && s.Generation == 0 && slots.Len() == 0
}

const updateAdvice = "install the newer version of ostor that the other hosts have. Do not change or delete the file"

// unreadableAdvice is the advice for a file of the store that can't be read.
const unreadableAdvice = "check that the file system is mounted, and that the files in DIR belong to the user of ostor"

// findNewer returns an error if a newer ostor owns a service, or was its last owner.
func findNewer(fsys fsbackend.FS, id cluster.ServiceID) error {
	if _, err := discovery.ReadOwner(fsys, discovery.ServiceDir(id)); fault.IsNewer(err) {
		return err
	}
	return lease.FindNewer(fsys, discovery.ServiceDir(id))
}

// isUnmanaged reports whether a service of a cluster without agents has an owner that accepts
// connections.
func isUnmanaged(ctx context.Context, fsys fsbackend.FS, id cluster.ServiceID) bool {
	s, err := lease.ReadStatus(fsys, discovery.ServiceDir(id), lease.Status{})
	if err != nil || s.Generation == 0 || s.Released {
		return false
	}
	o, err := discovery.ReadOwner(fsys, discovery.ServiceDir(id))
	if err != nil {
		return false
	}
	d := net.Dialer{Timeout: callLimit}
	for _, a := range o.Addresses {
		network, address, _ := strings.Cut(a, ":")
		c, err := d.DialContext(ctx, network, address)
		if err == nil {
			return c.Close() == nil
		}
		if errors.Is(err, os.ErrPermission) { // the socket of another user
			return true
		}
	}
	return false
}

// checkGateways counts the gateways, and finds those that should run on a living host and don't.
func (h *Health) checkGateways(hosts []*hostHealth, plan *configuration.State) {
	active, all := map[cluster.ServiceID]bool{}, map[cluster.ServiceID]cluster.HostID{}
	for _, g := range plan.Gateways {
		all[g.ID] = g.Host
	}
	advice := "run ostor ctl agent-status DIR, and look for the cause in " + h.supervisor.Log("")
	for _, host := range hosts {
		for _, r := range host.Running {
			if r.Service.Type() == cluster.TypeGateway {
				if name := h.hostName(host.Host); r.Condition == discovery.Failed && !host.silent {
					advice = fmt.Sprintf("the gateway on host %s has a wrong setting, or can't use a file that a "+
						"setting names. Look for the cause in %s. After you repair a file, the gateway starts by "+
						"itself. After you change a setting, restart the agent", name, h.supervisor.Log(name))
				}
				all[r.Service] = host.Host
				active[r.Service] = r.Condition == discovery.Active && host.works()
			}
		}
	}
	var away []cluster.ServiceID
	for id := range all {
		if active[id] {
			h.Gateways.Well++
			h.working[id] = all[id]
		} else {
			away = append(away, id)
		}
	}
	slices.Sort(away)
	h.Gateways.All = len(all)
	if len(all) == 0 && len(hosts) > 0 {
		h.add(true, "there is no gateway, so S3 clients can't connect", "add a gateway: see ostor ctl add-s3gw --help")
	}
	if len(away) > 0 {
		h.add(h.Gateways.Well == 0, plural(away, "gateway")+" can't serve"+h.onHosts(" on ", away, all), advice)
	}
}

// plural returns for example "2 gateways (8000000000000001, 8000000000000002)".
func plural[T fmt.Stringer](ids []T, what string) string {
	if len(ids) == 1 {
		return fmt.Sprintf("%s %s", what, ids[0])
	}
	return fmt.Sprintf("%d %ss (%s)", len(ids), what, listOf(ids))
}

// isOrAre returns the verb that follows plural.
func isOrAre(ids []cluster.ServiceID) string {
	if len(ids) == 1 {
		return " is"
	}
	return " are"
}

// listOf names the first ids.
func listOf[T fmt.Stringer](ids []T) string {
	var names []string
	for _, id := range ids[:min(len(ids), shownIDs)] {
		names = append(names, id.String())
	}
	if len(ids) > shownIDs {
		names = append(names, "...")
	}
	return strings.Join(names, ", ")
}

// AnyRuns reports whether an agent runs on one of the hosts. Without agents, nobody starts services
// that are added to a volume.
func AnyRuns(fsys fsbackend.FS, now time.Time) (bool, error) {
	hosts, err := readHosts(fsys, now)
	return slices.ContainsFunc(hosts, func(h *hostHealth) bool { return !h.silent }), err
}
