// Package pagetest tests the pages of the console on a real store, with the requests of a browser.
//
// The store imports the console. If these tests stood beside the console's own, Go would compile
// the store once more for them.
package pagetest
