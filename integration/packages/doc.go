// Package packages tests what people install: the deb, the rpm, the tarball and the container
// image, with the commands of the documents. `make packages-test` runs it as root.
//
// Each test of a package boots a rig.Machine, a fresh Debian with systemd. The image runs in
// Podman. Each machine and each container has a network of its own, so the tests run side by side
// and use the ports that the documents name.
//
// `make https` runs the tests of HTTPS and proxies, on a Debian that has more programs.
package packages
