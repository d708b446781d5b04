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
	targets func() []string // returns the names of the event targets that fail

	jobs   worker.Group
	raised []discovery.Alarm // the alarms that this gateway has put on the mount
	// The field "begun" is true once the method toEnd has listed the alarms that earlier processes
	// have left.
	begun  bool
	failed error // why the method "replace" could not change the alarms on the mount last time
}

// startAlarms starts the job that publishes a gateway's alarms, at regular intervals and whenever
// the state of the key management service changes. targets returns the names of the event targets
// that fail.
func startAlarms(e *Env, keys *keyservice.Monitor, targets func() []string) *alarms {
	a := &alarms{env: e, keys: keys, targets: targets}
	a.jobs.Start(context.Background(), worker.Job{Name: "alarms", Wake: keys.Changed(),
		Run: worker.Every(discovery.RenewAlarm, a.publish)})
	return a
}

// stop stops the job, and clears the alarms of this gateway. It blocks while the mount hangs.
func (a *alarms) stop() {
	a.jobs.Stop()
	a.raised = a.replace(a.toEnd(), nil)
}

// publish brings the alarms up to date.
func (a *alarms) publish(context.Context) error {
	a.raised = a.replace(a.toEnd(), a.problems())
	return a.failed
}

// toEnd returns the alarms that the next update replaces, which are those that this gateway has
// raised. The first call returns the alarms that earlier processes have left behind instead: all
// alarms of this host, and the expired alarms of other hosts. If that includes an alarm of another
// running gateway of this host, that gateway raises it again.
func (a *alarms) toEnd() []discovery.Alarm {
	if a.begun {
		return a.raised
	}
	a.begun = true
	old, _ := discovery.Alarms(a.env.FS) // ostor status reports it if the alarms are unreadable.
	return slices.DeleteFunc(old, func(alarm discovery.Alarm) bool {
		return alarm.Host != a.env.Host.ID && alarm.Current(time.Now())
	})
}

// problems returns the gateway's current problems with the key management service and with event
// targets.
func (a *alarms) problems() (all []discovery.GatewayProblem) {
	if p := a.keys.Problem(); p != "" {
		all = append(all, p)
	}
	for _, name := range a.targets() {
		all = append(all, discovery.TargetFails(name))
	}
	return all
}

// replace raises an alarm for each problem, and then clears the old alarms. It returns the new
// alarms, and leaves any error in a.failed. An old alarm that cannot be cleared expires after some
// minutes.
func (a *alarms) replace(old []discovery.Alarm, problems []discovery.GatewayProblem) (raised []discovery.Alarm) {
	var err error
	for _, p := range problems {
		// The name of an alarm's file has the time in whole seconds. With the same precision here,
		// an old alarm that has the file of a new alarm is equal to it, and is not cleared below.
		wholeSecond := time.Unix(time.Now().Unix(), 0)
		alarm := discovery.Alarm{Host: a.env.Host.ID, Time: wholeSecond, Problem: p}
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
