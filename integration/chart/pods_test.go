package chart

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

// node runs pods with Podman, as the manifests say: their commands, users, environment and volumes,
// and a root file system that is read-only. Each pod has a network of its own. There is no
// Kubernetes, so the test does what its controllers would do.
type node struct {
	*testing.T
	dir     string
	objects []runtime.Object
	network string // namespace with the bridge between the pods
}

// pod is a running pod.
type pod struct {
	name, address string
	network       string // namespace
}

// newNode renders the chart, and loads the image that `make image` has built.
func newNode(t *testing.T, values map[string]any) *node {
	t.Helper()
	if os.Getenv("OSTOR_PACKAGES") == "" {
		t.Skip("needs the image, Podman and root: run `make packages-test`")
	}
	t.Parallel()
	image, err := filepath.Glob("../../dist/ostor-*-image-*.tar")
	if err != nil || len(image) != 1 {
		t.Fatalf("dist has the images %q, want one: %v", image, err)
	}
	dir, err := os.MkdirTemp("/var/tmp", "ostor") // Podman needs a short path
	if err != nil {
		t.Fatal(err)
	}
	n := &node{T: t, dir: dir, network: filepath.Base(dir)}
	n.run("ip", "netns", "add", n.network)
	t.Cleanup(func() {
		n.podman("", "rm --force --time 10 --all")
		n.run("ip", "netns", "delete", n.network)
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	n.objects = objectsOf(t, values)
	n.ip(n.network, "link add pods type bridge", "link set pods up", "address add 10.244.7.254/24 dev pods")
	n.podman("", "load -i "+image[0])
	return n
}

// objectsOf returns the objects of the chart.
func objectsOf(t *testing.T, values map[string]any) []runtime.Object {
	t.Helper()
	text, err := yaml.Marshal(values)
	if err != nil {
		t.Fatal(err)
	}
	return decode(t, render(t, string(text)))
}

func (n *node) run(command ...string) string {
	n.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		n.Fatalf("%q: %v\n%s", command, err, out)
	}
	return string(out)
}

// ip runs commands of the program ip in a network namespace.
func (n *node) ip(network string, commands ...string) {
	n.Helper()
	for _, command := range commands {
		n.run(append([]string{"ip", "-n", network}, strings.Fields(command)...)...)
	}
}

// curl returns the command that runs curl in the network of the node.
func (n *node) curl(options ...string) []string {
	return append([]string{"nsenter", "--net=/run/netns/" + n.network, "curl", "--noproxy", "*"}, options...)
}

// podman runs a command in the network of a pod; "" = this host's network.
func (n *node) podman(network, command string) string {
	n.Helper()
	out, err := n.try(network, command)
	if err != nil {
		n.Fatalf("podman %s: %v\n%s", command, err, out)
	}
	return out
}

// try is podman for a command that may fail. Debian's crun refuses to work when both versions of
// control groups are mounted, so it does not see the second one.
func (n *node) try(network, command string) (string, error) {
	script := "umount /sys/fs/cgroup/unified 2>/dev/null; exec "
	if network != "" {
		script += "nsenter --net=/run/netns/" + network + " "
	}
	out, err := exec.Command("unshare", "--mount", "sh", "-c", fmt.Sprintf("%spodman --root %s/root --runroot "+
		"%[2]s/run --storage-driver vfs --cgroup-manager cgroupfs --events-backend none %s", script, n.dir,
		command)).CombinedOutput()
	return string(out), err
}

// statefulSet returns the only one of the chart.
func (n *node) statefulSet() *appsv1.StatefulSet {
	for _, o := range n.objects {
		if s, ok := o.(*appsv1.StatefulSet); ok {
			return s
		}
	}
	n.Fatal("there is no StatefulSet")
	return nil
}

// files returns the content of a ConfigMap or Secret.
func (n *node) files(configMap, secret string) map[string][]byte {
	all := map[string][]byte{}
	for _, o := range n.objects {
		switch o := o.(type) {
		case *corev1.ConfigMap:
			for name, text := range o.Data {
				if o.Name == configMap {
					all[name] = []byte(text)
				}
			}
		case *corev1.Secret:
			if o.Name == secret {
				return o.Data
			}
		}
	}
	if len(all) == 0 {
		n.Fatalf("there is no ConfigMap %q and no Secret %q", configMap, secret)
	}
	return all
}

// mount makes the directory of a volume, as kubelet does: the group of the pod can use it.
func (n *node) mount(p *pod, v *corev1.Volume, group int64) string {
	n.Helper()
	dir := filepath.Join(n.dir, "volumes", p.name, v.Name)
	files := map[string][]byte{}
	switch {
	case v.PersistentVolumeClaim != nil:
		dir = filepath.Join(n.dir, "volumes", v.PersistentVolumeClaim.ClaimName)
	case v.ConfigMap != nil:
		files = n.files(v.ConfigMap.Name, "")
	case v.Secret != nil:
		files = n.files("", v.Secret.SecretName)
	case v.EmptyDir == nil:
		n.Fatalf("the test knows no volume like %s", v.Name)
	}
	shared := *n.statefulSet().Spec.Replicas > 1 || p.name != "ostor-0"
	if info, err := os.Stat(dir); err == nil && shared && info.Mode()&os.ModeSetgid != 0 {
		return dir // other pods use it, and OnRootMismatch leaves it alone
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		n.Fatal(err)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o440); err != nil {
			n.Fatal(err)
		}
	}
	n.run("chown", "-R", fmt.Sprintf(":%d", group), dir)
	n.run("chmod", "-R", "g+rwX", dir)
	n.run("chmod", "2770", dir)
	return dir
}

// start starts the pod of a StatefulSet with a number, at a new address.
func (n *node) start(number, address int) *pod {
	n.Helper()
	set := n.statefulSet()
	return n.startPod(fmt.Sprintf("%s-%d", set.Name, number), &set.Spec.Template.Spec, address)
}

// startPod starts a pod at a new address. It waits for the pod of a job, which must succeed.
func (n *node) startPod(name string, spec *corev1.PodSpec, address int) *pod {
	n.Helper()
	network := fmt.Sprintf("%s-%d", n.network, address)
	p := &pod{name: name, address: fmt.Sprintf("10.244.7.%d", address), network: network}
	n.run("ip", "netns", "add", network)
	n.Cleanup(func() { n.run("ip", "netns", "delete", network) })
	link := fmt.Sprintf("pod%d", address)
	n.ip(n.network, "link add "+link+" type veth peer name eth0 netns "+network, "link set "+link+" master pods up")
	n.ip(network, "address add "+p.address+"/24 dev eth0", "link set eth0 up", "link set lo up")
	user := spec.SecurityContext
	volumes := map[string]string{}
	for i := range spec.Volumes {
		volumes[spec.Volumes[i].Name] = n.mount(p, &spec.Volumes[i], *user.FSGroup)
	}
	for i, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		options := fmt.Sprintf("run --name %s --hostname %s --replace --network host --cgroups disabled "+
			"--ulimit nofile=4096:4096 --ulimit nproc=4096:4096 --user %d:%d --group-add %d --read-only "+
			"--read-only-tmpfs=false --cap-drop ALL --security-opt no-new-privileges", p.name, p.name,
			*user.RunAsUser, *user.RunAsGroup, *user.FSGroup)
		if !*c.SecurityContext.ReadOnlyRootFilesystem || *c.SecurityContext.AllowPrivilegeEscalation {
			n.Errorf("the container %s has too many rights", c.Name)
		}
		for _, e := range c.Env {
			if e.ValueFrom != nil { // the address of the pod
				e.Value = p.address
			}
			options += fmt.Sprintf(" --env '%s=%s'", e.Name, strings.ReplaceAll(e.Value, "$(POD_IP)", p.address))
		}
		for _, from := range c.EnvFrom {
			for key, value := range n.files("", from.SecretRef.Name) {
				options += fmt.Sprintf(" --env '%s=%s'", key, value)
			}
		}
		for _, m := range c.VolumeMounts {
			options += fmt.Sprintf(" --volume %s:%s", volumes[m.Name], m.MountPath)
			if m.ReadOnly {
				options += ":ro"
			}
		}
		if len(spec.Containers) > 1 { // the containers of a pod share /dev/shm
			shm := filepath.Join(n.dir, "volumes", p.name, "shm")
			n.run("install", "-d", "-m", "1777", shm)
			options += " --volume " + shm + ":/dev/shm"
		}
		if i > len(spec.InitContainers) {
			options += fmt.Sprintf(" --name %s-%s --restart on-failure", p.name, c.Name)
		}
		if i >= len(spec.InitContainers) && spec.RestartPolicy != corev1.RestartPolicyNever {
			options += " --detach"
		}
		command := strings.ReplaceAll(strings.Join(c.Command[1:], " "), "$(POD_IP)", p.address)
		n.podman(network, fmt.Sprintf("%s --entrypoint %s %s %s", options, c.Command[0], c.Image, command))
	}
	return p
}

// await repeats a request of the host until its answer is as wanted.
func (n *node) await(what, want string, ask func() string) {
	n.Helper()
	answer := ""
	for end := time.Now().Add(4 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
		if answer = ask(); strings.Contains(answer, want) {
			return
		}
	}
	n.Fatalf("%s: %s, want %q", what, answer, want)
}

// awaitReady waits until Kubernetes would send requests to the pod.
func (n *node) awaitReady(p *pod) {
	n.Helper()
	probe := n.statefulSet().Spec.Template.Spec.Containers[0].ReadinessProbe.HTTPGet
	n.await(p.name, "200", func() string {
		ask := n.curl("-s", "-o", "/dev/null", "-w", "%{http_code}", "http://"+p.address+":9000"+probe.Path)
		out, _ := exec.Command(ask[0], ask[1:]...).Output()
		return string(out)
	})
}

// s3 sends a signed request to a pod until it succeeds, and returns the last answer.
func (n *node) s3(p *pod, user, path string, options ...string) string {
	n.Helper()
	file := filepath.Join(n.TempDir(), "answer")
	n.run(append(n.curl("-sS", "--fail", "--retry", "200", "--retry-delay", "1", "--retry-connrefused",
		"--output", file, "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
		"--aws-sigv4", "aws:amz:us-east-1:s3", "--user", user, "http://"+p.address+":9000/"+path), options...)...)
	answer, err := os.ReadFile(file)
	if err != nil {
		n.Fatal(err)
	}
	return string(answer)
}

var printedKeys = regexp.MustCompile(`S3AccessKeyId:(\S+)\s[^$]*S3SecretAccessKey:(\S+)`)

// TestPods runs the three pods of a cluster on one volume. One of them is killed, and comes back at
// another address and with nothing of its own.
func TestPods(t *testing.T) {
	n := newNode(t, map[string]any{"cluster": map[string]any{"enabled": true}})
	var pods []*pod
	for i := range 3 {
		pods = append(pods, n.start(i, i+1))
	}
	for _, p := range pods {
		n.awaitReady(p)
	}
	out := n.podman("", "exec ostor-0 ostor-s3-admin create-user -S -e admin@ostor.local")
	keys := printedKeys.FindStringSubmatch(out)
	if keys == nil {
		t.Fatal("create-user prints no keys")
	}
	user := keys[1] + ":" + keys[2]
	n.s3(pods[0], user, "bucket", "-X", "PUT")
	n.s3(pods[1], user, "bucket/key", "-X", "PUT", "--data-binary", "content")

	n.podman("", "kill ostor-2")
	n.podman("", "rm ostor-2")
	begin := time.Now()
	if err := os.RemoveAll(filepath.Join(n.dir, "volumes/ostor-2")); err != nil {
		t.Fatal(err)
	}
	for _, p := range pods[:2] {
		if got := n.s3(p, user, "bucket/key"); got != "content" {
			t.Errorf("%s returns %q", p.name, got)
		}
	}
	t.Logf("the other pods have all data after %v", time.Since(begin).Round(time.Second))
	pods[2] = n.start(2, 4)
	n.awaitReady(pods[2])
	n.s3(pods[2], user, "bucket/key", "-X", "PUT", "--data-binary", "changed")
	status := func() string {
		out, _ := n.try("", "exec ostor-0 ostor-ctl status /data")
		return out
	}
	n.await("the status", "All is well.", status)
	n.podman("", "exec ostor-0 ostor-ctl add-services /data --os-count 1")
	n.await("the status with one more server", "object servers   7 of 7 work", status)
}

// TestOnePod stores an object, and then replaces the pod as after the loss of its node.
func TestOnePod(t *testing.T) {
	n := newNode(t, map[string]any{"buckets": []any{"first"}})
	p := n.start(0, 1)
	n.awaitReady(p)
	root := n.files("", "ostor-root")
	user := string(root["root-user"]) + ":" + string(root["root-password"])
	n.s3(p, user, "first/key", "-X", "PUT", "--data-binary", "content")
	n.podman("", "kill ostor-0")
	n.podman("", "wait ostor-0")
	n.run("chmod", "-R", "g+rwX", filepath.Join(n.dir, "volumes")) // kubelet applies fsGroup again
	n.podman(p.network, "start ostor-0")                           // as after a crash
	n.awaitReady(p)
	n.podman("", "kill ostor-0")
	if err := os.RemoveAll(filepath.Join(n.dir, "volumes/ostor-0")); err != nil {
		t.Fatal(err)
	}
	begin := time.Now()
	p = n.start(0, 2)
	n.awaitReady(p)
	t.Logf("on another node, the pod is ready after %v", time.Since(begin).Round(time.Second))
	if got := n.s3(p, user, "first/key"); got != "content" {
		t.Errorf("the object has %q", got)
	}
}
