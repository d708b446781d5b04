//go:build linux

package guide

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/must"
)

// pages are the pages of the manual in which a test must run every block of commands.
var pages = []string{
	"cluster.md",
	"file-systems.md",
	"glusterfs.md",
	"moosefs.md",
	"sizing.md",
	"monitoring.md",
	"denied.md",
	"leaked-key.md",
	"slow.md",
	"reference/metrics.md",
	"proxy.md",
	"reference/proxies.md",
	"upgrade.md",
	"reference/cluster.md",
	"reference/cluster-by-hand.md",
	"reference/configuration.md",
	"reference/upgrades.md",
}

// notRun lists what no test of this package needs to run. Each key is a command or the title of a
// section of the manual, and its value is the reason.
var notRun = map[string]string{
	"CephFS":                                "a line of /etc/fstab, which needs that file system",
	"NFS":                                   "a line of /etc/fstab, which needs that file system",
	"MooseFS":                               "a line of /etc/fstab, which needs that file system",
	"GlusterFS":                             "a line of /etc/fstab, which needs that file system",
	"Fencing":                               "needs Ceph: the row fence of integration/clusterfs runs it",
	"Objects that a repair may have harmed": "needs a harmed object: backup.TestManualFindsWhat040HasHarmed runs it",
}

// steps returns the commands of a section of the manual, for site.do.
//
// A guide must show all output of its commands. A page of the reference may leave the output out,
// and then any output matches.
func steps(t *testing.T, page, title string) (all []transcript.Step) {
	t.Helper()
	for _, section := range transcript.Sections(t, page) {
		if section.Title == title {
			all = append(all, stepsOf(section)...)
		}
	}
	if all == nil {
		t.Fatalf("docs/%s has no commands below %q", page, title)
	}
	for i, st := range all {
		if st.Shown == "" && strings.HasPrefix(page, "reference/") {
			all[i].Shown = anyOutput
		}
	}
	return all
}

// anyOutput matches whatever a command prints.
const anyOutput = "...\n"

// stepsOf returns the commands of all code blocks of a section, except those in notRun.
func stepsOf(section transcript.Section) (all []transcript.Step) {
	for _, block := range section.Blocks {
		all = append(all, commandsOf(block)...)
	}
	return slices.DeleteFunc(all, func(st transcript.Step) bool { return notRun[st.Command] != "" })
}

var (
	// setting matches a block that begins with a line of the configuration file.
	setting = regexp.MustCompile(`^[\w-]+:\s`)
	// commandLine matches one command, with its lines that continue after a backslash.
	commandLine = regexp.MustCompile(`(?m)^(?:.*\\\n)*.+$`)
)

// commandsOf returns the commands of a code block of the manual. The block is a transcript with
// prompts, or has one command in each line, or has settings. For settings, it returns a command
// that appends them to the configuration file.
func commandsOf(block string) (all []transcript.Step) {
	all = transcript.Parse(block)
	if all != nil {
		return all
	}
	if setting.MatchString(block) {
		return []transcript.Step{{Prompt: "#", Command: "cat >>/etc/ostor/ostor.yaml <<END\n" + block + "END"}}
	}
	for _, command := range commandLine.FindAllString(block, -1) {
		all = append(all, transcript.Step{Prompt: "#", Command: command, Shown: anyOutput})
	}
	return all
}

func readPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	must.Succeed(t, err)
	return string(text)
}

// do runs commands of the manual, compares their output with what the manual shows, and returns the
// output. Use s.reader to say which parts may vary, or to wait for an output.
func (s *site) do(all ...transcript.Step) string {
	s.t.Helper()
	return s.reader.Type(all...)
}

var (
	// attributes matches the flag --vstorage-attr, which tells the file system how to replicate the
	// files.
	attributes = regexp.MustCompile(` --vstorage-attr "[^"]*"`)
	// installation matches `apt install`, and captures the names of the Debian packages.
	installation = regexp.MustCompile(`^apt(?:-get)? install(?: [-.]\S+)*(.*)`)
	// server matches the commands that start a server, and so do not exit by themselves.
	server = regexp.MustCompile(`^ostor-(os|ns|s3gw|agentd) `)
)

// byLinks rewrites the commands of the manual to use the program names ostor-ctl and
// ostor-s3-admin, which all releases have. Release 0.2.0 lacks `ostor ctl` and `ostor admin`.
var byLinks = strings.NewReplacer("ostor ctl ", "ostor-ctl ", "ostor admin ", "ostor-s3-admin ",
	"ostor account create ", "ostor-s3-admin create-user -e ")

// typeStep runs a command of the manual on the hosts that its prompt names. "#" and "$" mean the
// first host.
func (s *site) typeStep(st transcript.Step) (out string, err error) {
	s.t.Helper()
	script := transcript.InSession("/run/session", s.adapt(st.Command))

	// If the output is compared with the manual, it must include the standard error.
	if st.Shown != anyOutput {
		script = "exec 2>&1\n" + script
	}
	for _, h := range s.Hosts {
		named := st.Prompt == "each#" || st.Prompt == h.Name+"#"
		// The prompts "#" and "$" are the only ones with a single character.
		byDefault := len(st.Prompt) == 1 && h.Number == 1
		if !named && !byDefault {
			continue
		}
		// A command that starts a server does not exit by itself, so run that command in the
		// background.
		if server.MatchString(st.Command) {
			serve(h, s.home, st.Command)
			continue
		}
		begin := time.Now()
		out, err = h.Try("cd " + s.home + "\n" + script)
		s.t.Logf("%s# %s (%v)\n%s", h.Name, st.Command, time.Since(begin).Round(time.Millisecond), out)
		if err != nil {
			break
		}
	}
	return out, err
}

// adapt rewrites a command of the manual so that it works on the simulated hosts.
func (s *site) adapt(command string) string {
	s.t.Helper()
	if m := installation.FindStringSubmatch(command); m != nil {
		// The hosts share the packages of this machine. So install nothing, and only check that the
		// named packages are installed.
		return "dpkg -s dpkg " + m[1] + " >/dev/null"
	}
	if !s.copies { // This file system does not support the attributes for copies.
		command = attributes.ReplaceAllString(command, "")
	}
	if s.released {
		command = byLinks.Replace(command)
	}
	return s.forMooseFS(command)
}

// TestEveryCommandIsRun fails if the manual has a section with commands that no test runs. A
// section counts as run if the source of a test names its page and its title, or calls FollowPage
// for the page.
func TestEveryCommandIsRun(t *testing.T) {
	t.Parallel()
	var tests strings.Builder
	must.Succeed(t, filepath.WalkDir("..", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, "_test.go") {
			return err
		}
		b, err := os.ReadFile(name)
		tests.Write(b)
		return err
	}))
	for _, page := range pages {
		if strings.Contains(tests.String(), `FollowPage("`+page+`")`) {
			continue
		}
		for _, section := range transcript.Sections(t, page) {
			all := stepsOf(section)
			named := strings.Contains(tests.String(), `"`+page+`", "`+section.Title+`"`)
			// The map notRun has the reason for each section that no test needs to run.
			if len(all) > 0 && !named && notRun[section.Title] == "" {
				t.Errorf("no test runs the commands of %q, %q, for example %s\nTestOneHost is a good place",
					page, section.Title, all[0].Command)
			}
		}
	}
}
