package minioapi

import (
	"cmp"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/cluster"
	"ostor/internal/iam/adminpolicy"
)

type counts struct {
	Objects       int64 `json:"objectsCount"`
	Versions      int64 `json:"versionsCount"`
	DeleteMarkers int64 `json:"deleteMarkersCount"`
}

type bucketUsage struct {
	Bytes int64 `json:"size"`
	counts
}

func usageOf(u cluster.ClassUsage) bucketUsage {
	return bucketUsage{u.Bytes + u.OldBytes, counts{u.Objects, u.Objects + u.OldVersions, u.DeleteMarkers}}
}

type usageInfo struct {
	Time  time.Time `json:"lastUpdate"`
	Bytes int64     `json:"objectsTotalSize"`
	counts
	Count   int64                  `json:"bucketsCount"`
	Buckets map[string]bucketUsage `json:"bucketsUsageInfo"`
}

// dataUsage returns the figures for `mc stat BUCKET`. The caller needs no policy that allows
// MinIO's action for the call, because mc would show a refusal as a size of 0 B.
func dataUsage(r *request) (any, error) { return r.usage() }

// usage returns how much is stored in each bucket that the caller may list, and the total of these
// buckets. It fails if a policy denies the call's action.
func (r *request) usage() (usageInfo, error) {
	if err := r.Session.CheckNotDenied(r.call.actions); err != nil {
		return usageInfo{}, err
	}
	used, err := r.Usage()
	buckets := map[string]bucketUsage{}
	sum := cluster.ClassUsage{}
	for name, u := range used {
		buckets[name] = usageOf(u)
		sum.Add(&u)
	}
	total := usageOf(sum)
	return usageInfo{r.clock().UTC(), total.Bytes, total.counts, int64(len(buckets)), buckets}, err
}

type server struct {
	State    string `json:"state"`
	Endpoint string `json:"endpoint"`
	Uptime   int64  `json:"uptime,omitempty"`
	Version  string `json:"version"`
}

const online, offline = "online", "offline"

// serverInfo answers `mc admin info` with the usage of the account. Only administrators also learn
// about the cluster.
func serverInfo(r *request) (any, error) {
	u, err := r.usage()
	if err != nil {
		return nil, err
	}
	servers := []server{{State: online, Endpoint: r.HTTP.Host, Version: "ostor"}}
	if r.administrator().May(adminpolicy.GetCluster, adminpolicy.Target{}) {
		c, err := r.manager.DescribeCluster(r.HTTP.Context())
		if err != nil {
			return nil, err
		}
		servers = serversOf(&c, r.HTTP.Host)
	}
	count := func(n int64) map[string]int64 { return map[string]int64{"count": n} }
	return map[string]any{
		"mode": online, "servers": servers, "backend": map[string]string{"backendType": "FS"},
		"buckets": count(u.Count), "objects": count(u.Objects), "versions": count(u.Versions),
		"deletemarkers": count(u.DeleteMarkers), "usage": map[string]int64{"size": u.Bytes},
	}, nil
}

// serversOf returns the hosts of a cluster as MinIO's servers. If there is only one host, it is
// named after the endpoint.
func serversOf(c *admin.Cluster, endpoint string) (all []server) {
	// A host has been up for as long as its oldest service.
	uptimes := map[string]int64{}
	longest := int64(0)
	for _, s := range c.Services {
		uptimes[s.Host] = max(uptimes[s.Host], s.Uptime)
		longest = max(longest, s.Uptime)
	}
	version := "ostor " + c.Version
	// Report a bad state as a part of the version, because mc prints no other free text.
	if c.State != "well" {
		version += " (cluster " + c.State + ": see ostor status)"
	}
	if len(c.Hosts) <= 1 {
		return []server{{online, endpoint, longest, version}}
	}
	for _, h := range c.Hosts {
		s := server{offline, cmp.Or(h.Name, h.ID), uptimes[h.ID], version}
		// A host in the state "manual" has no agent, but runs services.
		if h.State == "active" || h.State == "manual" {
			s.State = online
		}
		all = append(all, s)
	}
	return all
}
