package kubelet

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
)

// These commands print the status of the store, and the log of the container that applies the
// declared users and buckets.
const (
	status   = "kubectl exec ostor-0 -- ostor status"
	applyLog = "kubectl logs ostor-0 -c apply"
)

// pods returns the values of a JSONPath field for all pods of the store, separated by spaces.
func (s *operator) pods(field string) string {
	return s.sh("kubectl get pods -l app.kubernetes.io/name=ostor -o jsonpath={.items[*].%s}", field)
}

// podIDs returns the UIDs of the store's pods. They change when a pod is replaced.
func (s *operator) podIDs() string { return s.pods("metadata.uid") }

// install installs the chart with the manual's commands.
func (s *operator) install() { s.run("kubernetes.md", "Install", "helm install") }

// installOld installs the chart and the image of an earlier release. values.yaml keeps the tag of
// the current image, so the next upgrade switches to that.
func (s *operator) installOld(r releases.Release) {
	s.sh(`helm install ostor %[1]q/contrib/helm/ostor -f values.yaml --set image.tag=%[2]s
		kubectl rollout status statefulset/ostor
		kubectl exec ostor-0 -- ostor --version | grep -F %[2]s`, r.Source(s.T), r.Version)
	s.checkObjects()
}

// upgrade applies values.yaml with the manual's commands. When they return, every pod must already
// run the new image.
func (s *operator) upgrade() {
	s.run("kubernetes.md", "Change values or upgrade", "-f values.yaml")
	for image := range strings.FieldsSeq(s.pods("spec.containers[0].image")) {
		if !strings.HasSuffix(image, fmt.Sprint(":", s.values["image"]["tag"])) {
			s.Errorf("after the upgrade, a pod runs %s", image)
		}
	}
}

// refuse checks that helm upgrade with these flags fails with a message that contains why, and that
// it changes nothing.
func (s *operator) refuse(flags, why string) {
	s.Helper()
	const state = `kubectl get secrets,configmaps,pvc -o jsonpath={.items[*].metadata.resourceVersion}
		kubectl get statefulsets -o jsonpath={.items[*].metadata.generation}`
	before := s.sh(state)
	if out, err := s.try("helm upgrade ostor contrib/helm/ostor " + flags); err == nil || !strings.Contains(out, why) {
		s.Fatalf("an upgrade with %s is not refused with %q:\n%s", flags, why, out)
	}
	if after := s.sh(state); after != before {
		s.Errorf("the refused upgrade has changed the versions of objects from %s to %s", before, after)
	}
}

// scale changes the number of the cluster's pods, and waits until the cluster is healthy.
func (s *operator) scale(hosts int) {
	s.set(fmt.Sprintf("cluster: {hosts: %d}", hosts))
	s.upgrade()
	wait.Until(s, "the number of pods", func() bool { return len(strings.Fields(s.podIDs())) == hosts })
	s.awaitWell()
}

// awaitWell waits until the store is healthy, and compares its status with the manual.
func (s *operator) awaitWell() {
	s.Helper()
	s.await(status, "All is well.")
	s.run("kubernetes.md", "Install", "ostor status")
}

// checkNoLeaseExpired reads the log of the pod ostor-0. The pod must have started only services
// whose last owner had stopped cleanly, so that no lease had to expire.
func (s *operator) checkNoLeaseExpired() {
	starts := s.sh("kubectl logs ostor-0 | grep 'starting a service'")
	if strings.Contains(starts, "released=false") || !strings.Contains(starts, "released=true") {
		s.Errorf("a pod has stopped without a release:\n%s", starts)
	}
}

// crash kills the processes of the pod ostor-0, and waits until the kubelet has restarted them.
func (s *operator) crash() {
	s.signaller("ostor-0")("SIGKILL")
	// The exit code 137 means that SIGKILL has ended the container.
	s.await("kubectl get pod ostor-0 -o jsonpath={..lastState.terminated.exitCode}", "137")
	s.sh("kubectl wait pod/ostor-0 --for=condition=ready --timeout=4m")
	s.awaitWell()
	s.checkObjects()
}

// loseNode simulates a lost node: it freezes the pod ostor-0, and replaces it by force. The new pod
// has none of the old pod's local files.
func (s *operator) loseNode() {
	s.signaller("ostor-0")("SIGSTOP")
	s.run("reference/helm.md", "When a pod dies", "--force")
	s.checkObjects()
	s.awaitWell()
}

// removeLostHost removes the dead host ostor-2 as the status advises. That advice must be the
// command that the manual shows.
func (s *operator) removeLostHost() {
	// Wait until the remaining host runs all six object servers and all three name servers.
	s.await(status, "ostor-2 sends no heartbeats")
	s.await(status, "6 of 6 work")
	s.await(status, "name servers     3 of 3 work")
	report := s.run("reference/helm.md", "When a pod dies", "ostor status")

	// Compare the advice with the manual's command, apart from the id of the host.
	_, advice, _ := strings.Cut(report, "run in another pod: ")
	advice, _, _ = strings.Cut(advice, "\n")
	id := regexp.MustCompile(`[0-9a-f]{16}`)
	remove := s.steps("reference/helm.md", "When a pod dies", "is removed")[0]
	command := id.ReplaceAllString(remove.Command, id.FindString(advice))
	if !strings.HasSuffix(command, " -- "+advice) {
		s.Fatalf("the status advises %q, and the page %q", advice, command)
	}
	s.reader.Type(remove)
	s.awaitWell()
}

// uninstall removes the release and its PersistentVolumeClaim as the manual says, and waits until
// nothing of it runs.
func (s *operator) uninstall() {
	s.run("reference/helm.md", "Uninstall", "helm")
	s.run("reference/helm.md", "Uninstall", "delete pvc")
	s.await("kubectl get all", "No resources found")
}

// createClaim creates a PersistentVolumeClaim with the given access mode.
func (s *operator) createClaim(name, mode string) {
	s.sh(`kubectl create -f - <<<'{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": %q},
		"spec": {"accessModes": [%q], "resources": {"requests": {"storage": "1Gi"}}}}'`, name, mode)
}

// declare adds the user web and the bucket photos to values.yaml, and creates the Secret with the
// user's key.
func (s *operator) declare() {
	s.run("kubernetes.md", "Give an application a bucket and a key", "create secret")
	s.add("kubernetes.md", "Give an application a bucket and a key", "declared:")
}

// redeclare changes the secret key of the user web, and adds the account acme to values.yaml. The
// new keys must work after the upgrade, and no pod may be replaced.
func (s *operator) redeclare() {
	before := s.podIDs()
	s.sh(`openssl rand -hex 20 >web.secret
		kubectl create secret generic s3-keys --from-file=web=web.secret --from-literal=acme=acme \
			--dry-run=client -o yaml | kubectl replace -f -`)
	s.set(`declared: {customers: [{email: acme@example.com, quota: 1TB, buckets: [acme],
  ownerKeys: [{accessKeyFile: s3-keys/acme, secretFile: s3-keys/web}]}]}`)
	s.upgrade()
	c := s.client()
	for address := range strings.FieldsSeq(s.pods("status.podIP")) {
		// Ask each pod, because each gateway caches the old key for a moment.
		c.url = "http://" + address + ":9000"
		c.upload(s, "photos")
	}

	// The account acme has the same secret key as web.
	c.keys.AccessKey = "acme"
	c.upload(s, "acme")
	if s.podIDs() != before {
		s.Error("a change of the declared users has restarted the store")
	}
}

// exchangeToken lets an account trust a service account of Kubernetes, as the manual says. It then
// exchanges a token of that service account for temporary keys.
func (s *operator) exchangeToken() {
	s.run("reference/helm.md", "Keys for pods", "--raw")
	role := regexp.MustCompile(`arn:aws:\S+`).FindString(s.run("reference/helm.md", "Keys for pods", "add-trust"))
	form := url.Values{"Action": {"AssumeRoleWithWebIdentity"}, "Version": {"2011-06-15"}, "RoleArn": {role},
		"RoleSessionName": {"web"}, "WebIdentityToken": {s.sh("kubectl -n shop create token web --audience ostor")}}
	c := s.client()
	reply, err := harness.Request{Method: http.MethodPost, URL: c.url, Body: form.Encode(),
		Header: []string{"Content-Type: application/x-www-form-urlencoded"}}.Send(s.Context(), c.transport)
	if err != nil || !strings.Contains(reply.Body, "<SessionToken>") {
		s.Errorf("no keys for the token: %v %s", err, reply.Body)
	}
}
