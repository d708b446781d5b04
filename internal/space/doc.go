// Package space groups the parts with which a server says where its space is, at a cost that does
// not grow with the store: tally keeps sums over its tables, and du measures its files. Neither
// does any work until somebody asks. usedspace adds up the answers of all servers, and freespace
// reads how much room is left.
package space
