// Package discovery says which kinds of objects a cluster has.
package discovery

import (
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"k8s.io/client-go/rest"
)

// Interface says which kinds a cluster has.
type Interface interface {
	ServerResourcesForGroupVersion(version string) (*metav1.APIResourceList, error)
}

// NewDiscoveryClientForConfig returns an error: there is no cluster.
func NewDiscoveryClientForConfig(*rest.Config) (Interface, error) { return nil, errors.ErrUnsupported }
