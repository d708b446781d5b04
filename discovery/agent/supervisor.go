package agent

import "cmp"

// Supervisor says what starts the processes of ostor, so that advice fits the place.
type Supervisor int

// The supervisors.
const (
	Shell        Supervisor = iota // a person, or a tool that ostor does not know
	SystemdServe                   // ostor.service of the packages
	SystemdAgent                   // ostor-agentd.service of the packages
	Kubernetes
)

// Restarts says who starts a service without an agent again.
func (s Supervisor) Restarts() string {
	switch s {
	case SystemdServe:
		return "if ostor ends, systemd starts it again"
	case Kubernetes:
		return "if ostor ends, Kubernetes starts it again"
	}
	return "if ostor ends, no other host takes over"
}

// Log says how to read the log of a host. Its name may be "".
func (s Supervisor) Log(host string) string {
	switch s {
	case SystemdServe:
		return "journalctl -u ostor"
	case SystemdAgent:
		return "journalctl -u ostor-agentd, on " + cmp.Or(host, "its host")
	case Kubernetes:
		return "kubectl logs " + cmp.Or(host, "POD")
	}
	return "the output of ostor on " + cmp.Or(host, "its host")
}

// restart says how to start ostor on a host again, whether it has ended or hangs.
func (s Supervisor) restart(host string) string {
	switch s {
	case SystemdServe:
		return "run systemctl restart ostor"
	case SystemdAgent:
		return "run systemctl restart ostor-agentd (on that host)"
	case Kubernetes:
		return "run kubectl delete pod " + cmp.Or(host, "POD") + ", and Kubernetes replaces it"
	}
	return "stop ostor on that host, and start it again"
}

// start is the advice for a store on which nothing runs.
func (s Supervisor) start() string {
	switch s {
	case SystemdServe:
		return "ostor does not run. Start it with systemctl start ostor. If it stops again, look for the cause " +
			"in " + s.Log("")
	case SystemdAgent:
		return "no agent runs. On every host, run systemctl start ostor-agentd"
	case Kubernetes:
		return "no pod serves yet. Run kubectl get pods, and look for the cause in " + s.Log("")
	}
	return "nothing serves this store. Run ostor serve DIR, or start the agents if it is a cluster. If the server " +
		"already runs on another host, ask for the status there"
}

// whileStopped returns the advice to run a command that needs a stopped store.
func (s Supervisor) whileStopped(command string) string {
	switch s {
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
