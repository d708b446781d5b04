// Package chart tests the Helm chart in contrib/helm with the library of Helm. `make chart` runs
// it.
//
// It has a go.mod of its own, so that ostor does not depend on Helm. A large part of Helm is
// client-go, which talks to clusters. Templates are rendered without a cluster, so the directory
// clientgo replaces it with the few types that Helm names. This makes the build four times as fast.
package chart

import (
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"
)

const chartDir = "../../contrib/helm/ostor"

// The files with alerts are links, which Helm mentions each time.
func init() { slog.SetLogLoggerLevel(slog.LevelWarn) }

// kinds are all kinds of objects in the manifests. They come from k8s.io/api and from the
// Prometheus operator.
func kinds(t *testing.T) runtime.Decoder {
	t.Helper()
	all := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{scheme.AddToScheme, monitoringv1.AddToScheme} {
		if err := add(all); err != nil {
			t.Fatal(err)
		}
	}
	return serializer.NewCodecFactory(all, serializer.EnableStrict).UniversalDeserializer()
}

// manifests splits a file with several YAML documents.
func manifests(text string) (all []string) {
	for part := range strings.SplitSeq("\n"+text, "\n---") {
		var content any
		if yaml.Unmarshal([]byte(part), &content) != nil || content != nil { // malformed ones fail later
			all = append(all, part)
		}
	}
	return all
}

// render returns the rendered files of the chart by their names.
func render(t *testing.T, values map[string]any) map[string]string {
	t.Helper()
	c, err := loader.Load(chartDir)
	if err != nil {
		t.Fatal(err)
	}
	all, err := util.ToRenderValues(c, values, common.ReleaseOptions{Name: "ostor", Namespace: "storage", Revision: 1,
		IsInstall: true}, common.DefaultCapabilities)
	if err != nil {
		t.Fatal(err) // also when the values do not fit the schema
	}
	files, err := engine.Engine{Strict: true}.Render(c, all)
	if err != nil {
		t.Fatal(err)
	}
	return files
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
			values, err := common.ReadValuesFile(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range lint.RunAll(chartDir, values, "storage").Messages {
				if !strings.Contains(m.Error(), "icon is recommended") {
					t.Error(m)
				}
			}
			rendered := render(t, values)
			for _, file := range slices.Sorted(maps.Keys(rendered)) {
				if strings.HasSuffix(file, ".txt") {
					t.Logf("%s", rendered[file])
					continue
				}
				for _, text := range manifests(rendered[file]) {
					if _, _, err := decoder.Decode([]byte(text), nil, nil); err != nil {
						t.Errorf("%s: %v\n%s", file, err, text)
					}
				}
			}
		})
	}
}

// TestGuide checks the YAML in docs/kubernetes.md: manifests, and values for the chart. Only the
// types of Rook are unknown here.
func TestGuide(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../docs/kubernetes.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.Split(string(text), "\n```yaml\n")[1:]
	if len(blocks) < 5 {
		t.Fatalf("the guide has only %d blocks of YAML", len(blocks))
	}
	decoder := kinds(t)
	for _, block := range blocks {
		block, _, _ = strings.Cut(block, "\n```")
		if !strings.Contains(block, "apiVersion:") {
			values, err := common.ReadValues([]byte(block))
			if err != nil {
				t.Fatalf("%v\n%s", err, block)
			}
			render(t, values)
			continue
		}
		for _, m := range manifests(block) {
			if _, _, err := decoder.Decode([]byte(m), nil, nil); err != nil && !strings.Contains(m, "ceph.rook.io/v1") {
				t.Errorf("%v\n%s", err, m)
			}
		}
	}
}

// TestSchema has values that helm must refuse.
func TestSchema(t *testing.T) {
	t.Parallel()
	c, err := loader.Load(chartDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"cluster: {enable: true}", "cluster: {hosts: 0}", "storage: {size: 100}",
		"rootUser: {password: secret}", "replicas: 3"} {
		values, err := common.ReadValues([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := util.ToRenderValues(c, values, common.ReleaseOptions{}, nil); err == nil {
			t.Errorf("the schema allows %s", text)
		}
	}
}

// TestImageTag checks that pods run the tag latest and show the version of the chart, unless the
// values name a tag.
func TestImageTag(t *testing.T) {
	t.Parallel()
	c, err := loader.Load(chartDir)
	if err != nil {
		t.Fatal(err)
	}
	for tag, want := range map[string]struct{ image, label string }{
		"": {"ostor:latest", c.Metadata.Version}, "1.2.3": {"ostor:1.2.3", "1.2.3"},
	} {
		pods := render(t, map[string]any{"image": map[string]any{"tag": tag}})["ostor/templates/pods.yaml"]
		if !strings.Contains(pods, want.image) || !strings.Contains(pods, `version: "`+want.label+`"`) {
			t.Errorf("with the tag %q, the pods lack %+v:\n%s", tag, want, pods)
		}
	}
}
