// Package space groups the parts with which a server says where its space is, at a cost that does
// not grow with the store: tally keeps sums over its tables, and du measures its files. Neither
// does any work until somebody asks. daemon.Env.UsedSpace adds up the answers of all servers.
package space
