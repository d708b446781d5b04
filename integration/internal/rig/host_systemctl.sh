#!/bin/bash
# This script imitates as much of systemctl as the manual's commands need on an isolated test host.
# Like systemd, start gives the directories of a service to its user, drops all privileges of root,
# and waits until a service of type notify is ready. It does not wait for the agent, and never
# restarts a service that has exited.
#
# The programs are in /run/bin, and the units in /run/units. A test that needs the daemons of other
# packages puts a script for them into /run/system-units.
#
# Services do not run in their own sessions (setsid). Linux divides the processors evenly among
# sessions (sched_autogroup_enabled), so each service would get as much CPU time as all tests and
# mounts together.
set -e
cd /
if [ "$2" = --now ]; then
	case $1 in enable) set start "$3.service" ;; disable) set stop "$3.service" ;; esac
fi
case $2 in ostor-cfgd|ostor-agentd) set $1 $2.service ;; esac
case $2 in moosefs-*|glusterd.service|mnt-cluster.mount|haproxy) exec bash /run/system-units "$1" "$2" ;; esac
if [ "$2" = nginx.service ]; then
	[ "$1" != start ] || nginx
	exit 0
fi
log=/var/lib/ostor/$2.log
if [ "$1" = restart ]; then
	! kill -0 $(cat $log.pid) 2>/dev/null || "$0" stop $2
	set start $2
fi
if [ "$1" = stop ]; then
	pid=$(cat $log.pid)
	kill $pid
	while readlink /proc/$pid/exe >/dev/null; do sleep 0.1; done
fi
[ "$1" = start ] || exit 0
unit=/run/units/$2
start=/run/bin/$(sed -n 's|^ExecStart=/usr/local/bin/||p' $unit)
unset OSTOR_MOUNT
for f in $(sed -n 's/^EnvironmentFile=-\?//p' $unit); do [ ! -e $f ] || { set -a; . $f; set +a; }; done
if grep -q ^User=ostor $unit; then
	user=791 # the id of the user ostor in the host's /etc/passwd
	for d in /var/lib/ostor /run/ostor; do
		[ $(stat -c %u $d) = $user ] || chown -R $user:$user $d
	done
	export STATE_DIRECTORY=/var/lib/ostor RUNTIME_DIRECTORY=/run/ostor
	start="setpriv --reuid $user --regid $user --clear-groups --inh-caps=-all --bounding-set=-all --no-new-privs $start"
fi
[ ! -e $log ] || cat $log >>${log%.log}.earlier.log
: >$log
$start >>$log 2>&1 </dev/null &
echo $! >$log.pid
grep -q ^Type=notify $unit && [ $2 != ostor-agentd.service ] || exit 0
for i in {1..3000}; do grep -q ^ready $log && exit 0; sleep 0.1; done
cat $log >&2
exit 1
