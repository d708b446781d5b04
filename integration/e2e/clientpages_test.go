//go:build linux

package e2e

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// large are pages whose clients are not installed for all tests, because they are large.
var large = map[string]string{"terraform": "OpenTofu", "javascript": "npm"}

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
		if name == "README" { // it has no commands
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if large[name] != "" && os.Getenv("OSTOR_CLIENTS") == "" {
				t.Skipf("needs %s: run `make clients`", large[name])
			}
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			s := serveSite(t)
			// As a reader does, put in the address and the keys.
			s.follow(t, strings.NewReplacer("127.0.0.1:9000", s.host(t), "YOUR_ACCESS_KEY", s.access,
				"YOUR_SECRET_KEY", s.secret).Replace(string(b)))
		})
	}
}

// fences finds the code of a page, with its language.
var fences = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")

// fileName finds the name of a file in the sentence in front of its text.
var fileName = regexp.MustCompile("into `([^`]+)`:\n\n$")

// follow does what a page says.
func (s *site) follow(t *testing.T, page string) {
	t.Helper()
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// The page calls these files yours.
	if err := os.Mkdir(filepath.Join(dir, "photos"), 0o700); err != nil {
		t.Fatal(err)
	}
	write("photo.jpg", strings.Repeat("p", 1234))
	write("photos/beach.jpg", strings.Repeat("b", 1234))

	script, commands := "", []string{}
	shown := map[int]string{} // by command
	found := fences.FindAllStringSubmatchIndex(page, -1)
	if strings.Count(page, "```") != 2*len(found) || len(found) == 0 {
		t.Errorf("%d blocks of code have a language, and others have none", len(found))
	}
	for _, m := range found {
		before, language, text := page[:m[0]], page[m[2]:m[3]], page[m[4]:m[5]]
		switch name := fileName.FindStringSubmatch(before); {
		case language == "sh":
			script += text + "printf '\\036'\n"
			commands = append(commands, text)
		case language == "text" && len(commands) > 0:
			shown[len(commands)-1] = text
		case name != nil:
			write(strings.TrimPrefix(name[1], "~/"), text)
		default:
			t.Errorf("nothing says what to do with this code:\n%s", text)
		}
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-e", "-c", script)
	cmd.Dir, cmd.Env = dir, clientEnvironment(t, dir)
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	err := cmd.Run()
	printed := strings.Split(out.String(), "\036")
	if err != nil {
		t.Fatalf("%v\n%s\n%s%s", err, commands[min(len(printed), len(commands))-1], printed[len(printed)-1], &errOut)
	}
	for i, want := range shown {
		if !matches(want, printed[i]) {
			t.Errorf("%s\nprinted\n%s\nThe page shows\n%s", commands[i], printed[i], want)
		}
	}
}

var times = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d(:\d\d(\.\d+)?)?`)

// matches compares what a page shows with what a command printed. Times may differ. A line with
// three dots stands for any lines.
func matches(shown, printed string) bool {
	pattern := regexp.QuoteMeta(times.ReplaceAllString(shown, "TIME"))
	pattern = strings.ReplaceAll(pattern, regexp.QuoteMeta("...\n"), "(?s:.*)")
	return regexp.MustCompile("^" + pattern + "$").MatchString(times.ReplaceAllString(printed, "TIME"))
}

// clientEnvironment is that of a user without any settings. Go gets its modules as from the
// internet, but in the versions that ostor itself uses.
func clientEnvironment(t *testing.T, home string) []string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOROOT", "GOMODCACHE", "GOCACHE", "GOPROXY").Output()
	if err != nil {
		t.Fatal(err)
	}
	env := strings.Split(string(out), "\n")
	proxy := httptest.NewServer(modules(t, env[1]))
	t.Cleanup(proxy.Close)
	path := "/usr/bin:/bin:" + env[0] + "/bin:" + os.Getenv("OSTOR_BIN")
	if tofu := os.Getenv("OSTOR_CLIENTS"); tofu != "" { // the directory of OpenTofu
		path += ":" + tofu
	}
	return []string{"PATH=" + path, "LANG=C.UTF-8", "HOME=" + home,
		"TMPDIR=" + t.TempDir(), "AWS_EC2_METADATA_DISABLED=true", "GOMODCACHE=" + env[1], "GOCACHE=" + env[2],
		"GOPROXY=" + proxy.URL + "," + env[3], "GOSUMDB=off", "GOTOOLCHAIN=local"}
}

// modules serves the modules in the cache of Go. It knows only those versions that go.mod names.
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
