package hosts

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"syscall"
)

// serviceUser is the user ostor, as whom the units run.
type serviceUser syscall.Credential

// checkInstallation makes sure that this process can start the units, and returns their user.
func checkInstallation(ctx context.Context) (*serviceUser, error) {
	if os.Geteuid() != 0 {
		return nil, refuse("run this command as root, because it starts services")
	}
	if !agentUnit.isInstalled(ctx) || !replicaUnit.isInstalled(ctx) {
		return nil, refuse("systemd does not run here, or lacks the units %s and %s: install the package of ostor. "+
			"For other supervisors, see \"Without the configuration service\" in docs/reference/cluster.md",
			agentUnit, replicaUnit)
	}
	u, err := user.Lookup("ostor")
	if err != nil {
		return nil, refuse("this host has no user ostor: run systemd-sysusers ostor.conf")
	}
	// Convert the user's id, its primary group and its other groups to numbers, in that order.
	groups, err := u.GroupIds()
	var ids []uint32
	for _, text := range append([]string{u.Uid, u.Gid}, groups...) {
		id, malformed := strconv.ParseUint(text, 10, 32)
		ids = append(ids, uint32(id))
		err = errors.Join(err, malformed)
	}
	return &serviceUser{Uid: ids[0], Gid: ids[1], Groups: ids[2:]}, err
}

// lacks reports whether test(1) with the option right, such as -r, fails for the user. It runs the
// program as that user, because the modes of files are not enough: a mount can admit only root.
func (u *serviceUser) lacks(ctx context.Context, right, path string) bool {
	cmd := exec.CommandContext(ctx, "test", right, path)
	cmd.Env = []string{}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: (*syscall.Credential)(u)}
	_, failed := errors.AsType[*exec.ExitError](cmd.Run())
	return failed
}
