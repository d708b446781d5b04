package health

import (
	"fmt"
	"slices"
	"strings"

	"ostor/internal/cluster"
)

var filesLost = Row[*Service]{
	Info: Info{ID: "files-lost", State: Down, Meaning: "The directory of a server is missing, or is an older copy."},
	Find: func(f *Facts) []*Service { return where(f.Services, is(FilesLost)) },
	Report: func(f *Facts, s *Service) Finding {
		env := f.Env
		id := s.ID.String()
		advice := "mount the directory of the service, or put a complete copy back. If you can do neither, "
		if s.ID.Type() == cluster.TypeName {
			restore := env.OnStore("ostor ctl restore", "--service", id, "--backup-dir", "NAMES")
			advice += env.whileStopped(restore+", then "+env.rebuild()) +
				". Replace NAMES with the directory of your name backups. docs/reference/repair.md has other ways"
		} else {
			advice += env.whileStopped(env.rebuild()) +
				". If the whole directory is gone, give up the objects that it held with " +
				env.OnStore("ostor ctl accept-loss", "--service", id)
		}
		return Finding{What: fmt.Sprintf("the files of service %s are lost: %s", id, s.Evidence), Advice: advice}
	},
}

var serversNew = Row[[]*Service]{
	Info: Info{ID: "servers-new", State: Degraded, MayBeDown: true, Fleeting: true,
		Meaning: "Servers that were added have never been started."},
	Find: func(f *Facts) [][]*Service { return allOf(where(f.Services, is(New))) },
	Report: func(f *Facts, servers []*Service) Finding {
		return Finding{What: servicesAre(servers, "new server") + " not started yet",
			Advice: "in a cluster, wait some seconds until the agents start new servers. On a single server, " +
				"restart ostor",
			Down: !f.anyServes(cluster.TypeName) || !f.anyServes(cluster.TypeObject)}
	},
}

var serversUnavailable = Row[[]*Service]{
	Info: Info{ID: "servers-unavailable", State: Down, Fleeting: true,
		Meaning: "Name servers or object servers do not run, and no problem of a host explains it."},
	Find: func(f *Facts) [][]*Service {
		return allOf(where(f.missedServers(), func(s *Service) bool { return !f.isOutByFault(s.Host) }))
	},
	Report: func(f *Facts, servers []*Service) Finding {
		if !f.hasAgents() {
			return Finding{What: unavailable(servers), Advice: f.Env.start()}
		}
		return Finding{What: unavailable(servers) + f.onHosts(". Last seen on ", servers),
			Advice: "wait for 40 s, because the agents may still be restarting or moving services. If the problem " +
				"stays, " + f.Env.inspectAgents()}
	},
}

var gatewayMissing = Row[struct{}]{
	Info: Info{ID: "gateway-missing", State: Down, Fleeting: true, Meaning: "The cluster has no gateway."},
	Find: func(f *Facts) []struct{} { return onlyIf(f.hasAgents() && len(f.gateways()) == 0, struct{}{}) },
	Report: func(f *Facts, _ struct{}) Finding {
		return Finding{What: "there is no gateway, so S3 clients can't connect",
			Advice: "add a gateway: see " + f.Env.Command("ostor ctl add-s3gw --help")}
	},
}

var gatewayUnavailable = Row[[]*Service]{
	Info: Info{ID: "gateway-unavailable", State: Degraded, MayBeDown: true, Fleeting: true,
		Meaning: "Gateways do not run, and no problem of a host explains it."},
	Find: func(f *Facts) [][]*Service { return allOf(where(f.gateways(), f.isMissedGateway)) },
	Report: func(f *Facts, gateways []*Service) Finding {
		finding := Finding{What: someServices(gateways, "gateway") + " can't serve" + f.onHosts(" on ", gateways),
			Advice: f.Env.inspectAgents(), Hosts: hostsOf(gateways), Down: f.hasNoGateway()}
		if at := slices.IndexFunc(gateways, func(g *Service) bool { return g.Refused }); at >= 0 {
			name := f.Name(gateways[at].Host)
			finding.Cause = "setting"
			finding.Advice = "the gateway on host " + name + " has a wrong setting, or can't use a file that a " +
				"setting names. Look for the cause in " + f.Env.Supervisor.Log(name) + ". After you repair a " +
				"file, the gateway starts by itself. After you change a setting, restart the agent"
		}
		return finding
	},
}

var serviceNoAnswer = Row[[]*Service]{
	Info: Info{ID: "service-no-answer", State: Unknown, Fleeting: true,
		Meaning: "Services that should serve were asked twice and did not answer."},
	Find: func(f *Facts) [][]*Service { return allOf(where(f.Services, f.isUnexplainedMute)) },
	Report: func(f *Facts, services []*Service) Finding {
		what := "no answer from " + someServices(services, "service")
		if !f.hasAgents() {
			const unnamedHost = ""
			return Finding{What: what, Advice: "run this command on the host where ostor runs, as the same user " +
				"and with the same TLS settings. If there is still no answer, " + f.Env.Restart(unnamedHost)}
		}
		return Finding{What: what + f.onHosts(" on ", services), Hosts: hostsOf(services),
			Advice: "wait a minute, because the agent restarts a service that hangs. If the problem stays, look " +
				"for the cause in " + f.Env.Supervisor.Log(f.Names[services[0].Host])}
	},
}

// is returns a predicate that accepts the services with the condition c.
func is(c Condition) func(*Service) bool { return func(s *Service) bool { return s.Condition == c } }

func (f *Facts) anyServes(t cluster.ServiceType) bool {
	return slices.ContainsFunc(f.Services, func(s *Service) bool { return s.ID.Type() == t && s.Condition == Serving })
}

// missedServers returns the servers whose data clients can't use.
func (f *Facts) missedServers() []*Service {
	return where(f.servers(), func(s *Service) bool { return s.Condition == Absent && !f.isMoving(s) })
}

// hasNoGateway reports whether the cluster has gateways, but all of them are known not to run.
func (f *Facts) hasNoGateway() bool {
	gateways := f.gateways()
	return len(gateways) > 0 && len(where(gateways, is(Absent))) == len(gateways)
}

// isMissedGateway reports whether a gateway does not run, and no other problem or note covers that.
// If no gateway at all runs, even a planned restart or start does not cover it.
func (f *Facts) isMissedGateway(g *Service) bool {
	switch {
	case g.Condition != Absent, f.isOutByFault(g.Host):
		return false
	case f.hasNoGateway():
		return true
	}
	return !f.isOut(g.Host) && !f.isStarting(g)
}

// isUnexplainedMute reports whether a service does not answer, and no other problem or note
// explains why.
func (f *Facts) isUnexplainedMute(s *Service) bool {
	if s.Condition != Mute || f.isMoving(s) {
		return false
	}
	h := f.Host(s.Host)
	switch {
	case h == nil:
		return true
	case h.Agent == Stopping:
		// That the agent is stopping explains why a gateway does not answer, but not why a server
		// does not.
		return !s.isGateway()
	}
	// If the whole host has not answered, the check of the host reports that.
	return h.NoAnswer == nil
}

// unavailable returns the text that says what clients can't do while some servers are down.
func unavailable(servers []*Service) string {
	var parts []string
	for _, kind := range []struct {
		t           cluster.ServiceType
		noun, means string
	}{
		{cluster.TypeName, "name server", "requests for some or all objects wait or fail"},
		{cluster.TypeObject, "object server", "the objects stored there can't be read, and uploads need another " +
			"object server"},
	} {
		if some := where(servers, func(s *Service) bool { return s.ID.Type() == kind.t }); len(some) > 0 {
			parts = append(parts, servicesAre(some, kind.noun)+" unavailable: "+kind.means)
		}
	}
	return strings.Join(parts, "; ")
}

// inspectAgents returns the advice on how to find out why the agents do not run a service.
func (env Environment) inspectAgents() string {
	const unnamedHost = ""
	return "run " + env.OnStore("ostor ctl agent-status") + ", and look for the cause in " +
		env.Supervisor.Log(unnamedHost)
}

// rebuild returns the command line with which fsck rebuilds the store.
func (env Environment) rebuild() string { return env.OnStore("ostor fsck --rebuild") }
