package chart

import (
	"path"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// TestSignOn checks that each file which the sign-on settings name is really mounted at that path,
// from the right Secret or ConfigMap.
func TestSignOn(t *testing.T) {
	t.Parallel()
	var files map[string]string
	var pod corev1.PodSpec
	for _, o := range decode(t, render(t, read(t, "testdata/sign-on.yaml"))) {
		switch o := o.(type) {
		case *corev1.ConfigMap:
			files = o.Data
		case *appsv1.StatefulSet:
			pod = o.Spec.Template.Spec
		}
	}
	// setting returns the value of a key in one of the ConfigMap's YAML files.
	setting := func(file, key string) string {
		var all map[string]any
		if err := yaml.Unmarshal([]byte(files[path.Base(file)]), &all); err != nil {
			t.Fatal(err)
		}
		text, _ := all[key].(string)
		return text
	}

	sources := map[string]string{} // the Secret or ConfigMap of each volume, by the volume's name
	mounted := map[string]string{} // the Secret or ConfigMap at each mount path
	for _, v := range pod.Volumes {
		if v.Secret != nil {
			sources[v.Name] = v.Secret.SecretName
		} else if v.ConfigMap != nil {
			sources[v.Name] = v.ConfigMap.Name
		}
	}
	for _, m := range pod.Containers[0].VolumeMounts {
		mounted[m.MountPath] = sources[m.Name]
	}

	// Each path in the settings must lead to the expected SOURCE/FILE.
	file := setting("ostor.yaml", "sign-on")
	for want, name := range map[string]string{"ostor/sign-on.yaml": file, "company-ca/ca.crt": setting(file, "ca-file"),
		"ostor-client/client-secret": setting(file, "client-secret-file")} {
		if got := mounted[path.Dir(name)] + "/" + path.Base(name); got != want {
			t.Errorf("%q is %s, want %s", name, got, want)
		}
	}
	if got := setting(file, "console-url"); got != "https://console.example.com" {
		t.Errorf("console-url is %q", got)
	}
}
