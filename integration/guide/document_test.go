//go:build linux

package guide

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// pages are the pages of the manual whose commands these tests run. No two of their sections have
// the same title.
var pages = []string{"cluster", "reference/cluster-by-hand", "reference/configuration", "file-systems", "monitoring",
	"proxy", "upgrade"}

// notRun has the commands and sections that no test in this folder can run, with the reason.
var notRun = map[string]string{
	"ceph fs set NAME session_timeout 30": "needs CephFS: integration/clusterfs/ceph.sh runs it there",
	"From 0.4.0":                          "needs a harmed object: backup.TestManualFindsWhat040HasHarmed runs it",
	"Set up a cluster":                    "needs systemd: packages.TestThreeHosts runs it",
	"See the hosts":                       "needs systemd: packages.TestThreeHosts runs it",
	"Remove a host":                       "needs systemd: packages.TestThreeHosts runs it",
	"Turn a single host into a cluster":   "needs systemd: packages.TestSingleHostBecomesCluster runs it",
	"Add the console and an operator":     "needs systemd: packages.TestBothWays runs it",
	"HAProxy with HTTPS":                  "needs certbot: packages.TestHTTPSByProxy runs it",
	"Caddy":                               "needs certbot: packages.TestHTTPSByProxy runs it",
	"Traefik":                             "needs certbot: packages.TestHTTPSByProxy runs it",
	"Live view":                           "needs clients at work: e2e.TestMonitoring runs it",
	"Prometheus":                          "needs Prometheus: e2e.TestMonitoring runs it",
}

// step is a command of the manual.
type step struct {
	host    int // of its prompt; 1 if that names none
	command string
}

// eachHost is the host of a step with the prompt each#.
const eachHost = 0

// steps returns all commands of a section of the manual that tests can run.
func steps(t *testing.T, section string) []step {
	t.Helper()
	all := readManual(t)[section]
	if len(all) == 0 {
		t.Fatalf("the manual has no section %q with commands", section)
	}
	return all
}

// blocks finds the blocks of a document: fenced ones, and indented ones.
var blocks = regexp.MustCompile("(?ms:^```.*?^```$)|(?m:^    .*\n)+")

func readPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page + ".md")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// readManual returns the commands of all pages by section.
func readManual(t *testing.T) map[string][]step {
	t.Helper()
	all := map[string][]step{}
	for _, page := range pages {
		for _, part := range strings.Split("\n#"+readPage(t, page), "\n## ")[1:] {
			section, body, _ := strings.Cut(part, "\n")
			if all[section] != nil {
				t.Fatalf("two pages have a section %q", section)
			}
			for _, block := range blocks.FindAllString(body, -1) {
				for _, st := range commandsOf(block) {
					if notRun[st.command] == "" && notRun[section] == "" {
						all[section] = append(all[section], st)
					}
				}
			}
		}
	}
	return all
}

var prompt = regexp.MustCompile(`^(?:host(\d)|(each))?[#$] `)

// commandsOf returns the commands of a block. If they have prompts, the other lines are
// here-documents. A block of YAML is a part of the configuration file.
func commandsOf(block string) (all []step) {
	if text, found := strings.CutPrefix(block, "```yaml\n"); found {
		return []step{{1, "cat >>/etc/ostor/ostor.yaml <<END\n" + strings.TrimSuffix(text, "```") + "END"}}
	}
	prompts := false
	for line := range strings.Lines(block) {
		line = strings.TrimPrefix(strings.TrimSuffix(line, "\n"), "    ")
		last := len(all) - 1
		switch m := prompt.FindStringSubmatch(line); {
		case strings.HasPrefix(line, "```"):
		case m != nil:
			prompts = true
			st := step{host: 1, command: line[len(m[0]):]}
			if m[1] != "" {
				st.host = int(m[1][0] - '0')
			} else if m[2] != "" {
				st.host = eachHost
			}
			all = append(all, st)
		case prompts, last >= 0 && strings.HasSuffix(all[last].command, `\`):
			all[last].command += "\n" + line
		default:
			all = append(all, step{host: 1, command: line})
		}
	}
	return all
}

// TestEveryCommandIsRun fails when the manual has a section with commands that no test runs. A test
// names a section to run all its commands.
func TestEveryCommandIsRun(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	tests := ""
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		tests += string(b)
	}
	for section, all := range readManual(t) {
		if !strings.Contains(tests, `"`+section+`"`) {
			t.Errorf("no test runs the commands of the section %q, for example %s\n"+
				"TestOneHost is a good place", section, all[0].command)
		}
	}
}
