// Package kubelet runs the commands of docs/kubernetes.md and docs/reference/helm.md under a real
// Kubernetes of one node, with one pod and with three, while clients work. `make kubelet` runs the
// test inside of node.sh.
//
// The pods share a directory of the node, so the test says nothing about CephFS or NFS.
package kubelet
