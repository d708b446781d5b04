//go:build linux

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"ostor/integration/internal/transcript"
)

// largeClients lists the pages of docs/clients whose clients are so large that only `make clients`
// installs them. Each function prepares its client in home, the home directory of the test's user,
// and returns the environment variables that the client needs.
var largeClients = map[string]func(t *testing.T, home string) []string{
	"terraform": withTofu, "terraform-buckets": withTofu, "javascript": withNPM, "deltalake": withArrow,
}

// TestClientPages does what the pages in docs/clients say: it writes their files, and runs their
// commands in one shell for each page. Commands must print what the page shows.
func TestClientPages(t *testing.T) {
	t.Parallel()
	pages, err := filepath.Glob("../../docs/clients/*.md")
	if err != nil || len(pages) < 5 {
		t.Fatalf("only the pages %q, %v", pages, err)
	}
	for _, file := range pages {
		name := strings.TrimSuffix(filepath.Base(file), ".md")
		// The README has no commands. TestClientInBrowser and TestCyberduckPage test the pages
		// "browser" and "cyberduck".
		if name == "README" || name == "browser" || name == "cyberduck" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home := t.TempDir()
			var env []string
			if with := largeClients[name]; with != nil {
				env = with(t, home)
			}
			page := onServe(t).clientPage(t, name)
			readPage(t, page, home).run(t, home, env)
		})
	}
}

// clientPage returns the text of a page in docs/clients. The address and the keys of the store are
// filled in, as a reader would do it.
func (s *remote) clientPage(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile("../../docs/clients/" + name + ".md")
	if err != nil {
		t.Fatal(err)
	}
	return strings.NewReplacer("127.0.0.1:9000", s.host(t), "YOUR_ACCESS_KEY", s.access,
		"YOUR_SECRET_KEY", s.secret).Replace(string(b))
}

// fences matches a fenced code block in Markdown. Its groups are the language and the code.
var fences = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")

// fileName matches the end of a sentence that tells the reader to write the next code block into a
// file. Its group is the name of the file.
var fileName = regexp.MustCompile("into `([^`]+)`:\n\n$")

// pageCommands has the blocks of shell commands on a page of the manual.
type pageCommands struct {
	commands []string

	// shown has the output that the page shows below a block, by the block's index in commands.
	shown map[int]string
}

// readPage goes through the code blocks of a page of the manual, whose Markdown is page. It writes
// the blocks that are files into dir, and returns the blocks that are shell commands, with the
// output that the page shows for them.
func readPage(t *testing.T, page, dir string) pageCommands {
	t.Helper()
	write := func(name, text string) {
		t.Helper()
		writeClientFile(t, filepath.Join(dir, name), text)
	}
	// The page assumes that the reader already has these files.
	write("photo.jpg", strings.Repeat("p", 1234))
	write("photos/beach.jpg", strings.Repeat("b", 1234))

	commands := []string{}
	shown := map[int]string{}
	found := fences.FindAllStringSubmatchIndex(page, -1)
	if strings.Count(page, "```") != 2*len(found) || len(found) == 0 {
		t.Errorf("%d blocks of code have a language, and others have none", len(found))
	}
	for _, offsets := range found {
		// offsets has the start and the end of the whole block, and of each group of the pattern.
		before := page[:offsets[0]]
		language := page[offsets[2]:offsets[3]]
		text := page[offsets[4]:offsets[5]]
		switch name := fileName.FindStringSubmatch(before); {
		case language == "sh":
			commands = append(commands, text)
		case language == "text" && len(commands) > 0:
			shown[len(commands)-1] = text
		case name != nil:
			write(strings.TrimPrefix(name[1], "~/"), text)
		default:
			t.Errorf("nothing says what to do with this code:\n%s", text)
		}
	}
	return pageCommands{commands, shown}
}

// writeClientFile writes a file, and creates its parent directories if they are missing.
func writeClientFile(t *testing.T, name, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// shell returns a shell that runs all blocks of commands, and prints an ASCII record separator
// after each block. The variables in env override those of clientEnvironment. The shell and its
// children are killed when the test ends.
func (p pageCommands) shell(t *testing.T, home string, env []string) *exec.Cmd {
	t.Helper()
	const end = "printf '\\036'\n"
	cmd := exec.CommandContext(t.Context(), "bash", "-e", "-c", strings.Join(p.commands, end)+end)
	cmd.Dir = home
	cmd.Env = append(clientEnvironment(t, home), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	// The negative pid addresses the shell's whole process group.
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// run runs the commands, and checks that they print what the page shows.
func (p pageCommands) run(t *testing.T, home string, env []string) {
	t.Helper()
	cmd := p.shell(t, home, env)
	var out, errOut bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errOut
	err := cmd.Run()
	// The shell prints an ASCII record separator after each block that has succeeded. After a
	// failure, the last piece of the output therefore belongs to the failed block.
	printed := strings.Split(out.String(), "\036")
	if err != nil {
		// The call of min covers a shell that has failed after its last block.
		failed := p.commands[min(len(printed), len(p.commands))-1]
		t.Fatalf("%v\n%s\n%s%s", err, failed, printed[len(printed)-1], &errOut)
	}
	for i, want := range p.shown {
		if _, ok := transcript.Match(want, printed[i]); !ok {
			t.Errorf("%s\nprinted\n%s\nThe page shows\n%s", p.commands[i], printed[i], want)
		}
	}
}

// clientEnvironment returns the environment of a user without any settings. The go command gets its
// modules from a local proxy first, which offers the versions that ostor itself uses.
func clientEnvironment(t *testing.T, home string) []string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOROOT", "GOMODCACHE", "GOCACHE", "GOPROXY").Output()
	if err != nil {
		t.Fatal(err)
	}
	values := strings.Split(string(out), "\n")
	goRoot := values[0]
	moduleCache := values[1]
	buildCache := values[2]
	usualProxy := values[3]

	proxy := httptest.NewServer(modules(t, moduleCache))
	t.Cleanup(proxy.Close)
	path := "/usr/bin:/bin:" + goRoot + "/bin:" + string(programs(t))
	return []string{"PATH=" + path, "LANG=C.UTF-8", "HOME=" + home,
		"TMPDIR=" + t.TempDir(), "AWS_EC2_METADATA_DISABLED=true", "GOMODCACHE=" + moduleCache, "GOCACHE=" + buildCache,
		"GOPROXY=" + proxy.URL + "," + usualProxy, "GOSUMDB=off", "GOTOOLCHAIN=local"}
}

// modules returns a Go module proxy that serves the files in Go's module cache. It knows only the
// modules in ostor's go.mod, and lists only the version that go.mod names.
func modules(t *testing.T, cache string) http.Handler {
	t.Helper()
	mod, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	files := http.FileServer(http.Dir(filepath.Join(cache, "cache/download")))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		module, file, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/@v/")
		version := regexp.MustCompile(`\s` + regexp.QuoteMeta(module) + ` (v\S+)`).FindSubmatch(mod)
		switch {
		case version == nil || file == "":
			http.NotFound(w, r)
		case file == "list":
			_, _ = w.Write(version[1])
		case strings.HasSuffix(file, ".info"):
			_, _ = fmt.Fprintf(w, `{"Version":%q}`, strings.TrimSuffix(file, ".info"))
		default:
			files.ServeHTTP(w, r)
		}
	})
}
