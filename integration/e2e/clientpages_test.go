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

// large has the pages in docs/clients whose clients only `make clients` installs. Each page's
// function returns the environment variables that its client needs with the directory home.
var large = map[string]func(t *testing.T, home string) []string{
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
		// README has no commands. TestClientInBrowser and TestCyberduckPage test the other two
		// pages.
		if name == "README" || name == "browser" || name == "cyberduck" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home := t.TempDir()
			var env []string
			if with := large[name]; with != nil {
				env = with(t, home)
			}
			page := onServe(t).clientPage(t, name)
			readPage(t, page, home).run(t, home, env)
		})
	}
}

// clientPage returns a page as a reader uses it: with the address and the keys of the store.
func (s *remote) clientPage(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile("../../docs/clients/" + name + ".md")
	if err != nil {
		t.Fatal(err)
	}
	return strings.NewReplacer("127.0.0.1:9000", s.host(t), "YOUR_ACCESS_KEY", s.access,
		"YOUR_SECRET_KEY", s.secret).Replace(string(b))
}

// fences matches a fenced code block of a page, and its language.
var fences = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")

// fileName matches the end of a sentence that names the file into which the next block belongs.
var fileName = regexp.MustCompile("into `([^`]+)`:\n\n$")

// pageCommands are the blocks of commands on a page.
type pageCommands struct {
	commands []string
	shown    map[int]string // the output that the page shows, by the number of the block
}

// readPage writes the files of a page into dir, and returns its commands.
func readPage(t *testing.T, page, dir string) pageCommands {
	t.Helper()
	write := func(name, text string) {
		t.Helper()
		writeClientFile(t, filepath.Join(dir, name), text)
	}
	// Create the files that the pages assume their reader to have.
	write("photo.jpg", strings.Repeat("p", 1234))
	write("photos/beach.jpg", strings.Repeat("b", 1234))

	commands := []string{}
	shown := map[int]string{}
	found := fences.FindAllStringSubmatchIndex(page, -1)
	if strings.Count(page, "```") != 2*len(found) || len(found) == 0 {
		t.Errorf("%d blocks of code have a language, and others have none", len(found))
	}
	for _, m := range found {
		before := page[:m[0]]
		language := page[m[2]:m[3]]
		text := page[m[4]:m[5]]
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

// writeClientFile writes a file and its directories.
func writeClientFile(t *testing.T, name, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// shell returns a shell that runs all commands of the page, and prints a record separator after
// each block. env overrides variables of clientEnvironment. The shell and its children end with the
// test.
func (p pageCommands) shell(t *testing.T, home string, env []string) *exec.Cmd {
	t.Helper()
	const end = "printf '\\036'\n"
	cmd := exec.CommandContext(t.Context(), "bash", "-e", "-c", strings.Join(p.commands, end)+end)
	cmd.Dir = home
	cmd.Env = append(clientEnvironment(t, home), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// run runs the commands, and compares what they print.
func (p pageCommands) run(t *testing.T, home string, env []string) {
	t.Helper()
	commands := p.commands
	shown := p.shown
	cmd := p.shell(t, home, env)
	var out, errOut bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errOut
	err := cmd.Run()
	printed := strings.Split(out.String(), "\036")
	if err != nil {
		t.Fatalf("%v\n%s\n%s%s", err, commands[min(len(printed), len(commands))-1], printed[len(printed)-1], &errOut)
	}
	for i, want := range shown {
		if _, ok := transcript.Match(want, printed[i]); !ok {
			t.Errorf("%s\nprinted\n%s\nThe page shows\n%s", commands[i], printed[i], want)
		}
	}
}

// clientEnvironment returns the environment of a user who has no settings. Go downloads its modules
// from a local proxy, which has the versions that ostor itself uses.
func clientEnvironment(t *testing.T, home string) []string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOROOT", "GOMODCACHE", "GOCACHE", "GOPROXY").Output()
	if err != nil {
		t.Fatal(err)
	}
	env := strings.Split(string(out), "\n")
	proxy := httptest.NewServer(modules(t, env[1]))
	t.Cleanup(proxy.Close)
	path := "/usr/bin:/bin:" + env[0] + "/bin:" + string(programs(t))
	return []string{"PATH=" + path, "LANG=C.UTF-8", "HOME=" + home,
		"TMPDIR=" + t.TempDir(), "AWS_EC2_METADATA_DISABLED=true", "GOMODCACHE=" + env[1], "GOCACHE=" + env[2],
		"GOPROXY=" + proxy.URL + "," + env[3], "GOSUMDB=off", "GOTOOLCHAIN=local"}
}

// modules returns a Go module proxy that serves Go's module cache. It knows only the versions that
// go.mod names.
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
