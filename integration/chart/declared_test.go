package chart

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// TestDeclaredModes checks which workload runs ostor apply for several values, and which Secrets
// that workload mounts.
func TestDeclaredModes(t *testing.T) {
	t.Parallel()
	const backup = "backup: {enabled: true, existingClaim: safe}\n"
	declared := read(t, "testdata/declared.yaml")
	// want has the workload, followed by the Secrets that testdata/declared.yaml names. The chart
	// mounts these as optional.
	for values, want := range map[string][]string{
		// With helm upgrade --reuse-values, a value that the old chart did not have is null.
		"declared: null":                               nil,
		"declared: {users: []}":                        nil,
		"declared: {buckets: [photos]}":                {"statefulset/ostor"},
		declared + backup:                              {"statefulset/ostor", "2027", "web.s3"},
		declared + "cluster: {enabled: true}":          {"job/ostor-apply", "2027", "web.s3"},
		declared + backup + "restore: {enabled: true}": nil,
	} {
		text := render(t, values)
		objects := decode(t, text)
		var got []string
		for name, p := range workloads(objects) {
			checkWiring(t, objects, name, p)
			if slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.Name == "apply" }) {
				got = append(got, name)
			}
			for _, v := range p.Spec.Volumes {
				if v.Secret != nil && v.Secret.Optional != nil && *v.Secret.Optional {
					got = append(got, v.Secret.SecretName)
				}
			}
		}
		// Only the Job may be a Helm hook.
		hook := strings.Contains(text, "helm.sh/hook: post-install,post-upgrade")
		if !slices.Equal(got, want) || hook != slices.Contains(want, "job/ostor-apply") {
			t.Errorf("%s\ngot %q with hook %t, want %q", values, got, hook, want)
		}
	}
}

// TestWrongDeclaredValues checks that the chart's schema refuses invalid declarations of users,
// buckets, policies and keys.
func TestWrongDeclaredValues(t *testing.T) {
	t.Parallel()
	// The third text is invalid because YAML reads the name "no" as a boolean.
	for _, text := range []string{"user: []", "users: [{name: a, write: [b]}]", "users: [{name: no}]",
		"buckets: [{name: box, quota: 10}]", "policies: [{name: a, policyFile: a.json}]", "customers: [{quota: 1TB}]",
		"ownerKeys: [{accessKey: abc, secretKey: in-the-values}]", "ownerKeys: [{accessKey: abc, secretFile: a}]"} {
		_, err := helm(t, "declared: {"+text+"}", "template", "ostor")
		if err == nil || !strings.Contains(err.Error(), "schema") {
			t.Errorf("the schema allows %s: %v", text, err)
		}
	}
}
