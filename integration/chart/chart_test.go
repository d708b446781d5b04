// Package chart tests the Helm chart in contrib/helm with the program helm. `make chart` runs it.
//
// It has a go.mod of its own, so that ostor does not depend on the types of Kubernetes.
package chart

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"sigs.k8s.io/yaml"
)

const chartDir = "../../contrib/helm/ostor"

// kinds returns a strict decoder for all kinds of objects in the manifests. Their types come from
// k8s.io/api and from the Prometheus operator.
func kinds(t *testing.T) runtime.Decoder {
	t.Helper()
	all := runtime.NewScheme()
	groups := runtime.NewSchemeBuilder(monitoringv1.AddToScheme, batchv1.AddToScheme,
		appsv1.AddToScheme, corev1.AddToScheme, networkingv1.AddToScheme, policyv1.AddToScheme, storagev1.AddToScheme)
	if err := groups.AddToScheme(all); err != nil {
		t.Fatal(err)
	}
	return serializer.NewCodecFactory(all, serializer.EnableStrict).UniversalDeserializer()
}

// manifests splits a text into its YAML documents, and leaves out the empty ones.
func manifests(text string) (all []string) {
	for part := range strings.SplitSeq("\n"+text, "\n---") {
		var content any
		// Keep a malformed document, so that it fails when it is decoded.
		malformed := yaml.Unmarshal([]byte(part), &content) != nil
		if malformed || content != nil {
			all = append(all, part)
		}
	}
	return all
}

// helm runs a command of helm on the chart, with values in YAML, and returns its standard output.
// helm has no access to a cluster, and needs no network.
func helm(t *testing.T, values string, command ...string) (string, error) {
	t.Helper()
	dir := os.Getenv("OSTOR_HELM")
	if dir == "" {
		t.Fatal("OSTOR_HELM must name the directory with helm: run `make chart`")
	}
	var problems bytes.Buffer
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "helm"),
		append(command, chartDir, "--namespace", "storage", "--values", "-")...)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	cmd.Stdin = strings.NewReader(values)
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("helm %s: %w\n%s%s", command[0], err, out, &problems)
	}
	return string(out), err
}

// render returns the manifests of the chart. It fails if the values do not fit the schema.
func render(t *testing.T, values string) string {
	t.Helper()
	out, err := helm(t, values, "template", "ostor")
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// decode decodes all manifests in a text strictly, and returns their objects.
func decode(t *testing.T, text string) (all []runtime.Object) {
	t.Helper()
	decoder := kinds(t)
	for _, m := range manifests(text) {
		o, _, err := decoder.Decode([]byte(m), nil, nil)
		if err != nil {
			t.Fatalf("%v\n%s", err, m)
		}
		all = append(all, o)
	}
	return all
}

// read returns the content of a file, or fails the test.
func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestChart lints the chart and renders it with each file in testdata. It decodes every manifest
// strictly, so that a misspelt field is an error.
func TestChart(t *testing.T) {
	t.Parallel()
	decoder := kinds(t)
	files, err := filepath.Glob("testdata/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no values in testdata: %v", err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".yaml"), func(t *testing.T) {
			t.Parallel()
			if _, err := helm(t, read(t, name), "lint", "--strict"); err != nil {
				t.Error(err)
			}
			for _, text := range manifests(render(t, read(t, name))) {
				if _, _, err := decoder.Decode([]byte(text), nil, nil); err != nil {
					t.Errorf("%v\n%s", err, text)
				}
			}
		})
	}
}

// TestGuide checks the YAML blocks in docs/kubernetes.md and docs/reference/helm.md. A block must
// be either a valid manifest or valid values for the chart. Only the manifests of Rook are not
// checked, because the test lacks their types.
func TestGuide(t *testing.T) {
	t.Parallel()
	text := read(t, "../../docs/kubernetes.md") + read(t, "../../docs/reference/helm.md")
	// Each piece but the first begins with a block of YAML.
	blocks := strings.Split(text, "\n```yaml\n")[1:]
	if len(blocks) < 5 {
		t.Fatalf("the pages have only %d blocks of YAML", len(blocks))
	}
	decoder := kinds(t)
	for _, block := range blocks {
		block, _, _ = strings.Cut(block, "\n```")
		// A block without apiVersion has values, which render checks against the schema.
		if !strings.Contains(block, "apiVersion:") {
			render(t, block)
			continue
		}
		for _, m := range manifests(block) {
			if _, _, err := decoder.Decode([]byte(m), nil, nil); err != nil && !strings.Contains(m, "ceph.rook.io/v1") {
				t.Errorf("%v\n%s", err, m)
			}
		}
	}
}

// TestSchema checks that the chart's schema refuses wrong values.
func TestSchema(t *testing.T) {
	t.Parallel()
	// The mistakes are a misspelt key, a cluster without hosts, a size without a unit, and two keys
	// that the chart does not have.
	for _, text := range []string{"cluster: {enable: true}", "cluster: {hosts: 0}", "storage: {size: 100}",
		"rootUser: {password: secret}", "replicas: 3"} {
		if _, err := helm(t, text, "template", "ostor"); err == nil || !strings.Contains(err.Error(), "schema") {
			t.Errorf("the schema allows %s: %v", text, err)
		}
	}
}

// TestImageTag checks the image tag and the version label of the pods. By default, the tag is
// latest and the label has the version of the chart. A tag in the values replaces both.
func TestImageTag(t *testing.T) {
	t.Parallel()
	var chart struct{ Version string }
	if err := yaml.Unmarshal([]byte(read(t, chartDir+"/Chart.yaml")), &chart); err != nil {
		t.Fatal(err)
	}
	for tag, want := range map[string]struct{ image, label string }{
		"": {"ostor:latest", chart.Version}, "1.2.3": {"ostor:1.2.3", "1.2.3"},
	} {
		pods := render(t, fmt.Sprintf("image: {tag: %q}", tag))
		if !strings.Contains(pods, want.image) || !strings.Contains(pods, `version: "`+want.label+`"`) {
			t.Errorf("with the tag %q, the pods lack %+v:\n%s", tag, want, pods)
		}
	}
}

// TestValuesExist checks that values.yaml defines every value that a template reads. helm would
// silently treat a misspelt name as empty.
func TestValuesExist(t *testing.T) {
	t.Parallel()
	var values map[string]any
	if err := yaml.Unmarshal([]byte(read(t, chartDir+"/values.yaml")), &values); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(chartDir + "/templates/*")
	if err != nil || len(files) == 0 {
		t.Fatalf("no templates: %v", err)
	}
	for _, file := range files {
		for _, m := range regexp.MustCompile(`\.Values\.([\w.]+)`).FindAllStringSubmatch(read(t, file), -1) {
			// Follow the path, such as backup.enabled, through the nested maps.
			at := values
			for name := range strings.SplitSeq(m[1], ".") {
				value, ok := at[name]
				if !ok {
					t.Errorf("%s reads %s, which values.yaml lacks", file, m[0])
					break
				}
				at, _ = value.(map[string]any)
			}
		}
	}
}
