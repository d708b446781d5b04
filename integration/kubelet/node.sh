#!/usr/bin/env bash
# node.sh COMMAND... starts a new Kubernetes with one node, runs a command as root beside it, and
# then removes the node. Both share namespaces without a route to the outside. `make kubelet`
# installs the programs, and sets OSTOR_KUBELET to the directory with the unpacked Debian packages.
# The programs of Kubernetes and helm must be in PATH.
#
# The command finds:
#   - kubectl and helm with all rights, and the names of services in DNS;
#   - an empty registry.example.com, and Podman under the name docker;
#   - directories as volumes of the default class and of ostor-cephfs, for any access mode;
#   - the logs of Kubernetes in /var/log.
set -euo pipefail
debs=${OSTOR_KUBELET:?run make kubelet}
address=10.244.0.1

outside() {
  state=$(mktemp -d -t kubelet.XXXXXX)
  export state
  list_cgroups >"$state/cgroups"
  trap clean_up EXIT
  setpriv --pdeathsig KILL unshare --net --mount --pid --uts --ipc --kill-child "$0" --enter "$@"
}

# list_cgroups prints the mount point of each cgroup hierarchy, and the node's directory in it.
list_cgroups() {
  local name path top=/sys/fs/cgroup
  # In cgroups version 2, a group with processes cannot have children, so the node's group goes to
  # the top.
  if [ -e $top/cgroup.controllers ]; then
    echo "$top $top/${state##*/}"
    return
  fi
  while IFS=: read -r _ name path; do
    name=${name#name=}
    echo "$top/${name:-unified} $top/${name:-unified}${path%/}/${state##*/}"
  done </proc/self/cgroup
}

enter_cgroups() {
  local top dir file
  while read -r top dir; do
    mkdir "$dir"
    case ${top##*/} in
    cpuset) for file in cpuset.{cpus,mems}; do cat "$dir/../$file" >"$dir/$file"; done ;;
    cpu | cpu,*) echo 4096 >"$dir/cpu.shares" ;; # By default, all pods together would weigh as much as one thread.
    esac
    echo $$ >"$dir/cgroup.procs"
  done <"$state/cgroups"
}

clean_up() {
  local dir
  while read -r _ dir; do
    [ ! -d "$dir" ] || await find "$dir" -depth -type d -delete
  done <"$state/cgroups"
  rm -rf "$state"
}

# await COMMAND... repeats a command until it succeeds.
await() {
  local out end=$((SECONDS + 300))
  until out=$("$@" 2>&1); do
    if ((SECONDS > end)); then
      tail -n 10 "$state"/log/*.log
      echo "waited in vain for $*: $out"
      exit 1
    fi >&2
    sleep 1
  done
}

# inside runs as process 1 of the new namespaces. When it exits, the node's processes and mounts go
# away.
inside() {
  export PATH=$state/bin:$PATH:$debs/usr/bin:$debs/usr/sbin SSL_CERT_FILE=$state/cert.pem
  export KUBECONFIG=$state/kubeconfig KUBECACHEDIR=$state/cache HELM_CACHE_HOME=$state/cache
  unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
  trap 'exit 130' INT TERM
  (
    cd "$state"
    mkdir bin lib log cni hosts
    mount_files
    make_network
    make_credentials
    start_containers
    start_kubernetes
    volumes | kubectl create -f -
  ) </dev/null >/dev/null
  "$@"
}

mount_files() {
  local name top dir
  mount -t tmpfs tmpfs /run
  mount -t proc proc /proc
  # The kubelet writes to kernel settings of the whole machine. Cover these settings with plain
  # files, so that its writes have no effect.
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  for name in kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}} vm/{overcommit_memory,panic_on_oom}; do
    echo 0 >"/run/${name##*/}"
    mount --bind "/run/${name##*/}" "/proc/sys/$name"
  done
  # Let the kubelet see only the node's control groups.
  while read -r top dir; do mount --mkdir --bind "$dir" "/run$top"; done <cgroups
  umount --lazy /sys
  mount -t sysfs -o ro sysfs /sys
  [ -e /run/sys/fs/cgroup/cgroup.controllers ] || mount -t tmpfs tmpfs /sys/fs/cgroup
  while read -r top _; do mount --mkdir --move "/run$top" "$top"; done <cgroups
  # Put all processes outside of pods into one group. Otherwise each of their threads would get as
  # much CPU time as all pods together.
  for top in /sys/fs/cgroup{,/cpu,/cpu\,cpuacct}; do
    [ -e "$top/cgroup.procs" ] || continue
    mkdir "$top/node"
    for name in 1 $BASHPID; do echo "$name" >"$top/node/cgroup.procs"; done
  done
  mount --bind lib /var/lib
  mount --bind log /var/log
  mount --bind /dev/null /dev/kmsg
  echo "nameserver $address" >resolv.conf
  mount --bind resolv.conf /etc/resolv.conf
  mount --make-rshared /
}

start() { "$@" &>"log/$1.log" & }

make_network() {
  local name
  hostname node
  ip link set lo up
  ip link add pods address 02:00:00:00:00:01 up type bridge
  ip address add $address/24 dev pods
  ip route add 10.96.0.0/16 dev pods
  echo 1 >/proc/sys/net/ipv4/ip_forward
  for name in iptables{,-save,-restore}; do ln -s /usr/sbin/xtables-legacy-multi "bin/$name"; done
  echo "$address registry.example.com" >hosts/registry
  start dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --hostsdir="$state/hosts"
}

make_credentials() {
  local token
  token=$(openssl rand -hex 16)
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=node -keyout key.pem -out cert.pem -addext \
    "subjectAltName=IP:$address,DNS:kubernetes.default.svc,DNS:registry.example.com" 2>log/openssl.log
  echo "$token,admin,admin,system:masters" >tokens.csv
  install -m 600 /dev/stdin kubeconfig <<END
current-context: node
contexts: [{name: node, context: {cluster: node, user: admin}}]
clusters: [{name: node, cluster: {server: "https://$address:6443", certificate-authority: $state/cert.pem}}]
users: [{name: admin, user: {token: "$token"}}]
END
}

start_containers() {
  cat >registry.yaml <<END
version: 0.1
storage: {filesystem: {rootdirectory: /var/lib/registry}}
http: {addr: "$address:443", tls: {certificate: cert.pem, key: key.pem}}
END
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example.com/pause:latest"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "$debs/usr/lib/cni", conf_dir = "$state/cni"}
END
  cat >cni/pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
  install /dev/stdin bin/docker <<'END'
#!/bin/sh
exec podman --storage-driver vfs --cgroup-manager cgroupfs --events-backend none "$@"
END
  start docker-registry serve registry.yaml
  start containerd --config containerd.toml
  tar -c -C "$debs" bin/busybox |
    docker import --quiet --change 'CMD ["/bin/busybox", "sleep", "365d"]' - registry.example.com/pause
  await docker push registry.example.com/pause
}

start_kubernetes() {
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: {KubeletInUserNamespace: true} # The kubelet then tolerates that it cannot raise its limits.
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$address]
clusterDomain: cluster.local
resolvConf: ""
syncFrequency: 10s # pods see a changed ConfigMap sooner
volumePluginDir: /var/lib/flex
evictionHard: {memory.available: "0%"}
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
failSwapOn: false
oomScoreAdj: 0
END
  start etcd --data-dir /var/lib/etcd --unsafe-no-fsync
  start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $address \
    --tls-cert-file cert.pem --tls-private-key-file key.pem --token-auth-file tokens.csv --authorization-mode RBAC \
    --service-cluster-ip-range 10.96.0.0/16 --kubelet-preferred-address-types InternalIP \
    --service-account-issuer https://kubernetes.default.svc.cluster.local \
    --service-account-key-file cert.pem --service-account-signing-key-file key.pem
  await kubectl get --raw /readyz
  start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file cert.pem \
    --service-account-private-key-file key.pem --node-monitor-grace-period 1h --flex-volume-plugin-dir /var/lib/flex
  start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
  start kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip $address
  start kube-proxy --kubeconfig kubeconfig --cluster-cidr 10.244.0.0/24 --oom-score-adj 0 \
    --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
  start name_services
  await kubectl wait --for=condition=Ready node/node
  await kubectl get serviceaccount default
}

# name_services watches the services of Kubernetes, and writes a hosts file for each, so that
# dnsmasq resolves their names.
name_services() {
  local ip name
  while sleep 1; do
    kubectl get services -A --watch -o jsonpath='{.spec.clusterIP} {.metadata.name}.{.metadata.namespace}{"\n"}' |
      while read -r ip name; do
        [ "$ip" = None ] || echo "$ip $name.svc.cluster.local" >"hosts/$name"
      done || true
  done
}

volumes() {
  local name
  cat <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
END
  for name in {local,ostor-cephfs}-{1..16}; do
    mkdir -p "/var/lib/volumes/$name/lost+found" # A real volume with ext4 has this directory too.
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $name}
spec:
  storageClassName: ${name%-*}
  capacity: {storage: 10Ti}
  accessModes: [ReadWriteOnce, ReadWriteMany]
  local: {path: /var/lib/volumes/$name}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}
END
  done
}

case $$,${1:?name a command} in
1,--enter)
  enter_cgroups
  exec unshare --cgroup "$0" --inside "${@:2}"
  ;;
1,--inside) inside "${@:2}" ;;
*) outside "$@" ;;
esac
