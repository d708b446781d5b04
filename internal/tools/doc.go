// Package tools is a module of its own, with the programs that check and release ostor. The
// separate module keeps their dependencies out of the product. The Makefile runs them.
//
//   - apicheck compares the Go API with each release, and typecheck checks other platforms.
//   - components lists the licences, image writes the container image, and site the website.
package tools
