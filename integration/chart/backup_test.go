package chart

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
)

// workloads returns the templates of the pods that run, by kind and name.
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

// TestBackupModes checks what runs where, and that only the pods of the store get requests.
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
		want   []string
	}{
		{"backup: null\nrestore: null", nil}, // as after helm upgrade --reuse-values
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
			if c := p.Spec.Containers[len(p.Spec.Containers)-1]; c.Command[0] == "ostor-ctl" {
				got = append(got, name+": "+strings.Join(c.Command[1:], " ")+beside(p))
			}
		}
		if slices.Sort(got); !slices.Equal(got, tc.want) {
			t.Errorf("%s\ngot  %q\nwant %q", tc.values, got, tc.want)
		}
	}
}

func beside(p *corev1.PodTemplateSpec) string {
	if p.Spec.Affinity == nil {
		return ""
	}
	term := p.Spec.Affinity.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0]
	return " beside " + term.LabelSelector.MatchLabels["app.kubernetes.io/name"]
}

// checkWiring checks the volumes of a pod, and which services select it.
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
		if len(p.Spec.Containers) > 1 && !s.Spec.PublishNotReadyAddresses {
			t.Errorf("a backup that fails takes %s out of the service %s", name, s.Name)
		}
	}
}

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

// TestPodBackup backs up to a volume, verifies it, loses the store, and restores it.
func TestPodBackup(t *testing.T) {
	t.Parallel()
	t.Run("one pod", func(t *testing.T) { backUpAndRestore(t, false, "") })
	t.Run("cluster", func(t *testing.T) { backUpAndRestore(t, true, "@daily") })
}

func backUpAndRestore(t *testing.T, cluster bool, schedule string) {
	values := map[string]any{
		"cluster": map[string]any{"enabled": cluster, "hosts": 1, "nameServers": 2, "objectServers": 1},
		"backup": map[string]any{"enabled": true, "existingClaim": "safe", "existingSecret": "passphrase",
			"every": "2s", "schedule": schedule},
	}
	n := newNode(t, values)
	n.objects = append(n.objects, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "passphrase"},
		Data: map[string][]byte{"OSTOR_BACKUP_PASSPHRASE": []byte("four words are enough")}})
	format := func(claim string) { // as ext4 does
		dir := filepath.Join(n.dir, "volumes", claim)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		n.run("mkdir", "-p", dir+"/lost+found")
	}
	format("safe")
	p := n.start(0, 1)
	n.awaitReady(p)
	keys := printedKeys.FindStringSubmatch(n.podman("", "exec ostor-0 ostor-s3-admin create-user -e a@example.com"))
	if keys == nil {
		t.Fatal("create-user prints no keys")
	}
	user, content := keys[1]+":"+keys[2], strings.Repeat("content", 10_000)
	n.s3(p, user, "bucket", "-X", "PUT")
	n.s3(p, user, "bucket/key", "-X", "PUT", "--data-binary", content)

	pods := workloads(n.objects)
	uploaded := time.Now()
	if cluster {
		time.Sleep(time.Second) // the status has the time of a backup in seconds
		n.startPod("backup", &pods["cronjob/ostor-backup"].Spec, 2)
	}
	n.await("a backup after the upload", "done", func() string {
		out, _ := n.try("", "exec ostor-0 ostor-ctl status --json")
		var status struct{ Backup struct{ Time time.Time } }
		if json.NewDecoder(strings.NewReader(out)).Decode(&status) == nil && status.Backup.Time.After(uploaded) {
			return "done"
		}
		log, _ := n.try("", "logs ostor-0-backup")
		return out + log
	})
	n.startPod("verify", &pods["cronjob/ostor-verify"].Spec, 3)

	n.podman("", "rm --force --time 0 --all")
	format("ostor")
	n.run("rm", "-r", filepath.Join(n.dir, "volumes/ostor-0"))
	values["restore"] = map[string]any{"enabled": true}
	if pods = workloads(objectsOf(t, values)); len(pods) != 1 {
		t.Fatalf("%d kinds of pods run during a restore, want 1", len(pods))
	}
	n.startPod("restore", &pods["job/ostor-restore"].Spec, 4)
	p = n.start(0, 5)
	n.awaitReady(p)
	if got := n.s3(p, user, "bucket/key"); got != content {
		t.Errorf("the object has %d other bytes", len(got))
	}
}
