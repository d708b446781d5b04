// Package kubernetes is empty. Helm imports it to record the version of client-go.
package kubernetes
