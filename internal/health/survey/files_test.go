package survey

import (
	"testing"

	"ostor/discovery/configuration"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/health"
)

// TestHealthOfTwoStorages has a cluster of two storages, each with a host, a volume and a gateway.
// The status of a storage must not count the host, volume and gateway of the other one.
func TestHealthOfTwoStorages(t *testing.T) {
	t.Parallel()
	plan := &configuration.State{}
	for i, storage := range []string{"file://stor1/ostor", "file://stor2/ostor"} {
		h := configuration.Host{ID: cluster.HostID(i + 1), Name: storage, Storage: storage,
			Roles: []string{configuration.RoleObject}}
		v := configuration.Volume{ID: cluster.NewServiceID(cluster.TypeVolume, uint64(i)), Storage: storage}
		g := configuration.Gateway{ID: cluster.NewServiceID(cluster.TypeGateway, uint64(i)), Host: h.ID, Volume: v.ID}
		plan.Hosts = append(plan.Hosts, h)
		plan.Volumes = append(plan.Volumes, v)
		plan.Gateways = append(plan.Gateways, g)
	}
	s := survey{fs: memfs.New()}
	s.Plan = planOfStorage(plan, []cluster.ServiceID{plan.Volumes[1].ID})
	s.addHosts()
	s.addGateways()
	h := health.Judge(s.facts)
	// No agent runs, so the first problem is about the one host of the second storage.
	if h.Hosts.All != 1 || h.Gateways.All != 1 || h.Problems[0].Host != plan.Hosts[1].ID.String() {
		t.Errorf("the status of stor2: %+v", h)
	}
}
