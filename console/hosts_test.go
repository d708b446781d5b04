package console

import (
	"reflect"
	"testing"

	"ostor/gateway/admin"
)

// TestHostTable checks that a shortened table shows the host with a failed server first, although
// that host is the last one by name.
func TestHostTable(t *testing.T) {
	t.Parallel()
	c := &admin.Cluster{
		Hosts: []admin.Host{{ID: "a", State: "active"}, {ID: "b", State: "active"}, {ID: "c", State: "active"}},
		Services: []admin.Service{
			{Host: "c", Type: "object-server", State: "active"}, {Host: "c", Type: "object-server", State: "failed"},
			{Host: "c", Type: "object-server", State: "active"}, {Host: "c", Type: "gateway", State: "active"}}}
	table := newHostTable(c, &admin.ClusterLoad{Hosts: []admin.HostLoad{
		{ID: "b", Load: admin.Load{Requests: 200}}, {ID: "c", Load: admin.Load{Requests: 50}}}})
	table.keep(2)
	// Host c has 25 % of the requests of the busiest host, b. Host b is the hidden one.
	want := hostTable{Hidden: 1, Rows: []hostRow{
		{Host: c.Hosts[2], Load: &admin.Load{Requests: 50}, Share: 25, Servers: []serverCount{
			{"gateway", "active", 1}, {"object-server", "active", 2}, {"object-server", "failed", 1}}},
		{Host: c.Hosts[0]}}}
	if !reflect.DeepEqual(table, want) {
		t.Errorf("got %+v, want %+v", table, want)
	}
}
