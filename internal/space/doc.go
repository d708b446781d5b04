// Package space groups the packages that find out what takes up the space of a store, at a cost
// that does not grow with the store. In each server, tally keeps sums over the tables, and du
// measures the files. Neither does any work until somebody asks. usedspace adds up the answers of
// all servers, and freespace reads how much room is left.
package space
