// Package testcluster runs the name servers and object servers of a volume in the process of a
// test. They are wired as in the product, but call each other without sockets, keep their files in
// memory, and have leases that do not run out. So a cluster starts in milliseconds, and can run in
// a bubble of testing/synctest.
//
//	c := testcluster.Start(t, testcluster.Options{Names: 2, Objects: 3})
//	g := testgateway.Start(t, c.Topology, gateway.Options{})
//
// Gateways are in package testgateway, so that a test that needs none does not link one.
//
// Unlike in the product, lifecycle rules are not applied, and garbage is collected at once. For
// that, name servers poll 50 times a second. A test that simulates hours should set a GarbageDelay
// in [Options.Name].
//
// Servers may be called concurrently. The methods that start and stop them must not run at the
// same time as any other method of the cluster.
package testcluster
