package chart

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
)

// workloads returns the pod templates among objects, by kind and name. It leaves out StatefulSets
// without replicas.
func workloads(objects []runtime.Object) map[string]*corev1.PodTemplateSpec {
	all := map[string]*corev1.PodTemplateSpec{}
	for _, o := range objects {
		switch o := o.(type) {
		case *appsv1.StatefulSet:
			if *o.Spec.Replicas > 0 {
				all["statefulset/"+o.Name] = &o.Spec.Template
			}
		case *appsv1.Deployment:
			all["deployment/"+o.Name] = &o.Spec.Template
		case *batchv1.CronJob:
			all["cronjob/"+o.Name] = &o.Spec.JobTemplate.Spec.Template
		case *batchv1.Job:
			all["job/"+o.Name] = &o.Spec.Template
		}
	}
	return all
}

// TestBackupModes checks which workloads run the backup commands, for several values of the chart.
// It also checks that the Kubernetes services select only the pods of the store.
func TestBackupModes(t *testing.T) {
	t.Parallel()
	const (
		cluster = "cluster: {enabled: true}\n"
		toS3    = "backup: {enabled: true, s3: 's3://b/p', existingSecret: keys"
		toClaim = "backup: {enabled: true, existingClaim: safe"
		backup  = ": backup /data --all --contents --running"
		every   = backup + " --every 1m"
		verify  = "cronjob/ostor-verify: backup /data --verify --sample 2%"
	)
	for _, tc := range []struct {
		values string
		// Each entry is "KIND/NAME: ARGUMENTS". It ends with " beside POD" if the workload must run
		// on the same node as that pod.
		want []string
	}{
		// With helm upgrade --reuse-values, a value that the old chart did not have is null.
		{"backup: null\nrestore: null", nil},
		{toClaim + "}", []string{verify + " beside ostor", "statefulset/ostor" + every}},
		{toS3 + ", verify: {schedule: ''}}", []string{"statefulset/ostor" + every}},
		{cluster + toS3 + "}", []string{verify, "deployment/ostor-backup" + every}},
		{cluster + toClaim + "}", []string{verify + " beside ostor-backup", "deployment/ostor-backup" + every}},
		{cluster + toClaim + ", schedule: '@daily'}", []string{"cronjob/ostor-backup" + backup, verify}},
		{toS3 + "}\nrestore: {enabled: true, args: [--at, 2h]}",
			[]string{"job/ostor-restore: restore /data --all --at 2h"}},
	} {
		objects := decode(t, render(t, tc.values))
		var got []string
		for name, p := range workloads(objects) {
			checkWiring(t, objects, name, p)
			// If a pod runs a backup command, it does so in its last container.
			if c := p.Spec.Containers[len(p.Spec.Containers)-1]; c.Command[0] == "ostor-ctl" {
				got = append(got, name+": "+strings.Join(c.Command[1:], " ")+beside(p))
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s\ngot  %q\nwant %q", tc.values, got, tc.want)
		}
	}
}

// beside returns " beside NAME" if a pod must run on the same node as the pod NAME, and otherwise
// "".
func beside(p *corev1.PodTemplateSpec) string {
	if p.Spec.Affinity == nil {
		return ""
	}
	term := p.Spec.Affinity.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0]
	return " beside " + term.LabelSelector.MatchLabels["app.kubernetes.io/name"]
}

// checkWiring checks that a pod has a volume for each of its mounts, and that the Kubernetes
// services select the pod if and only if it belongs to the store. name is the pod's workload, such
// as "statefulset/ostor".
func checkWiring(t *testing.T, objects []runtime.Object, name string, p *corev1.PodTemplateSpec) {
	t.Helper()
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		for _, m := range c.VolumeMounts {
			if !slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name }) {
				t.Errorf("%s lacks the volume %s", name, m.Name)
			}
		}
	}
	for _, o := range objects {
		s, ok := o.(*corev1.Service)
		if !ok {
			continue
		}
		selected := labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(p.Labels))
		if selected != (name == "statefulset/ostor") {
			t.Errorf("the service %s selects %s: %t", s.Name, name, selected)
		}
		// A sidecar that fails makes the whole pod unready. The service must still send it
		// requests.
		if len(p.Spec.Containers) > 1 && !s.Spec.PublishNotReadyAddresses {
			t.Errorf("a backup that fails takes %s out of the service %s", name, s.Name)
		}
	}
}

// TestWrongBackupValues checks that the chart refuses invalid values for backups, with a message
// that says why.
func TestWrongBackupValues(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"":                                 "either backup.s3 or",
		"s3: 's3://b', existingClaim: c":   "either backup.s3 or",
		"existingClaim: ostor":             "the volume of the store",
		"s3: 's3://b', schedule: '@daily'": "backup.every: 24h",
		"s3: 'https://s3.example.com/b'":   "schema",
		"s3: 's3://b', every: '60'":        "schema",
		"s3: 's3://b', passphrase: secret": "schema",
	} {
		_, err := helm(t, "backup: {enabled: true, "+values+"}", "template", "ostor")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
}
