package kubelet

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"ostor/integration/internal/releases"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/must"
)

// wait polls a condition every two seconds, which suits checks that run kubectl.
var wait = rig.Wait.Every(2 * time.Second)

// operator is somebody who follows the manual. Each operator has a working directory, and a
// namespace that enforces the Pod Security level "restricted".
type operator struct {
	*testing.T
	manual    manual
	reader    *transcript.Reader
	namespace string
	dir       string
	env       []string
	values    map[string]map[string]any // the content of values.yaml
	stored    []string                  // the keys of the acknowledged objects in photos
}

// newOperator creates a namespace, and a working directory with a kubeconfig for that namespace and
// a first values.yaml. If the test fails, it logs the state and the logs of the pods.
func newOperator(t *testing.T, m manual, namespace string) *operator {
	t.Helper()
	s := &operator{T: t, manual: m, namespace: namespace, dir: t.TempDir(), values: map[string]map[string]any{}}
	// Some figures in the output vary, because the same commands run for one pod and for clusters
	// of several sizes.
	s.reader = transcript.NewReader(t, s.typeStep).MayFail("ostor status", "--set image.tag").
		Vary(`\d+ (?:new pods|of \d+ work|objects)`, `added(?:, \d+ unchanged)?`, `\([\d.]+ \w*B\)`)
	s.env = append(os.Environ(), "KUBECONFIG="+s.dir+"/kubeconfig")
	s.sh(`ln -s %q/{contrib,dist} . && cp %q kubeconfig`, releases.Root(t), os.Getenv("KUBECONFIG"))
	s.sh(`kubectl create namespace %s && kubectl config set-context --current --namespace %[1]s
		kubectl label namespace %[1]s pod-security.kubernetes.io/enforce=restricted`, namespace)
	s.add("kubernetes.md", "Install", "image:")
	// Request few resources, because all namespaces share one small node.
	s.set("resources: {requests: {cpu: 100m, memory: 128Mi}}")
	t.Cleanup(func() {
		if t.Failed() {
			out, err := s.try(`kubectl get pods,jobs,pvc; kubectl events --types Warning | tail -n 15
				kubectl logs -l app.kubernetes.io/instance=ostor --all-containers --prefix --tail 40`)
			t.Log(out, err)
		}
	})
	return s
}

// try runs a bash script in the operator's directory until a command fails, and returns all that
// the script has printed.
func (s *operator) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*rig.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-ec", script)
	cmd.Dir = s.dir
	cmd.Env = s.env
	cmd.WaitDelay = time.Minute
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// sh formats a bash script as fmt.Sprintf does, runs it, and returns its output. The script must
// succeed.
func (s *operator) sh(format string, args ...any) string {
	s.Helper()
	out, err := s.try(fmt.Sprintf(format, args...))
	must.Succeed(s, err)
	return out
}

// typeStep runs a command of the manual. In its output, it replaces the operator's namespace with
// "default", which the manual shows.
func (s *operator) typeStep(step transcript.Step) (string, error) {
	out, err := s.try(step.Command)
	s.Logf("%s $ %s\n%s", time.Now().Format(time.TimeOnly), step.Command, out)
	return strings.ReplaceAll(out, s.namespace, "default"), err
}

// steps returns the commands of a code block in the manual. Among the blocks below the heading, it
// takes the first that contains the given words.
func (s *operator) steps(page, heading, words string) []transcript.Step {
	s.Helper()
	return transcript.Parse(s.manual.find(s.T, page, heading, words).text)
}

// run runs the commands of a code block in the manual, and compares their output with the page.
// Among the blocks below the heading, it takes the first that contains the given words.
func (s *operator) run(page, heading, words string) string {
	s.Helper()
	return s.reader.Type(s.steps(page, heading, words)...)
}

// await runs a script again and again until its output contains the given words. The exit code does
// not matter.
func (s *operator) await(script, words string) (out string) {
	s.Helper()
	wait.For(s, words, func() error {
		out, _ = s.try(script)
		if !strings.Contains(out, words) {
			return fmt.Errorf("%s prints:\n%s", script, out)
		}
		return nil
	})
	return out
}

// add merges a YAML block of the manual into values.yaml. Among the blocks below the heading, it
// takes the first that contains the given words.
func (s *operator) add(page, heading, words string) {
	s.Helper()
	s.set(s.manual.find(s.T, page, heading, words).text)
}

// set merges YAML into values.yaml. Keys of the second level replace their old values as a whole.
func (s *operator) set(text string) {
	s.Helper()
	var changes map[string]map[string]any
	must.Succeed(s, yaml.Unmarshal([]byte(text), &changes))
	for name, fields := range changes {
		if s.values[name] == nil {
			s.values[name] = map[string]any{}
		}
		maps.Copy(s.values[name], fields)
	}
	all, err := yaml.Marshal(s.values)
	must.Succeed(s, err)
	s.write("values.yaml", string(all))
}

// write writes a file in the operator's directory.
func (s *operator) write(name, text string) {
	s.Helper()
	must.Succeed(s, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}

// signaller returns a function that sends a signal to all processes in the container named "ostor"
// of a pod. The function still works while the pod is being deleted, because the container's id is
// looked up in advance.
func (s *operator) signaller(pod string) func(signal string) {
	s.Helper()
	id := s.sh(`kubectl get pod %s -o jsonpath='{.status.containerStatuses[?(@.name=="ostor")].containerID}'`, pod)
	return func(signal string) {
		s.Helper()
		s.sh("ctr -n k8s.io tasks kill --all --signal %s %s", signal, strings.TrimPrefix(id, "containerd://"))
	}
}
