package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/base/worker"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/keyservice"
)

// alarms puts the problems of a gateway on the mount, where ostor status reads them.
type alarms struct {
	env     *Env
	keys    *keyservice.Monitor
	targets func() []string // the names of the event targets that fail

	jobs   worker.Group
	raised []discovery.Alarm // on the mount
	begun  bool              // toEnd was called
	failed error             // why the last call of replace could not change the mount
}

func startAlarms(e *Env, keys *keyservice.Monitor, targets func() []string) *alarms {
	a := &alarms{env: e, keys: keys, targets: targets}
	a.jobs.Start(context.Background(), worker.Job{Name: "alarms", Wake: keys.Changed(),
		Run: worker.Every(discovery.RenewAlarm, a.publish)})
	return a
}

// stop ends the alarms of this gateway. It waits for the mount.
func (a *alarms) stop() {
	a.jobs.Stop()
	a.raised = a.replace(a.toEnd(), nil)
}

// publish brings the alarms up to date.
func (a *alarms) publish(context.Context) error {
	a.raised = a.replace(a.toEnd(), a.problems())
	return a.failed
}

// toEnd returns the alarms that this gateway has raised. The first call returns the alarms of
// earlier processes instead. Another gateway of this host raises its own again.
func (a *alarms) toEnd() []discovery.Alarm {
	if a.begun {
		return a.raised
	}
	a.begun = true
	old, _ := discovery.Alarms(a.env.FS) // status reports the error
	return slices.DeleteFunc(old, func(alarm discovery.Alarm) bool {
		return alarm.Host != a.env.Host.ID && alarm.Current(time.Now())
	})
}

func (a *alarms) problems() (all []discovery.GatewayProblem) {
	if p := a.keys.Problem(); p != "" {
		all = append(all, p)
	}
	for _, name := range a.targets() {
		all = append(all, discovery.TargetFails(name))
	}
	return all
}

// replace raises an alarm for each problem, and then ends the old alarms. It returns the new ones.
// An alarm that it cannot end loses its effect after some minutes.
func (a *alarms) replace(old []discovery.Alarm, problems []discovery.GatewayProblem) (raised []discovery.Alarm) {
	var err error
	for _, p := range problems {
		alarm := discovery.Alarm{Host: a.env.Host.ID, Time: time.Unix(time.Now().Unix(), 0), Problem: p}
		raised = append(raised, alarm)
		err = errors.Join(err, alarm.Raise(a.env.FS))
	}
	for _, alarm := range old {
		if !slices.Contains(raised, alarm) {
			err = errors.Join(err, alarm.End(a.env.FS))
		}
	}
	a.failed = err
	if err != nil {
		a.env.Log.Warn("cannot record the problems of the gateway for ostor status", logkey.Error, err)
	}
	return raised
}
