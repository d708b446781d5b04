package kubelet

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"ostor/integration/internal/releases"
)

// TestPage follows docs/kubernetes.md and docs/reference/helm.md in several scenarios. Each
// scenario has its own namespace, and they run in parallel because they mostly wait.
func TestPage(t *testing.T) {
	if os.Getenv("OSTOR_KUBELET") == "" {
		t.Skip("needs a kubelet: run `make kubelet`")
	}
	p := readManual(t)

	// Push the images of two old releases, and the current image also under the tag "next". The
	// namespace shop has the service account whose tokens the scenarios exchange for keys.
	s := newOperator(t, p, "shop")
	for _, r := range []releases.Release{firstRelease(t), lastRelease(t)} {
		s.sh(`docker load -i %q/ostor-*-image-*.tar && docker push ostor registry.example.com/ostor:%s`,
			r.Dist(t), r.Version)
	}
	s.run("kubernetes.md", "Push the image", "docker")
	s.sh("docker push ostor registry.example.com/ostor:next")
	s.sh("kubectl create serviceaccount web")

	scenarios := map[string]func(*operator){"new-pod": newPod, "old-pod": oldPod, "new-cluster": newCluster,
		"old-cluster": oldCluster, "accidents": accidents}
	var played atomic.Int64
	// If all scenarios have run to their end, they must have used all commands of the manual.
	t.Cleanup(func() {
		if int(played.Load()) == len(scenarios) {
			p.checkAllRan(t)
		}
	})
	for name, play := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(newOperator(t, p, name))
			played.Add(1)
		})
	}
}

// firstRelease returns the oldest release whose chart has all values that the manual uses.
func firstRelease(t *testing.T) releases.Release { return releases.Since(t, "0.4.0")[0] }

// lastRelease returns the newest release.
func lastRelease(t *testing.T) releases.Release {
	all := releases.All(t)
	return all[len(all)-1]
}

// newPod follows the manual with a new installation of one pod. At the end it restores the pod's
// backup as a cluster.
func newPod(s *operator) {
	s.install()
	s.awaitWell()
	secret := s.sh("kubectl get secret ostor-root -o jsonpath={.data.root-password} | base64 -d")
	if !strings.Contains(s.run("kubernetes.md", "Get the first keys", "show"), secret) {
		s.Error("the first account lacks the key of secret/ostor-root")
	}

	// Add a user, a bucket, backups, and keys for pods to the values, and check that they work.
	s.declare()
	s.backUpToS3()
	s.add("reference/helm.md", "Keys for pods", "issuer:")
	s.upgrade()
	s.await(applyLog, "created")
	s.run("kubernetes.md", "Give an application a bucket and a key", "logs ostor-0")
	s.checkObjects()
	s.exchangeToken()

	// A mistake in the declared users and groups must appear in the log of the container "apply".
	// That container, which is the first in the pod's status, must not restart.
	for _, mistake := range []string{"groups: [{name: staff, policies: [misspelt]}]",
		"ownerKeys: [{accessKey: boss, secretFile: s3-keys/misspelt}]"} {
		s.set("declared: {" + mistake + "}")
		s.upgrade()
		s.await(applyLog+" --tail 1", "misspelt")
		s.set("declared: {groups: [], ownerKeys: []}")
		s.upgrade()
		s.await(applyLog+" --tail 1", "Nothing to change.")
	}
	if n := s.pods("status.containerStatuses[*].restartCount"); !strings.HasPrefix(n, "0 ") {
		s.Errorf("the containers apply, backup and ostor have restarted %s times", n)
	}
	s.redeclare()

	// Restore one bucket, and then the whole store as a cluster.
	s.restoreBucket("ostor-0")
	s.checkObjects()
	s.awaitBackup()
	s.uninstall()
	s.add("kubernetes.md", "Install", "cluster:")
	s.restore()
	s.uninstall()
}

// oldPod upgrades one pod of an old release. Then it deletes, kills and loses the pod, and restores
// the store from a backup on a volume.
func oldPod(s *operator) {
	s.declare()
	s.installOld(firstRelease(s.T))

	// The chart must refuse upgrades that would lose the store or the image. The third upgrade
	// would lose the image because it lacks "-f values.yaml".
	s.refuse("-f values.yaml --set cluster.enabled=true", "one pod into a cluster")
	s.refuse("-f values.yaml --set storage.storageClass=other", "storage.storageClass")
	s.refuse("--set image.tag=next", "image.repository")
	s.upgrade()
	s.checkObjects()
	s.run("reference/helm.md", "Scale a cluster", "delete pod")
	s.checkObjects()
	s.crash()
	s.loseNode()

	// Make a backup, delete the store, and restore it: first without the passphrase, then with it.
	s.backUpToVolume()
	s.upgrade()
	s.awaitBackup()
	s.run("reference/helm.md", "Verify the backups", "cronjob")
	s.uninstall()
	s.set("rootUser: {existingSecret: ostor-root}")
	s.failToRestore()
	s.restore()

	// An uninstall keeps the store's volume. It must not be reused for a cluster, but a new pod
	// must find its objects.
	s.run("reference/helm.md", "Uninstall", "helm")
	s.refuse("--install -f values.yaml --set cluster.enabled=true", "one pod into a cluster")
	s.install()
	s.checkObjects()
	s.uninstall()
}

// newCluster takes a new cluster through planned changes, such as upgrades and scaling. No client
// may notice them.
func newCluster(s *operator) {
	s.add("kubernetes.md", "Install", "cluster:")
	s.add("reference/helm.md", "Keys for pods", "issuer:")
	s.install()
	s.awaitWell()
	if log := s.sh("kubectl logs ostor-0"); strings.Contains(log, "has no effect") {
		s.Errorf("the agent warns of the chart's settings:\n%s", log)
	}

	// Add a user, a bucket and backups. In a cluster, a Job applies the declared users, and a
	// Deployment makes the backups.
	s.run("kubernetes.md", "Get the first keys", "create")
	s.declare()
	s.backUpToS3()
	s.upgrade()
	s.reader.Fill("logs ostor-0", "logs job/ostor-apply")
	s.run("kubernetes.md", "Give an application a bucket and a key", "logs ostor-0")
	s.exchangeToken()
	s.restoreBucket("deployment/ostor-backup")

	// No client may notice a refused upgrade, a new image, or the scaling down to one pod.
	s.withoutClientErrors(func() {
		s.run("reference/helm.md", "Upgrades that the chart refuses", "FAILED")
		s.set("image: {tag: next}")
		s.upgrade()
		s.scale(1)
	})
	s.checkNoLeaseExpired()

	// Delete the store, and restore it as a new cluster.
	s.awaitBackup()
	s.run("reference/helm.md", "Verify the backups", "cronjob")
	s.uninstall()
	s.add("kubernetes.md", "Install", "cluster:")
	s.restore()
	s.uninstall()
}

// oldCluster upgrades a cluster of the last release. Then it makes a backup with the CronJob, and
// restores that backup as a single pod.
func oldCluster(s *operator) {
	s.add("kubernetes.md", "Install", "cluster:")
	s.declare()
	s.installOld(lastRelease(s.T))
	// Without -f values.yaml, the upgrade would fall back to the default of one pod.
	s.refuse("--set image.tag=next", "a cluster into one pod")
	s.backUpToVolume()
	// A yearly schedule gives a CronJob that runs only when the test starts it.
	s.set("backup: {schedule: '@yearly'}")
	// Only wrong replies count here, because the pods of the old release may close connections
	// without notice.
	if errors.Is(s.underLoad(s.upgrade), errReply) {
		s.Error("clients have got wrong replies")
	}
	s.redeclare()
	s.withoutClientErrors(func() {
		s.run("reference/helm.md", "Scale a cluster", "delete pod")
		s.run("reference/helm.md", "Scale a cluster", "add-services")
		s.await(status, "7 of 7 work")
	})

	// Make a backup, delete the cluster, and restore the store as one pod.
	s.sh(`kubectl create job backup --from=cronjob/ostor-backup
		kubectl wait job/backup --for=condition=complete --timeout=4m`)
	s.uninstall()
	s.set("cluster: {enabled: false}\nbackup: {schedule: ''}")
	s.restore()
	s.uninstall()
}

// accidents kills the pods of a cluster in several ways. The cluster uses a certificate authority
// and a PersistentVolumeClaim that the operator has made.
func accidents(s *operator) {
	// Prepare the values and the certificate authority as the manual says. The arguments of add and
	// run are a page, a section, and a text that picks one example there.
	s.add("kubernetes.md", "Install", "cluster:")
	s.run("reference/helm.md", "Argo CD and other tools that only render", "openssl")
	s.add("reference/helm.md", "Argo CD and other tools that only render", "existingAuthority")
	s.createClaim("own", "ReadWriteMany")
	s.set("storage: {existingClaim: own}")
	s.declare()
	s.install()
	s.refuse("-f values.yaml --set cluster.enabled=false", "a cluster into one pod")
	s.refuse("-f values.yaml --set storage.existingClaim=", "with an empty one")
	s.checkObjects()
	s.crash()
	s.loseNode()

	// One pod freezes and is replaced. Then another pod freezes and dies while the cluster is
	// scaled down to one host, so that it cannot leave the cluster cleanly.
	s.signaller("ostor-1")("SIGSTOP")
	s.sh("kubectl delete pod ostor-1 --force && kubectl rollout status statefulset/ostor")
	s.awaitWell()
	signal := s.signaller("ostor-2")
	signal("SIGSTOP")
	s.set("cluster: {hosts: 1}")
	s.sh("helm upgrade ostor contrib/helm/ostor -f values.yaml --no-hooks")
	signal("SIGKILL")
	s.sh("kubectl wait --for=delete pod/ostor-1 pod/ostor-2 --timeout=4m")
	s.removeLostHost()
	s.withoutClientErrors(func() { s.scale(3) })

	// It must be possible to delete the PersistentVolumeClaim after an uninstall. Not even the Job
	// of an earlier Helm revision may still use it.
	s.set("declared: {buckets: [], users: []}")
	s.upgrade()
	s.sh("helm uninstall ostor && kubectl delete pvc own")
}
