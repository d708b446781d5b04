package health

import (
	"cmp"
	"strings"

	"ostor/internal/text/escape"
)

// Environment describes where the operator will follow the advice, so that its commands work there.
type Environment struct {
	Supervisor Supervisor
	Dir        string // the directory of the store; if it is empty, commands show the word DIR

	// Spell returns how one of ostor's own commands, such as "ostor ctl fsck", must be written in a
	// shell of this host. Spell is given only the name of the command, never one of its arguments.
	// If Spell is nil, commands are written as in the manual.
	Spell func(command string) string
}

// Command returns a command line that is safe to paste. name is the constant beginning, such as
// "ostor cluster remove". Each argument is quoted if a shell needs that.
func (env Environment) Command(name string, args ...string) string {
	if env.Spell != nil {
		name = env.Spell(name)
	}
	words := []string{name}
	for _, arg := range args {
		words = append(words, escape.Word(arg))
	}
	return strings.Join(words, " ")
}

// OnStore is like Command, but it inserts the directory of the store as the first argument.
func (env Environment) OnStore(name string, args ...string) string {
	return env.Command(name, append([]string{cmp.Or(env.Dir, "DIR")}, args...)...)
}

// recorded adapts a command line that another process has recorded on the mount. It applies Spell
// to the name of the command. The arguments are quoted already, and stay as they are.
func (env Environment) recorded(line string) string {
	// The first two words, such as "ostor backup", are the name of the command.
	words := strings.SplitN(line, " ", 3)
	if len(words) < 3 || words[0] != "ostor" {
		return line
	}
	return env.Command(words[0]+" "+words[1]) + " " + words[2]
}

// store returns the quoted directory of the store, for use in a sentence.
func (env Environment) store() string { return escape.Word(cmp.Or(env.Dir, "DIR")) }

// Supervisor says what starts the processes of ostor, so that advice fits the environment.
type Supervisor int

// The supervisors.
const (
	Shell        Supervisor = iota // a person, or a tool that ostor does not know
	SystemdServe                   // the unit ostor.service, which ostor's packages install
	SystemdAgent                   // the unit ostor-agentd.service, which ostor's packages install
	Kubernetes
)

// Restarts returns a sentence that says who restarts ostor on a host without an agent.
func (s Supervisor) Restarts() string {
	switch s {
	case SystemdServe:
		return "if ostor ends, systemd starts it again"
	case Kubernetes:
		return "if ostor ends, Kubernetes starts it again"
	}
	return "if ostor ends, no other host takes over"
}

// Log returns the words that say how to read the log of a host. host is its name, or "" if that is
// not known.
func (s Supervisor) Log(host string) string {
	switch s {
	case SystemdServe:
		return "journalctl -u ostor"
	case SystemdAgent:
		return "journalctl -u ostor-agentd, on " + cmp.Or(host, "its host")
	case Kubernetes:
		return Environment{}.Command("kubectl logs", cmp.Or(host, "POD"))
	}
	return "the output of ostor on " + cmp.Or(host, "its host")
}

// Restart returns the advice on how to restart ostor on a host, whether ostor has ended or hangs.
// host is its name, or "" if that is not known.
func (env Environment) Restart(host string) string {
	switch env.Supervisor {
	case SystemdServe:
		return "run systemctl restart ostor"
	case SystemdAgent:
		return "run systemctl restart ostor-agentd (on that host)"
	case Kubernetes:
		return "run " + env.Command("kubectl delete pod", cmp.Or(host, "POD")) + ", and Kubernetes replaces it"
	}
	return "stop ostor on that host, and start it again"
}

// start returns the advice for a store on which nothing runs.
func (env Environment) start() string {
	const unnamedHost = ""
	switch env.Supervisor {
	case SystemdServe:
		return "ostor does not run. Start it with systemctl start ostor. If it stops again, look for the cause " +
			"in " + env.Supervisor.Log(unnamedHost)
	case SystemdAgent:
		return "no agent runs. On every host, run systemctl start ostor-agentd"
	case Kubernetes:
		return "no pod serves yet. Run kubectl get pods, and look for the cause in " + env.Supervisor.Log(unnamedHost)
	}
	return "nothing serves this store. Run " + env.OnStore("ostor serve") + ", or start the agents if it is a " +
		"cluster. If the server already runs on another host, ask for the status there"
}

// whileStopped returns the advice to run a command that needs a stopped store.
func (env Environment) whileStopped(command string) string {
	switch env.Supervisor {
	case SystemdServe:
		return "run systemctl stop ostor, then " + command + ", then systemctl start ostor"
	case SystemdAgent:
		return "stop all hosts with systemctl stop ostor-agentd. On one host, run " + command +
			". Then start all hosts with systemctl start ostor-agentd"
	case Kubernetes:
		return "scale ostor to 0 pods. In a pod that mounts its volume, run " + command + ". Then scale ostor up again"
	}
	return "stop ostor, run " + command + ", and start ostor again"
}

// acceptMount returns the advice on how to accept the risk of an unsafe mount.
func (env Environment) acceptMount(host string) string {
	const line = "add the line accept-unsafe-mount: true to /etc/ostor/ostor.yaml"
	switch env.Supervisor {
	case SystemdServe:
		return line + ", and run systemctl restart ostor"
	case SystemdAgent:
		return line + " on " + cmp.Or(host, "each of these hosts") + ", and run systemctl restart ostor-agentd there"
	case Kubernetes:
		return "upgrade the Helm release with the value settings.accept-unsafe-mount=true"
	}
	return "start ostor with --accept-unsafe-mount, or with OSTOR_ACCEPT_UNSAFE_MOUNT=true"
}
