// Package pagetest tests the pages of the console on a real store, with the requests of a browser.
//
// These tests have their own package, because the store imports the console. In the console's
// package, they would make Go compile the store a second time.
package pagetest
