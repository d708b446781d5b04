// Package scheme knows the kinds of objects that the chart has.
package scheme

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

var builder = runtime.NewSchemeBuilder(appsv1.AddToScheme, corev1.AddToScheme, networkingv1.AddToScheme,
	policyv1.AddToScheme, storagev1.AddToScheme)

// Scheme has the kinds.
var Scheme = runtime.NewScheme()

// AddToScheme adds the kinds to another scheme.
var AddToScheme = builder.AddToScheme

func init() {
	if err := AddToScheme(Scheme); err != nil {
		panic(err) // two kinds have the same name
	}
}
