package kubelet

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"ostor/internal/testkit/must"
)

// backUpToS3 sets the chart's values for backups to S3, as docs/kubernetes.md shows them. It
// installs a second ostor in another namespace as the S3 server.
func (s *operator) backUpToS3() {
	server := newOperator(s.T, s.manual, "for-"+s.namespace)
	server.sh(`kubectl create secret generic keys --from-literal={root-user=backup,root-password=its-secret-key}
		helm install ostor contrib/helm/ostor -f values.yaml --set 'rootUser.existingSecret=keys,buckets={backups}'
		kubectl rollout status statefulset/ostor`)
	s.prepareBackups("http://ostor." + server.namespace + ":9000")
}

// backUpToVolume sets the chart's values for backups to a new PersistentVolumeClaim.
func (s *operator) backUpToVolume() {
	const noEndpoint = ""
	s.prepareBackups(noEndpoint)
	s.createClaim("safe", "ReadWriteOnce")
	s.set("backup: {s3: '', existingClaim: safe}")
}

// prepareBackups creates the Secret and adds the chart's values for backups, as docs/kubernetes.md
// says. endpoint is the URL of the S3 server. Backups are made every 15 seconds.
func (s *operator) prepareBackups(endpoint string) {
	s.reader.Fill("https://s3.example.net", endpoint)
	s.run("kubernetes.md", "Make backups", "create secret")
	s.add("kubernetes.md", "Make backups", "backup:")
	s.set("backup: {every: 15s, resources: {requests: {cpu: 50m, memory: 64Mi}}}")
}

// awaitBackup waits for a backup that is newer than this call, and so has all objects that are
// stored at this moment.
func (s *operator) awaitBackup() {
	s.Helper()
	now := time.Now()
	wait.For(s, "a backup", func() error {
		// Ignore the exit code, because the status may report a problem until the backup exists.
		out, _ := s.try(status + " --json")
		var state struct{ Backup struct{ Time time.Time } }
		if json.NewDecoder(strings.NewReader(out)).Decode(&state) != nil || !state.Backup.Time.After(now) {
			return fmt.Errorf("the status is %s", out)
		}
		return nil
	})
}

// restoreBucket deletes an object, and restores its bucket with a command in the given pod, which
// must be the pod that makes the backups.
func (s *operator) restoreBucket(pod string) {
	s.checkObjects()
	s.awaitBackup()
	s.run("kubernetes.md", "Make backups", "last backup")

	// Make the manual's command restore the present state, and run in the given pod.
	s.reader.Fill("--at 2h", "--at "+time.Now().UTC().Format(time.RFC3339Nano))
	s.reader.Fill("ostor-0 -c backup", pod+" -c backup")
	// Wait a moment, so that a backup which has just begun still finds the object.
	time.Sleep(time.Second)
	must.Succeed(s, s.client().do(http.MethodDelete, "photos", s.stored[0]))
	s.run("kubernetes.md", "Restore a bucket", "restore")
	s.checkObjects()
}

// restore restores the whole store from its backup, as docs/reference/helm.md says.
func (s *operator) restore() {
	s.run("reference/helm.md", "Restore the store", "helm install")
	s.run("reference/helm.md", "Restore the store", "helm upgrade")
	s.checkObjects()
	// The restored store must go on making backups, in the same repository.
	s.awaitBackup()
}

// failToRestore tries a restore without the passphrase of the backups. The manual's commands must
// not hang, must show the reason, and must not start ostor.
func (s *operator) failToRestore() {
	s.set("backup: {existingSecret: ''}")
	var out string
	for _, step := range s.steps("reference/helm.md", "Restore the store", "helm install") {
		out += s.sh("%s", step.Command)
	}
	if !strings.Contains(out, "passphrase") {
		s.Errorf("the restore does not ask for the passphrase:\n%s", out)
	}

	// After the failed restore, the command that starts ostor must fail and create no pod.
	start := s.steps("reference/helm.md", "Restore the store", "helm upgrade")[0]
	if out, err := s.try(start.Command); err == nil || s.podIDs() != "" {
		s.Fatalf("ostor starts after a restore that has failed:\n%s", out)
	}

	// Clean up, and give the passphrase back.
	s.run("reference/helm.md", "Uninstall", "helm")
	s.set("backup: {existingSecret: ostor-backup}")
}
