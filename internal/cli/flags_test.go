package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
)

// TestFlagValues checks that flags are read by package parse: 0100 is decimal, 7d is a duration,
// and yes is true. Wrong values must give its messages.
func TestFlagValues(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"--count 0100 --wait 7d --force=yes": "",
		"--count 1.5":                        `tool: --count: "1.5" is not a whole number`,
		"--wait 3600":                        `tool: --wait: "3600" has no unit`,
		"--force=maybe":                      `tool: --force: "maybe" is neither true nor false`,
		"--help=maybe":                       "tool: --help takes no value",
	} {
		root := &cobra.Command{Use: "tool"}
		work := &cobra.Command{Use: "work", RunE: func(*cobra.Command, []string) error { return nil }}
		count := root.PersistentFlags().Int("count", 0, "")
		wait := work.Flags().Duration("wait", 0, "")
		force := work.Flags().Bool("force", false, "")
		root.AddCommand(work)
		var says strings.Builder
		root.SetErr(&says)
		root.SetArgs(strings.Fields("work " + args))
		typeFlags(root)
		code := execute(t.Context(), root, root.Commands)
		if want != "" {
			if code != ExitUsage || !strings.HasPrefix(says.String(), want) {
				t.Errorf("%s: exit code %d; it prints %q, want %q", args, code, says.String(), want)
			}
			continue
		}
		if code != ExitOK || *count != 100 || *wait != 168*time.Hour || !*force {
			t.Errorf("%s: got %d, %v, %v; it prints %q", args, *count, *wait, *force, says.String())
		}
	}
}

// TestWordAfterSwitch checks that a word such as "false" after a switch is refused. It is allowed
// after "--", and if a file has that name, as the directory "no" has here.
func TestWordAfterSwitch(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("no", 0o700); err != nil {
		t.Fatal(err)
	}
	cmd := &cobra.Command{}
	cmd.Flags().BoolP("new", "n", false, "")
	cmd.Flags().String("region", "", "")
	for line, refused := range map[string]bool{
		"serve --new false": true, "serve dir -n OFF": true, "serve --new=false": false, "serve --new dir": false,
		"serve --region off": false, "serve --new no": false, "serve --new -- false": false,
	} {
		if err := checkSwitches(cmd, strings.Fields(line)); (err != nil) != refused {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

// TestNoFlagEscapes checks that package parse reads the flags of all programs. Each program must
// start through Main, and none may have a kind of flag that parse.Flags leaves to pflag.
func TestNoFlagEscapes(t *testing.T) {
	t.Parallel()
	// escapes matches the kinds of flags that package parse does not read, and the ways to run a
	// command without Main.
	escapes := regexp.MustCompile(`(?m)\.((Bool|Duration|Float\d+|U?[Ii]nt\d*)Slice|StringToInt\d*)(Var)?P?\(|` +
		`Flags\(\)\.(Count|Time)|\.(Count|Time)(Var|P|VarP)\(|\.ExecuteC?\(\)|\.ExecuteContext|^\t"flag"$`)
	programs := 0
	err := filepath.WalkDir("../../cmd", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		b, err := os.ReadFile(name)
		text := string(b)
		if strings.Contains(text, "\nfunc main()") {
			programs++
			if !strings.Contains(text, "cli.Main") {
				t.Errorf("%s does not call cli.Main", name)
			}
		}
		for _, found := range escapes.FindAllString(text, -1) {
			t.Errorf("%s has %s, whose values parse.Flags does not read", name, found)
		}
		return err
	})
	// Demand a minimum number of programs, so that the test cannot pass by finding nothing.
	if err != nil || programs < 9 {
		t.Errorf("found %d programs, %v", programs, err)
	}
}

// TestDayBeginsInZoneOfCaller checks that a date without a time means midnight in the caller's time
// zone, as scripts written for 0.2.0 expect.
func TestDayBeginsInZoneOfCaller(t *testing.T) {
	t.Parallel()
	// Each zone comes with the hour, in UTC, at which its day begins.
	for zone, hour := range map[*time.Location]int{time.UTC: 0, time.FixedZone("", -5*3600): 5} {
		got, err := ParseTime("at", "2026-12-25", time.Now().In(zone))
		if want := time.Date(2026, 12, 25, hour, 0, 0, 0, time.UTC); err != nil || !got.Equal(want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	}
}
