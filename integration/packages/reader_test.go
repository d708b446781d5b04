//go:build linux

package packages

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/rig"
	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/must"
)

// reader returns a reader that follows pages of the manual on this machine.
func (m *machine) reader() *transcript.Reader {
	return newReader(m.t, func() []*machine { return []*machine{m} })
}

// reader returns a reader that follows pages of the manual on the hosts of the fleet, including
// hosts that are added later.
func (s *fleet) reader() *transcript.Reader {
	return newReader(s.T, func() []*machine { return s.hosts })
}

// newReader returns a reader that runs each command of the manual where its prompt says:
//   - "$" is the user's own computer.
//   - "#" is root on the first running machine.
//   - "hostN#" is root on machine number N.
//   - "each#" is root on all running machines. The output is that of the last machine.
func newReader(t *testing.T, machines func() []*machine) *transcript.Reader {
	home := t.TempDir()
	// This file keeps the variables and the directory of root's shell between the commands.
	state := "/root/.session-" + strconv.FormatInt(time.Now().UnixNano(), 36)
	return transcript.NewReader(t, func(s transcript.Step) (out string, err error) {
		var chosen []*machine
		for i, m := range machines() {
			running := m.Pid != 0
			namesOneHost := strings.HasPrefix(s.Prompt, "host")
			addressed := !namesOneHost || s.Prompt == fmt.Sprintf("host%d#", i+1)
			if running && addressed {
				chosen = append(chosen, m)
			}
		}
		switch {
		case chosen == nil:
			return "", fmt.Errorf("no machine runs for the prompt %s", s.Prompt)
		case s.Prompt == "$":
			return chosen[0].onClient(home, s.Command)
		case s.Prompt == "#":
			chosen = chosen[:1]
		}
		script := rig.Quote(transcript.InSession(state, s.Command))
		for _, m := range chosen {
			out, err = m.Try("exec bash -ec " + script)
			if err != nil {
				break
			}
		}
		return out, err
	})
}

// onClient runs a command as on a user's computer. The command uses the network of the machine, but
// the programs of the system that runs the test, and those in the repository's bin directory.
func (m *machine) onClient(home, command string) (string, error) {
	bin, err := filepath.Abs("../../bin")
	must.Succeed(m.t, err)
	ctx, cancel := context.WithTimeout(context.Background(), rig.Timeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(m.Pid), "--net",
		"bash", "-ec", transcript.InSession(home+"/.session", command))
	shell.Dir = home
	shell.WaitDelay = time.Minute
	shell.Env = []string{"PATH=/usr/bin:" + bin, "HOME=" + home, "LANG=C.UTF-8", "AWS_EC2_METADATA_DISABLED=true"}
	out, err := shell.CombinedOutput()
	return string(out), err
}
