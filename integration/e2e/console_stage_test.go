//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	prom "github.com/prometheus/client_golang/prometheus"

	"ostor"
	"ostor/console"
	"ostor/daemon"
	"ostor/gateway"
	"ostor/gateway/admin"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
)

// stage is an HTTP handler that wraps a real gateway, and pretends that the cluster is larger and
// older than a test could build. The gateway still answers each request, so it decides who may see
// what. The stage then replaces the replies about hosts and history, and enlarges the sizes in the
// other replies.
type stage struct {
	*gateway.Gateway
	scene
}

// scene describes a made-up cluster. The HTTP handler of the type stage reports it in place of the
// real one.
type scene struct {
	hosts int

	// hostName is a format string that makes the name of a host from its number.
	hostName string

	// scale multiplies the load, the space and the history. 1 gives the figures of a small company.
	scale float64

	// digits is a text, such as "000", that is appended to the real sizes and counts in a reply to
	// make them larger.
	digits string

	problems []admin.Problem

	// notes are remarks in the cluster's status that are no problems. If there are any, the second
	// host is reported to be in maintenance.
	notes []admin.Note
}

// onStage starts a store, and a console that shows the made-up cluster s in place of the real one.
// It returns the addresses, and the keys of the operator.
func onStage(t *testing.T, s scene) *remote {
	t.Helper()
	needClients(t)
	dir := t.TempDir()
	config := storetest.Config(t)
	store, err := ostor.Start(t.Context(), ostor.Options{Dir: dir, Config: &config})
	must.Succeed(t, err)
	t.Cleanup(func() { _ = store.Close() })

	// Start a second gateway for the store, to get at its handler.
	running, err := daemon.FindRunning(config, dir)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = running.Close() })
	accounts, err := running.Accounts()
	must.Succeed(t, err)
	env, err := daemon.OpenEnv(storetest.Config(t), dir, running.Log)
	must.Succeed(t, err)
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	g, err := daemon.StartGateway(env, running.Topology, accounts, l, prom.NewRegistry())
	must.Succeed(t, err)
	t.Cleanup(func() { _ = g.Shutdown(t.Context()) })

	// The console sends its requests through a stage, which changes the gateway's replies.
	pages := httptest.NewServer(console.New(console.Options{Gateway: stage{g.Handler().(*gateway.Gateway), s},
		Accounts: accounts, Region: "us-east-1", Logger: running.Log,
		Endpoint: func(*http.Request) string { return g.URL }}))
	t.Cleanup(pages.Close)
	return &remote{endpoint: g.URL, access: store.AccessKey, secret: store.SecretKey, console: pages.URL}
}

// sizeInReply matches the sizes and counts from 1 to 9999 in the replies of S3 and of the
// management API.
var sizeInReply = regexp.MustCompile(`(<(Size|Bytes|Objects|OldVersions|UploadBytes)>|` +
	`"(bytes|totalBytes|objects|oldBytes|oldVersions|uploadBytes|done)":)[1-9]\d{0,3}\b`)

// ServeHTTP lets the real gateway answer a request, and changes the reply so that it describes the
// made-up cluster.
func (s stage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	actual := httptest.NewRecorder()
	s.Gateway.ServeHTTP(actual, r)
	// Append digits to the sizes and counts. "${0}" stands for the matched text.
	body := sizeInReply.ReplaceAll(actual.Body.Bytes(), []byte("${0}"+s.digits))
	if staged := s.reply(r, body); staged != nil && actual.Code == http.StatusOK {
		// Marshal cannot fail for the types of the management API.
		body, _ = json.Marshal(staged)
	}
	maps.Copy(w.Header(), actual.Header())
	if r.Method != http.MethodHead {
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	}
	w.WriteHeader(actual.Code)
	// The write fails if the console has stopped waiting for the reply.
	_, _ = w.Write(body)
}

// reply returns the made-up reply to a request of the management API. actual is the body of the
// real reply. It returns nil if the real reply is good enough.
func (s scene) reply(r *http.Request, actual []byte) any {
	switch strings.TrimPrefix(r.URL.Path, admin.Prefix) {
	case "/cluster":
		return s.cluster()
	case "/load":
		return s.load()
	case "/usage-history":
		return s.history(r)
	case "/backups":
		return s.backups()
	case "/config":
		return s.config(actual)
	case "/jobs":
		return s.jobs()
	}
	return nil
}

// scaled multiplies a figure of a small company by the scale of the made-up cluster.
func (s scene) scaled(n float64) int64 { return int64(n * s.scale) }

// host returns the id and the name of the made-up host with index i.
func (s scene) host(i int) (id, name string) {
	return fmt.Sprintf("%016x", i+1), fmt.Sprintf(s.hostName, i+1)
}

// isDown reports whether the made-up cluster has a problem that affects clients. If so, its last
// host is reported as silent, and its disks as damaged.
func (s scene) isDown() bool { return len(s.problems) > 0 && s.problems[0].Down }

// cluster makes up the status of the cluster, as the management API returns it. The figures are
// arbitrary, but realistic.
func (s scene) cluster() *admin.Cluster {
	now := time.Now()
	part := func(bytes float64) *int64 { return new(s.scaled(bytes)) }
	c := &admin.Cluster{Time: now, State: "well", Problems: s.problems, Notes: s.notes, Version: "0.6.0",
		Capacity: &admin.Capacity{TotalBytes: s.scaled(16e12), UsedBytes: s.scaled(6.9e12), FreeBytes: s.scaled(9.1e12),
			FullAt: now.AddDate(0, 7, 0), GrowthPerDay: s.scaled(41e9)},
		Space: &admin.Space{Total: part(4.4e12), Current: part(3.9e12), Old: part(310e9), Uploads: part(2e9),
			Trash: part(0), Waiting: part(27e9), Overhead: part(161e9)},
		Backup: &s.backups().Backup,
		Work:   admin.Work{Garbage: s.scaled(1200), Expired: s.scaled(84e3), Scrubbed: s.scaled(3e12)}}
	if len(s.problems) > 0 {
		c.State = "degraded"
	}

	// Each host has a gateway, a name server and two object servers.
	for i := range s.hosts {
		id, name := s.host(i)
		h := admin.Host{ID: id, Name: name, State: "active", Heartbeat: now,
			Addresses: []string{fmt.Sprintf("tcp:[2001:db8:85a3:8d3:1319:8a2e:370:%x]:43210", i+1)}}
		// In a cluster that is down, the last host is silent. In a cluster with notes, the second
		// host is in maintenance.
		if s.isDown() && i == s.hosts-1 {
			h.State = "silent"
			h.Drained = true
			h.Trouble = "it can't write to /mnt/" + name
		}
		if len(s.notes) > 0 && i == 1 {
			h.State = "stopped"
			h.MaintenanceUntil = now.Add(time.Hour)
		}
		c.Hosts = append(c.Hosts, h)
		for n, kind := range []string{"gateway", "name-server", "object-server", "object-server"} {
			// The term 1<<59 only makes the id look real, such as 0800000000000001.
			c.Services = append(c.Services, admin.Service{ID: fmt.Sprintf("%016x", 1<<59+i*4+n), Type: kind,
				State: h.State, Host: id, HostName: name, Uptime: 3e6, Leaving: h.Drained, Names: part(4e5)})
		}
	}

	// If the made-up cluster is down, it also has damaged files, and is moving slots between its
	// first two name servers.
	if s.isDown() {
		_, name := s.host(0)
		file := "services/1000000000000001/pool-08.000001"
		c.State = "down"
		c.Work.SlotMoves = []admin.SlotMove{{From: c.Services[1].ID, To: c.Services[5].ID, Sent: s.scaled(1e5)}}
		c.Repairs = &admin.Repairs{Repaired: s.scaled(3),
			Files:        []admin.RepairedFile{{File: file, HostName: name, Time: now, Objects: 1e6, Last: longKey}},
			Unrepairable: []admin.UnrepairableObject{{File: file, HostName: name, Time: now, Name: longKey}}}
	}
	return c
}

// load makes up the current load of each host, and the total.
func (s scene) load() *admin.ClusterLoad {
	all := &admin.ClusterLoad{Time: time.Now(), Seconds: 5, Total: admin.Load{Latency: 12}}
	for i := range s.hosts {
		id, name := s.host(i)
		if s.isDown() && i == s.hosts-1 {
			all.Silent = []string{name + ": no answer"}
			break
		}
		// The sine gives each host a somewhat different load.
		busy := s.scale * (1 + math.Sin(float64(i)*2)/3)
		l := admin.Load{Requests: 214 * busy, BytesIn: 11e6 * busy, BytesOut: 37e6 * busy,
			Processors: min(0.4*busy, 128), Memory: int64(min(1.2e9*busy, 512e9))}
		all.Hosts = append(all.Hosts, admin.HostLoad{ID: id, Name: name, Load: l})
		all.Total.Requests += l.Requests
		all.Total.BytesIn += l.BytesIn
		all.Total.BytesOut += l.BytesOut
	}
	return all
}

// history makes up a usage history from the time that the request names until now. It has a point
// for each hour if that period is shorter than eight days, and otherwise one for each day.
func (s scene) history(r *http.Request) *admin.UsageHistory {
	// The error needs no check. The gateway refuses an invalid time, and ServeHTTP then sends that
	// refusal.
	from, _ := time.Parse(time.RFC3339, r.URL.Query().Get("from"))
	h := &admin.UsageHistory{Step: "day"}
	step := 24 * time.Hour
	if time.Since(from) < 8*step {
		h.Step = "hour"
		step = time.Hour
	}
	for at := from.Truncate(step); time.Since(at) > 0; at = at.Add(step) {
		// The store grows exponentially, and its load rises and falls once a week.
		days := time.Since(at).Hours() / 24
		grown := math.Exp(-days / 90)
		busy := 1 + math.Sin(days*2*math.Pi/7)/4
		h.Points = append(h.Points, admin.UsagePoint{Time: at, Bytes: s.scaled(4.2e12 * grown),
			Objects: s.scaled(1.6e6 * grown), Requests: s.scaled(38e6 * busy), BytesIn: s.scaled(90e9 * busy),
			BytesOut: s.scaled(210e9 * busy), StorageUsed: s.scaled(6.9e12 * grown), StorageSize: s.scaled(16e12)})
	}
	return h
}

// backups makes up a list with one backup repository, whose last snapshot is 12 minutes old. If the
// cluster is down, the backups are overdue, damaged and failing.
func (s scene) backups() *admin.BackupList {
	_, name := s.host(0)
	last := time.Now().Add(-12 * time.Minute)
	r := admin.Repository{Location: "s3://" + longBucket + "/" + name, HostName: name, Time: last, Count: 840,
		Oldest: last.AddDate(0, 0, -35), Damaged: s.isDown()}
	for i := range 5 {
		r.Snapshots = append(r.Snapshots, admin.Snapshot{Time: last.Add(-time.Duration(i) * time.Hour),
			Bytes: s.scaled(4e12), Written: s.scaled(2e9), Lost: s.scaled(float64(i))})
	}
	return &admin.BackupList{Repositories: []admin.Repository{r}, Problems: s.problems, Backup: admin.Backup{
		Time: last, Verified: last.Add(-5 * time.Hour), Overdue: s.isDown(), Damaged: s.isDown(), Failing: s.isDown()}}
}

// config changes the management API's real reply about the settings, so that their page needs much
// room. Each setting gets a long value, a host that overrides it, and a host that waits for a
// restart.
func (s scene) config(actual []byte) *admin.Config {
	config := &admin.Config{}
	// If actual is a refusal, it cannot be decoded. That does no harm, because ServeHTTP replaces
	// only successful replies.
	_ = json.Unmarshal(actual, config)
	for i := range s.hosts {
		_, name := s.host(i)
		config.Restart = append(config.Restart, name)
	}
	// The first host is also the one that is silent, that waits, and that overrides each setting.
	config.Silent = config.Restart[:1]
	for i := range config.Settings {
		setting := &config.Settings[i]
		setting.IsSet = true
		setting.Value = longFolder
		setting.Waiting = config.Restart[:1]
		setting.Overrides = []admin.HostValue{{Host: config.Restart[0], Value: longFolder}}
	}
	return config
}

// jobs makes up a list of background jobs, in which each host has a scrub that fails with a long
// message.
func (s scene) jobs() *admin.JobList {
	list := &admin.JobList{Silent: s.load().Silent}
	for i := range s.hosts {
		id, name := s.host(i)
		list.Jobs = append(list.Jobs, admin.Job{Name: "scrub", State: "failing", Host: id, HostName: name,
			Service: id, ServiceType: "object-server", Done: s.scaled(1e6), Total: s.scaled(2e6), Unit: "objects",
			Next: time.Now().Add(time.Hour), LastError: "read " + longKey + ": input/output error"})
	}
	return list
}
