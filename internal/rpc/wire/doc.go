// Package wire defines the calls between the services: which there are, and which bytes they send.
// WIRE.md has tables of the bytes.
//
// A variable describes each call: its code, the fields of the request and of the reply, and the
// method of the contract in package cluster that serves it. For example:
//
//	var getBucket = newCall(12, "GET_BUCKET", idempotent,
//		(*codec).string, // the request is a name
//		bucket,          // the fields of the reply
//		cluster.Records.GetBucket)
//
// [NameServer] and [ObjectServer] are the client side. They implement the contracts: each method
// encodes its arguments, gives the bytes to a [Caller], and decodes the reply. A Caller can be a
// connection (package rpc), or something that finds the right server first (package discovery).
// [ServeName] and [ServeObject] are the server side. They decode a request, call the server, and
// encode the result.
//
// # The list of fields
//
// The fields of a message are listed once, in a function that both encodes and decodes them. So the
// two directions cannot differ. Such a function takes a codec and a pointer to the value, and is
// named after what it encodes.
//
// A decoder accepts only what an encoder makes: each value has one encoding, and nothing may follow
// it. For other bytes it returns fault.Invalid. It never panics, and it allocates at most a small
// multiple of the size of its input. Results share no memory with the input. The servers check the
// meaning of the values.
package wire
