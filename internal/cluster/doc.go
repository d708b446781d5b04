// Package cluster defines the interfaces between the services of ostor: identifiers, data types,
// and the contracts of the servers. It contains no server.
//
// # The services
//
// An ostor cluster stores S3 objects in files on a shared file system. Three types of services do
// the work:
//
//   - A gateway speaks S3 with the clients. It keeps no data.
//   - A name server keeps the names and the metadata of objects. Its contract is [NameServer].
//   - An object server keeps the bytes of objects. Its contract is [ObjectServer].
//
// A volume has many name servers and object servers. Each name server is responsible for a part of
// all names. A [Topology] says for which part, and chooses the object servers for new objects.
//
// A gateway calls the contracts and does not know their implementation. That implementation can be
// the server itself, in the same process, or a connection to a server on another host.
//
// # How an object is written, read and deleted
//
// To write an object, the gateway chooses an [ObjectID] and an object server. Then it makes two
// calls at the same time:
//
//   - [NameServer.Guard] tells the name server that an object is being written.
//   - [ObjectServer.CreateObject] stores the bytes.
//
// When both have succeeded, [NameServer.CreateEntry] gives the object its name and ends the guard,
// in one atomic change. If the gateway stops before that, the guard expires and the bytes are
// deleted.
//
// To read an object, the gateway calls [NameServer.Lookup]. It returns an [Entry] with the metadata
// and a [Link] to the bytes, which [ObjectServer.ReadObject] returns.
//
// [NameServer.DeleteEntry] removes a name and puts its link into the garbage queue, in one atomic
// change. The object server deletes the bytes some time later.
//
// # Guarantees of every server
//
//   - Changes are durable when the call returns nil.
//   - Results and errors reflect only durable data.
//   - Calls about one key take effect in one order, which all clients see (they are linearizable).
//   - After an error of kind fault.Unavailable, or when the context ended, a change may or may not
//     have taken effect.
//   - A server does not keep a request after the call, and the caller owns the result.
//
// # In this folder
//
// The subpackages have more of what gateways and servers must understand alike. lifecycle has the
// lifecycle rules of buckets. overflow stores the settings that do not fit into the record of a
// bucket. replicaorder decides the order of replicated versions. clustertest has the test suites
// that every implementation of a contract must pass.
package cluster
