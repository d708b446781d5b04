package hosts

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/mounts"
	"ostor/internal/text/parse"
)

// defaults is the content of config.ClusterFile: the settings that ostor cluster has chosen for
// this host.
type defaults struct {
	// Listen is read by ostor health. It also gives the port for this host's next cluster, if the
	// present one is lost.
	Listen string `yaml:"listen,omitempty"`
	// Gateway is set if S3 listens on all addresses of the host. The cluster's configuration can
	// only hold gateways on a single address.
	Gateway string `yaml:"gateway,omitempty"`
	Console string `yaml:"console,omitempty"`
	HoldFor string `yaml:"hold-for,omitempty"`
	// AcceptUnsafeMount is only set for a mount that needs it.
	AcceptUnsafeMount bool `yaml:"accept-unsafe-mount,omitempty"`
}

const defaultsHeader = "# ostor cluster has chosen these settings, and rewrites this file. Those in ostor.yaml win.\n"

// checkSettings returns an error for each setting of this host that would keep its agent from
// working.
func (s *Setup) checkSettings(ctx context.Context, user *serviceUser) error {
	c := &s.Settings
	files := s.checkFiles(ctx, user)
	problems := []error{c.CheckFirstSteps(), files}
	// Skip CheckGateway if a file is bad, because it reads the same files, and would report that
	// again.
	if files == nil {
		const unknownDir = ""
		problems = append(problems, c.CheckGateway(slog.New(slog.DiscardHandler), unknownDir))
	}
	// The cluster puts its certificates into the host's local directory. A certificate authority
	// elsewhere, or a changed setting rpc, comes from the operator.
	hasOwnCA := c.TLSCA != "" && filepath.Dir(c.TLSCA) != c.Local
	hasOwnAddress := c.RPC != daemon.Defaults().RPC
	if hasOwnCA || hasOwnAddress {
		problems = append(problems, refuse("the cluster gives this host its certificate and its address: remove the "+
			"settings rpc, tls-cert, tls-key and tls-ca. ostor config shows where they are"))
	}
	// If the cluster has a volume already, check this host's key files, and compare its settings
	// with those of the other hosts.
	if s.state != nil && len(s.state.Volumes) > 0 {
		problems = append(problems, s.checkKeyFiles(), s.compareWithOthers())
	}
	return errors.Join(problems...)
}

// keyPaths returns the key files that belong to the setting cluster-key. After a rotation, the file
// that the setting names is gone, and only its successors exist.
func keyPaths(c daemon.Config) (paths []string) {
	if c.Key == "" {
		return nil
	}
	// Ignore the error. The caller reports the files that cannot be read.
	files, _ := daemon.KeyFiles(nil, c)
	if len(files) == 0 {
		return []string{c.Key}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		paths = append(paths, filepath.Join(filepath.Dir(c.Key), name))
	}
	return paths
}

// checkKeyFiles makes sure that this host has a cluster key for a store that exists.
func (s *Setup) checkKeyFiles() error {
	_, err := daemon.ClusterKeys(s.fs, s.Settings)
	if errors.Is(err, fault.NotFound) && s.Settings.Key == "" {
		return refuse("the cluster key is not in the store: give this host the setting cluster-key and its files, " +
			"as the other hosts have them. If the key is lost, see docs/reference/repair.md")
	}
	return err
}

// chooseSettings chooses the addresses of S3 and the console. The operator's settings and the
// choices of an earlier run stay, unless a flag changes them.
func (s *Setup) chooseSettings() error {
	old := &s.old
	chosen := &s.chosen
	text, err := parse.ReadFile(config.ClusterFile(), parse.SettingsLimit)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := yaml.Unmarshal(text, old); err != nil {
		return refuse("%s was changed: move its settings to ostor.yaml, and delete it", config.ClusterFile())
	}

	// Find the settings that would win over config.ClusterFile, because the operator has set them
	// on this host or for the cluster.
	s.overrides, err = config.Overrides()
	if err != nil {
		return err
	}
	for name := range s.Settings.Sources.Cluster {
		s.overrides[name] = cmp.Or(s.overrides[name], "the settings of the cluster, with ostor config set")
	}
	if err := s.chooseListen(); err != nil {
		return err
	}
	if err := s.chooseConsole(); err != nil {
		return err
	}
	chosen.Listen = s.Listen
	chosen.Console = s.Console
	return nil
}

// chooseForMount chooses the settings that depend on the file system. If the mount has hazards, the
// operator has accepted them, or checkSafety would have refused it.
func (s *Setup) chooseForMount(v mounts.Verdict) {
	for _, h := range v.Hazards {
		s.chosen.AcceptUnsafeMount = true
		s.choose("risk", h.String(), "--accept-unsafe-mount")
	}
	// Where the loss of a host blocks its files for long, gateways must hold requests for longer
	// than by default.
	if !v.BlocksFiles {
		return
	}
	s.chosen.HoldFor = "3m"
	// The operator's own value of hold-for wins. If that value differs, say what the file system
	// needs.
	if own := parse.FormatDuration(s.Settings.HoldFor); own != s.chosen.HoldFor && s.overrides["hold-for"] != "" {
		s.choose("hold-for", own, "from your settings; "+v.Name+" needs "+s.chosen.HoldFor)
	} else {
		s.choose("hold-for", s.chosen.HoldFor, "a takeover on "+v.Name+" can take that long")
	}
}

// chooseListen sets s.Listen, and s.chosen.Gateway if the configuration cannot hold that address.
func (s *Setup) chooseListen() (err error) {
	c := &s.Settings
	wish := s.Listen
	// The flag wins. Otherwise keep the address that S3 has had on this host, if there is one.
	switch known := s.gateways(); {
	case wish != "":
	// The cluster's configuration has a gateway for this host.
	case len(known) > 0:
		wish = known[0].Address
	case len(c.Gateways) > 0:
		wish = c.Gateways[0]
	// An earlier run of ostor cluster has chosen an address for S3, on the IP address that the host
	// has as a member.
	case s.old.Listen != "" && hostOf(s.old.Listen) == hostOf(s.member.Address):
		// Keep only the port, because the host may have a new address.
		wish = portOf(s.old.Listen)
	case c.Listen != daemon.Defaults().Listen:
		// Keep the address of ostor serve, which its clients already know.
		wish = c.Listen
	default:
		wish = "9000"
	}
	s.Listen, err = s.withHost("--listen", wish)
	if err != nil {
		return err
	}
	s.choose("S3", s.Listen, "--listen")

	// The cluster's configuration cannot hold a wildcard address, so such an address goes into the
	// host's setting "gateway". If the operator has written that setting, it wins, and must not
	// contradict --listen.
	usesSetting := len(c.Gateways) > 0 || isWildcard(s.Listen)
	isOperators := s.overrides["gateway"] != "" && usesSetting
	switch {
	// Either the setting already has the address, or ostor may write the wildcard into the setting.
	case slices.Contains(c.Gateways, s.Listen), !isOperators && isWildcard(s.Listen):
		s.chosen.Gateway = s.Listen
	case isOperators && !s.hasGatewayOn(s.Listen):
		return refuse("the setting gateway wins over --listen: change it in %s", s.overrides["gateway"])
	}
	return nil
}

// chooseConsole sets s.Console. By default, the console gets the port after S3's port.
func (s *Setup) chooseConsole() (err error) {
	// The variable "configured" is the value of the setting console, and "old" is the value that
	// ostor cluster has chosen earlier. isOperators is true if the operator has made the setting.
	configured := s.Settings.Console
	old := s.old.Console
	isOperators := s.overrides["console"] != ""
	// If the operator has set the setting console to an empty text, the agent runs no console.
	if isOperators && configured == "" {
		configured = daemon.NoConsole
	}
	// Without --console, keep the configured address of the console. But if ostor has derived that
	// address from the S3 address, and the S3 address changes, derive it again.
	if isOperators || s.Listen == s.old.Listen || old == daemon.NoConsole {
		s.Console = cmp.Or(s.Console, configured)
	}
	if s.Console == "" {
		s.Console = consoleBeside(s.Listen)
	}
	if s.Console != daemon.NoConsole {
		s.Console, err = s.withHost("--console", s.Console)
		if err != nil {
			return err
		}
	}
	if isOperators && s.Console != configured {
		return refuse("the setting console wins over --console: change it in %s", s.overrides["console"])
	}
	s.choose("console", s.Console, "--console")
	return nil
}

// consoleBeside returns the default address of the console: the same host as S3, with the next
// port.
func consoleBeside(listen string) string {
	port, _ := strconv.Atoi(portOf(listen))
	// If S3 has a port such as 80 or 443, use 9001. Nobody would look for a console on 81 or 444.
	if port < 1024 {
		port = 9000
	}
	return net.JoinHostPort(hostOf(listen), strconv.Itoa(port+1))
}

// withHost validates the host:port of a flag. It adds the address of this host to a port alone.
func (s *Setup) withHost(flag, text string) (string, error) {
	address := text
	if !strings.Contains(text, ":") {
		address = net.JoinHostPort(s.Address, text)
	}
	if n, err := strconv.ParseUint(portOf(address), 10, 16); err != nil || n == 0 {
		return "", cli.Usage(refuse("%s is %q: want ADDRESS:PORT or PORT, such as 0.0.0.0:9000", flag, text))
	}
	return address, nil
}

// write stops the agent, and replaces config.ClusterFile with these settings.
func (d defaults) write(ctx context.Context) error {
	text, err := yaml.Marshal(d)
	if err != nil {
		return err
	}
	if err := agentUnit.stop(ctx); err != nil {
		return err
	}
	// Create the directory, which an installation from the tarball lacks. Set its mode separately,
	// so that the services can read it whatever the umask is.
	if dir := filepath.Dir(config.ClusterFile()); os.Mkdir(dir, 0o700) == nil {
		if err := os.Chmod(dir, 0o755); err != nil { //nolint:gosec // the directory has no secrets
			return err
		}
	}
	return daemon.ReplaceFile(config.ClusterFile(), append([]byte(defaultsHeader), text...), 0o644)
}
