package hosts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"ostor/cmd/internal/config"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
)

// Plan is what a command has chosen, and what it is going to do.
type Plan struct {
	Choices []Choice
	Steps   []Step
	Notes   []string // what the operator should know or do afterwards
}

// Choice is a value that a plan has chosen, and shows to the operator.
type Choice struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	Why   string `json:"why,omitempty"`
}

// Step is one change of the host or the cluster.
type Step struct {
	Text string
	do   func(context.Context) error
}

// Run takes the steps in order, and calls begin before each of them.
func (p *Plan) Run(ctx context.Context, begin func(Step)) error {
	// Lock the directory of the settings against a second plan. A container has no such directory.
	if dir, err := os.Open(filepath.Dir(config.ClusterFile())); err == nil {
		defer func() { _ = dir.Close() }()
		if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
			return fault.New(fault.Busy, "ostor cluster runs on this host already: wait until it has ended")
		}
	}
	for _, s := range p.Steps {
		begin(s)
		if err := s.do(ctx); err != nil {
			return fmt.Errorf("%s: %w\nIf you repeat the command, it continues where it stopped", s.Text, err)
		}
	}
	return nil
}

// add appends a step to the plan. text describes it to the operator.
func (p *Plan) add(text string, do func(context.Context) error) {
	p.Steps = append(p.Steps, Step{text, do})
}

// choose records a value that the plan has chosen, to show it to the operator. why is the reason,
// or the flag that changes the value.
func (p *Plan) choose(name, value, why string) {
	p.Choices = append(p.Choices, Choice{name, value, why})
}

// note adds a remark for the operator to the plan.
func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// stepTimeout is the longest wait of a step. A takeover on CephFS or MooseFS can take three
// minutes.
const stepTimeout = 5 * time.Minute

// await polls check until it returns nil or an error of the kind fault.Precondition, for at most
// stepTimeout.
func await(ctx context.Context, check func() error) error {
	end := time.Now().Add(stepTimeout)
	for {
		err := check()
		if err == nil || fault.KindOf(err) == fault.Precondition || time.Now().After(end) {
			return err
		}
		if pause.For(ctx, time.Second/2) != nil {
			return fmt.Errorf("interrupted: %w", err)
		}
	}
}

// refuse returns an error whose cause only the operator can remove. await does not retry it.
func refuse(format string, args ...any) error { return fault.New(fault.Precondition, format, args...) }
