// Package dynamic has the methods with which templates could look for objects in a cluster.
package dynamic

import (
	"context"
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"k8s.io/client-go/rest"
)

// ResourceInterface reads objects of one kind.
type ResourceInterface interface {
	Get(ctx context.Context, name string, o metav1.GetOptions, sub ...string) (*unstructured.Unstructured, error)
	List(ctx context.Context, o metav1.ListOptions) (*unstructured.UnstructuredList, error)
}

// NamespaceableResourceInterface reads them in all namespaces, or in one.
type NamespaceableResourceInterface interface {
	ResourceInterface
	Namespace(name string) ResourceInterface
}

// Interface reads objects of all kinds.
type Interface interface {
	Resource(r schema.GroupVersionResource) NamespaceableResourceInterface
}

// NewForConfig returns an error: there is no cluster.
func NewForConfig(*rest.Config) (Interface, error) { return nil, errors.ErrUnsupported }
