package settings

import (
	"slices"
	"strings"

	"ostor/internal/base/invariant"
)

// Setting describes one setting. It is a row of the table in table.go.
type Setting struct {
	Name string
	Type *Type
	// Default is the default value, written as people would write it. If the default depends on the
	// host, Default is empty, and Help describes it at its end, in parentheses.
	Default string
	Range   Range    // the limits of a number, a size or a duration
	Choices []string // the allowed values of a text; nil if any text is allowed
	// Example is a valid value that error messages suggest. Each text setting that names something,
	// such as a file or an address, needs an example.
	Example string
	// NamesFile says that the value is a file that servers read. ostor cluster join then makes sure
	// that the new host has that file.
	NamesFile bool
	// CanBeOff says that a value such as "off" or "none" switches the feature off.
	CanBeOff bool
	// Needs names another setting, which must be set whenever this one is.
	Needs string

	Scope Scope
	// Equal says that all hosts should have the same value. ostor status names hosts that differ.
	Equal bool
	// EqualIf names another setting. If it is not empty, hosts need the same value of this setting
	// only while some host has set that other one.
	EqualIf string
	// Reloads says that a change applies without a restart.
	Reloads bool
	// UsedBy has the servers that use the setting. They get a flag for it, unless NoFlag is set.
	UsedBy Programs
	// NoFlag says that the setting has no flag. That is for secrets, which the list of processes
	// would show, and for the settings that container images pass as variables.
	NoFlag bool
	Hide   Hiding
	// SecretFor is for a setting that is a secret. It names the setting whose feature uses the
	// secret. If the cluster has a value for that setting, and all its hosts have the secret, a new
	// host cannot join without it.
	SecretFor string

	// Help is one phrase that begins with a small letter and has no full stop at its end. A word in
	// back quotes is the placeholder for the value.
	Help string
}

// Scope says where a setting can be set: on a host, for the whole cluster, or both.
type Scope int

// The scopes.
const (
	// Host is for addresses, local directories, secrets, and whatever names a program to run. Such
	// a setting can be set only by a flag, a variable or a file of the host.
	Host Scope = iota
	// Shared settings can be set on a host, and also once for the whole cluster. A host's own value
	// takes precedence.
	Shared
	// SharedByCommand is like Shared, but the management API and the console cannot change the
	// setting. These settings name files of the hosts, say where the hosts send secrets or data, or
	// can destroy backups and logs. An administrator's key must not be enough for that.
	SharedByCommand
	// Cluster settings can be set only for the whole cluster. Their values are whole numbers.
	Cluster
)

// Programs is a set of ostor's server programs.
type Programs uint8

// The server programs. Each is named after its command.
const (
	Serve Programs = 1 << iota
	Agentd
	S3GW
	NS
	OS
	Cfgd
)

// Each of these sets has all programs that can run a certain kind of service. The agent is in all
// of them, because it passes its settings on to its children.
const (
	Gateways      = Serve | Agentd | S3GW
	NameServers   = Serve | Agentd | NS
	ObjectServers = Serve | Agentd | OS
	Servers       = NameServers | ObjectServers
	Processes     = Servers | Gateways
)

// All returns all settings, sorted by name. Callers must not change them.
func All() []*Setting { return slices.Clone(sorted) }

var sorted = slices.SortedFunc(slices.Values(table), func(a, b *Setting) int {
	return strings.Compare(a.Name, b.Name)
})

// Where returns the settings for which a function such as [Setting.OfHost] is true, sorted by name.
func Where(fits func(*Setting) bool) []*Setting {
	return slices.DeleteFunc(All(), func(s *Setting) bool { return !fits(s) })
}

// UsedBy returns the settings that a program uses, sorted by name.
func UsedBy(program Programs) []*Setting {
	return Where(func(s *Setting) bool { return s.UsedBy&program != 0 })
}

// Find returns the setting that has the given name, or nil.
func Find(name string) *Setting {
	at, found := slices.BinarySearchFunc(sorted, name, func(s *Setting, name string) int {
		return strings.Compare(s.Name, name)
	})
	if !found {
		return nil
	}
	return sorted[at]
}

// Get is like Find, but panics if there is no such setting. Use it for a name that is a constant in
// the source.
func Get(name string) *Setting {
	s := Find(name)
	invariant.Assert(s != nil, "there is no setting %s", name)
	return s
}

// Names returns the names of some settings.
func Names(rows []*Setting) []string {
	names := make([]string, len(rows))
	for i, s := range rows {
		names[i] = s.Name
	}
	return names
}

// OfHost reports whether a host can set the setting for itself.
func (s *Setting) OfHost() bool { return s.Scope != Cluster }

// OfCluster reports whether the setting can be set for the whole cluster.
func (s *Setting) OfCluster() bool { return s.Scope != Host }

// IsShared reports whether the setting can be set both on a host and for the whole cluster.
func (s *Setting) IsShared() bool { return s.OfHost() && s.OfCluster() }

// IsOnlyForGateways reports whether the setting has no effect on a host without a gateway.
func (s *Setting) IsOnlyForGateways() bool { return s.UsedBy&(S3GW|NS|OS) == S3GW }

// HasFlag reports whether commands can take the setting as a flag.
func (s *Setting) HasFlag() bool { return s.OfHost() && !s.NoFlag }

// VariablePrefix begins the name of each setting's environment variable.
const VariablePrefix = "OSTOR_"

// FromAgentVariable is an environment variable that an agent sets for its children, to say that it
// passes all its settings as variables. In such a child, an empty variable counts as a value, and
// not as unset.
const FromAgentVariable = "_OSTOR_AGENT_SETTINGS"

// Variable returns the name of the setting's environment variable.
func (s *Setting) Variable() string { return VariablePrefix + Capitals(s.Name) }

var underscores = strings.NewReplacer("-", "_", ".", "_")

// Capitals converts a name to the spelling of environment variables: upper case, with underscores.
func Capitals(name string) string { return strings.ToUpper(underscores.Replace(name)) }

// Meaning returns Help without its back quotes, for a page or a table.
func (s *Setting) Meaning() string { return strings.ReplaceAll(s.Help, "`", "") }
