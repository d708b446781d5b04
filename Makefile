# Plain "make" lists the targets. The targets run and test need only Go and make.
SHELL   := /bin/bash
.SHELLFLAGS := -o pipefail -c
GO      ?= go
# Packages and images are built with the toolchain that go.mod names. Everything else uses the
# installed Go, unless that version is too old for go.mod.
NEWEST_GO := $(shell sed -n 's/^toolchain //p' go.mod)
ifeq ($(shell GOTOOLCHAIN=local $(GO) list -m 2>/dev/null),)
export GOTOOLCHAIN := $(NEWEST_GO)
endif
# Compile programs and tests with the same settings, so that they share Go's build cache, also with
# other checkouts.
export CGO_ENABLED := 0
# Two settings speed the compiler up: it writes no tables for debuggers, and runs its own garbage
# collector less often. The machine code, stack traces and profiles stay the same.
COMPILE := -trimpath -gcflags=all=-dwarf=false '-toolexec=env GOGC=400'
PROCESSORS := $(shell getconf _NPROCESSORS_ONLN)
# On up to four processors, compile each package with one thread. Every processor already has a
# package to compile, so more threads would only add overhead.
GCFLAGS := -dwarf=false $(if $(filter 1 2 3 4,$(PROCESSORS)),-c=1)
# Packages compile faster without inlining. So inlining stays on only for the standard library, our
# own code, compression and ciphers.
INLINED := std work github.com/klauspost/... golang.org/x/crypto/...
# These large parts of our own code are not inlined either, because they do little or nothing for an
# S3 request. Keep the paths relative. For a pattern of import paths, go would compile a regular
# expression for each package of each test, which costs make test a second.
NOT_INLINED := $(patsubst %,./%/...,cmd console daemon fsck migrate discovery/agent discovery/cfgd gateway/admin \
  $(addprefix internal/,backup iam miniodrive ops s3client))
# SHORTCUTS has the flags that turn inlining off. The last flag that matches a package wins.
# Whatever we release or measure is built with an empty SHORTCUTS, so that it has inlining
# everywhere.
SHORTCUTS = '-gcflags=all=$(GCFLAGS) -l' $(foreach p,$(INLINED),'-gcflags=$(p)=$(GCFLAGS)') \
  $(foreach p,$(NOT_INLINED),'-gcflags=$(p)=$(GCFLAGS) -l')
OWN_GOFLAGS := $(shell $(GO) env GOFLAGS)
export GOFLAGS = $(OWN_GOFLAGS) $(COMPILE) $(SHORTCUTS)
BIN     := bin
CMDS    := $(patsubst cmd/%/main.go,%,$(wildcard cmd/*/main.go))
DIR     ?= ./ostor-data
PREFIX  ?= /usr/local
FUZZTIME ?= 30s
FUZZCOUNT ?= 2000x
BENCHTIME ?= 2s
NAMES ?= 1000000
# If NAMES is given on the command line, bench-scale prints only the table for names, unless HASHES
# or BUCKETS is given too.
HASHES ?= $(if $(filter file 0,$(origin NAMES) $(NAMES)),50000000,0)
BUCKETS ?= $(if $(filter file 0,$(origin NAMES) $(NAMES)),100000,0)
DELAYS ?= 0s,5ms,20ms
PEERS ?= ostor,separate,minio,seaweedfs,garage,nginx
SERVICES ?= 2,40,400,2000
SIM_TIME ?= 10m
SOAK_TIME ?= 3600
SOAK_ROUNDS ?= 30
FS ?= ceph
MINIO ?= $(BIN)/minio/bin
STORES ?= $(BIN)/stores/bin
VAULT ?= $(BIN)/vault/bin
KUBERNETES ?= $(BIN)/kubernetes/bin
TOFU ?= $(BIN)/tofu/bin
ARROW ?= $(BIN)/arrow/bin
PROXIES ?= $(BIN)/proxies/bin
HELM ?= $(BIN)/helm/bin
# The npm packages that run in browsers: the site's search, and the accessibility rules for tests.
WEB = $(abspath $(BIN))/web/node_modules
# The seed of random tests comes from the commit's hash, so that one commit always gives the same
# result.
TEST_SEED = $(or $(SEED),$(shell printf %d 0x$$( (git rev-parse HEAD 2>/dev/null || echo 1) | cut -c1-15)))
# Recipes run tests as "$(TEST) ARGUMENTS $(call IN,PACKAGES) $(REPORT)", which prints a line for
# each finished package. With TEST_NOTES=DIR, the report records in DIR which tests ran, for make
# skips. go vet is off here, because the linters run it.
# PACKAGES=PATH and RUN=TEST narrow a target to one test. A failure prints such a command.
TEST    = SEED=$(TEST_SEED) $(GO) test -json -vet=off $(FRESH)
FRESH   = -count=1
IN      = $(or $(PACKAGES),$(1)) $(if $(RUN),-run '^$(RUN)$$')
REPORT  = | $(GO) run ostor/integration/report -record "$(TEST_NOTES)" -repeat "SEED=$(TEST_SEED) make $(REPEAT)"
REPEAT  = $@
LINT    := $(BIN)/golangci-lint
MODULES := . internal/tools integration/chart
# CACHE keeps what tests need and no commit changes, such as the programs of releases. All checkouts
# share it.
CACHE   := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/ostor
# The version that --version prints, and that packages and images get.
VERSION ?= $(shell contrib/packages/version.sh)
# "$(OF_RELEASE) COMMIT PART" prints the directory with the source, programs or packages of a release.
OF_RELEASE = GO="$(GO)" integration/internal/releases/build.sh
RELEASED = $(shell awk '/^[0-9]/ {print $$2}' RELEASES)
# The releases that have packages and a documented Go API, as VERSION=COMMIT.
PACKAGED = $(shell awk '/^[0-9]/ && $$1 != "0.1.0" {print $$1 "=" $$2}' RELEASES)
# "$(RETRY) COMMAND" repeats a download that fails or stalls.
RETRY = contrib/retry.sh

.DEFAULT_GOAL := help
.PHONY: help run program build test test-long skips hosts bench-age bench-bounds race invariants fuzz fuzz-short crash sim soak recovery attack e2e brokers vault kubernetes clusterfs build-clusterfs guide bench bench-fs bench-scale bench-slow bench-transfers bench-peers bench-space bench-idle bench-check bench-backup bench-procs cover mutate lint fmt cross check man install clean packages image release packages-test minio migration docs site clients chart static seeded api
.PHONY: seed download tools compile workflows record stores one-client debian deb-test kubelet kubelet-tools

help: ## this list
	@awk -F':.*## ' '/^##@ / {print "\n" substr($$0, 5)} /^[a-z0-9%-]+:.*##/ {printf "  make %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

##@ Run and install

BUILD = $(GO) build -ldflags "-w -X ostor/internal/cli.version=$(VERSION)" -o $(BIN)/
# "$(call LINK,DIR)" creates a symbolic link to DIR/ostor for each of the other commands.
LINK = for c in $(filter-out ostor,$(CMDS)); do ln -sf ostor $(1)/$$c || exit 1; done

run: program ## serve S3 on http://127.0.0.1:9000 from ./ostor-data (DIR=...)
	@mkdir -p $(DIR)
	@exec $(BIN)/ostor serve $(DIR)

build: program ## the program ostor, links for its other commands, and the simulator ostor-fuse, into ./bin
	@$(BUILD) ./integration/ostor-fuse

program:
	@mkdir -p $(BIN)
	@$(BUILD) ./cmd/ostor
	@$(call LINK,$(BIN))

install: SHORTCUTS =
install: program man ## the program, its links, the manual, man pages and completions of bash, zsh and fish below PREFIX (/usr/local)
	@install -d $(DESTDIR)$(PREFIX)/bin && install $(BIN)/ostor $(DESTDIR)$(PREFIX)/bin/
	@$(call LINK,$(DESTDIR)$(PREFIX)/bin)
	@install -d $(DESTDIR)$(PREFIX)/share/man/man1 && install -m 644 $(BIN)/man/* $(DESTDIR)$(PREFIX)/share/man/man1/
	@rm -rf $(BIN)/manual && $(GO) run -C internal/tools ./site -source $(CURDIR) -o $(abspath $(BIN))/manual/html -text $(abspath $(BIN))/manual
	@umask 022 && mkdir -p $(DESTDIR)$(PREFIX)/share/doc/ostor && cp -R $(BIN)/manual/. $(DESTDIR)$(PREFIX)/share/doc/ostor/
	@contrib/completions.sh $(BIN) $(DESTDIR)$(PREFIX)/share/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}

man: program ## manual pages of all commands into ./bin/man, from the texts of --help
	@rm -rf $(BIN)/man && mkdir -p $(BIN)/man
	@for c in $(CMDS); do $(BIN)/$$c --write-manual-pages $(BIN)/man || exit 1; done

clean: ## remove what was built
	@rm -rf $(BIN) dist coverage.out $(CACHE)

##@ Check a change

# "$(call TESTED,PATTERNS)" lists the packages that have tests.
TESTED = $(shell $(GO) list -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' $(1))
ALL    = $(call TESTED,./...)
# The tests of these packages need Amazon's SDK, real programs, or a whole store.
INTEGRATION = $(addprefix ostor/,integration integration/% cmd/internal/driveimport cmd/internal/s3admin \
  console/internal/pagetest internal/iam/minioapi internal/iam/sso)
# The tests of these packages run clusters of real processes. make hosts runs them.
HOSTS = $(addprefix ostor/integration/,faults soak fuse guide)
# These packages test deployments and other people's programs. Each has its own targets.
DEPLOYMENTS = $(addprefix ostor/integration/,e2e brokers kubelet packages)
# These packages only drive separate programs, in long tests that are too slow for the race
# detector.
BLACK_BOX = $(HOSTS) $(DEPLOYMENTS) $(addprefix ostor/integration/,backup compat held nginx upgrade worstday)
# Many tests wait for timers, so more packages run at a time than there are processors.
JOBS ?= $(shell echo $$(($(PROCESSORS) < 12 ? $(PROCESSORS) + 4 : 16)))
# "$(call COUNTED,PACKAGES)" combines IN and REPORT, and lets the report show how many of the
# packages are done.
COUNTED = $(call IN,$(1)) $(REPORT) $(if $(PACKAGES),,-packages $(words $(1)))

.PHONY: test-integration
# Only this target uses Go's cache of test results. The cache would not notice a change in the
# programs that the other tests start.
test: FRESH = $(if $(CI)$(SEED)$(RUN),-count=1)
test: ## the quick tests of the packages, in a few minutes, as any user; SEED=n replays
	@echo "Building and running the tests with SEED=$(TEST_SEED). Each package prints a line when it is done."
	@$(TEST) -p $(JOBS) -parallel 8 $(call COUNTED,$(filter-out $(INTEGRATION),$(ALL)))
	@$(if $(PACKAGES),,echo "Left out, because they take longer: the tests of whole stores and of the documents (make test-integration).")

test-integration: ## the quick tests of whole stores: S3 and IAM conformance, crashes, the simulation; also imports and documents
	@$(TEST) -p $(JOBS) -parallel 8 $(call COUNTED,$(filter $(INTEGRATION),$(ALL)))

check: static seeded ## both of the next two

static: ## linters, other platforms, the Go API, the Helm chart and the workflows
	@$(MAKE) --no-print-directory lint
	@$(MAKE) --no-print-directory cross
	@$(MAKE) --no-print-directory api
	@$(MAKE) --no-print-directory chart
	@$(MAKE) --no-print-directory workflows

seeded: test-long race ## the quick tests, the long ones, and the race detector

# Each of these packages runs about ten stores of real programs at once. Several such packages
# together would starve their servers of CPU time, and tests cannot change the servers' timeouts. So
# these packages run one at a time, beside the other packages.
CROWDED = $(addprefix ostor/integration/,backup compat held kill nginx serve upgrade worstday)
LONG    = OSTOR_LONG=1 OSTOR_BIN=$(CURDIR)/$(BIN) $(TEST) -timeout 45m

.PHONY: long-crowded long-rest
test-long: build ## the quick and the long tests, with all their cases (some need root, FUSE and contrib/install-e2e-deps.sh)
	@$(MAKE) --no-print-directory -j 2 -k -o build long-rest $(if $(PACKAGES),,long-crowded)

long-crowded long-rest: REPEAT = test-long
long-crowded: build
	@$(LONG) -p 1 $(call COUNTED,$(CROWDED))

long-rest: build
	@$(LONG) -p 3 -parallel 4 $(call COUNTED,$(filter-out $(HOSTS) $(DEPLOYMENTS) $(CROWDED),$(ALL)))

RACE ?= $(filter-out $(BLACK_BOX),$(ALL))

# GORACE turns off two slow defaults of the race detector: it would map new pages for each large
# buffer, which takes a third of the time, and it would sleep at each exit.
race: ## the quick tests, and long ones of concurrent code, under the race detector; RACE=./pools/... for some
	@CGO_ENABLED=1 GORACE="clear_shadow_mmap_threshold=1000000000 atexit_sleep_ms=0" OSTOR_LONG=1 \
	  $(TEST) -race -short -p 3 -timeout 45m $(call COUNTED,$(call TESTED,$(RACE)))

lint: $(LINT) ## gofmt, and golangci-lint, built from internal/tools/lint
	@files=$$(gofmt -l $$(git ls-files '*.go')); [ -z "$$files" ] || { echo "not formatted, run make fmt:" $$files >&2; exit 1; }
	@for dir in $(MODULES); do (cd $$dir && $(abspath $(LINT)) run --config $(CURDIR)/.golangci.yml ./...) || exit 1; done

workflows: $(BIN)/actionlint/bin/actionlint ## check .github/workflows with actionlint, and the scripts of CI with shellcheck (needs micromamba)
	@PATH=$(abspath $(<D)):$$PATH && actionlint .github/workflows/* && \
	  shellcheck --external-sources .ci/{run,full,nightly,concerned} contrib/{retry,completions,install-*}.sh integration/kubelet/node.sh

# This is the short form of make upgrades, which also restores each release's backups, and opens its
# stores after a clean stop.
stores: build ## open the stores that each release writes (needs root and the git history)
	@OSTOR_UPGRADES=all OSTOR_LONG=1 OSTOR_BIN=$(CURDIR)/$(BIN) $(TEST) -run '^TestServe$$' -skip '^TestServe$$/./^(restore|clean)$$' \
	  $(call IN,./integration/upgrade) $(REPORT) -v

fmt: ## gofmt all files
	@gofmt -w $$(git ls-files '*.go')

# This target only checks types, which is much faster than compiling for two platforms.
cross: ## check that everything compiles for macOS, and for Linux on ARM
	@mkdir -p $(BIN) && cd internal/tools && $(GO) build -o $(abspath $(BIN))/typecheck ./typecheck
	@$(BIN)/typecheck darwin/arm64 linux/arm64 -- ./...

# Compile today's code and the releases with the toolchain and flags of the packages. Both then have
# the same standard library, and most of the work is already in Go's cache.
api: export GOTOOLCHAIN := $(NEWEST_GO)
api: SHORTCUTS =
api: ## compare the Go API with each release, and refuse new public packages
	@mkdir -p $(BIN) && cd internal/tools && $(GO) test -vet=off ./apicheck && $(GO) build -o $(abspath $(BIN))/apicheck ./apicheck
	@sources=; for r in $(PACKAGED); do sources+=" $${r%=*}=$$($(OF_RELEASE) $${r#*=} src)" || exit 1; done; \
	  $(BIN)/apicheck $$sources

# The chart's tests are a separate module, because the types of Kubernetes have many dependencies.
chart: $(HELM)/helm ## lint and render contrib/helm with helm, and check each field (needs micromamba, or HELM=DIR with helm)
	@(cd integration/chart && OSTOR_HELM=$(abspath $(HELM)) $(TEST) $(call IN,.)) $(REPORT)

docs: ## rewrite the generated tables of settings and metrics in docs
	@UPDATE_DOCS=1 $(GO) test -vet=off -count=1 -p 1 -run '^TestManual' ./cmd/internal/config ./daemon ./integration/iam ./integration/e2e \
	  ./internal/mounts ./internal/health ./internal/observe/exporter ./integration/worstday ./integration/faults

skips: ## fail if a test was skipped in all runs with TEST_NOTES=DIR, unless the file ALLOWED (.ci/full.skips) names it
	@$(GO) run ./integration/report -record "$(TEST_NOTES)" -allow $(or $(ALLOWED),.ci/full.skips)

##@ Test with real clients and services

e2e: build site $(WEB) $(BIN)/oidc/node_modules ## real S3 clients against real processes, on a FUSE mount and on ostor serve (needs contrib/install-e2e-deps.sh)
	@OSTOR_WEB=$(WEB) OSTOR_PROVIDER=$(abspath $(BIN))/oidc OSTOR_E2E=1 OSTOR_BIN=$(CURDIR)/$(BIN) $(TEST) -parallel 3 -timeout 60m $(call IN,./integration/e2e/...) $(REPORT) -v

one-client: build ## the page of the AWS CLI in docs/clients, with the real one (needs awscli)
	@OSTOR_E2E=1 OSTOR_BIN=$(CURDIR)/$(BIN) $(TEST) -run '^TestClientPages$$/^aws-cli$$' $(call IN,./integration/e2e) $(REPORT) -v

# With TEST_NOTES, which a whole run of .ci/nightly sets, this target skips the pages that make e2e
# tests.
clients: build $(TOFU)/tofu $(ARROW)/python3 $(BIN)/npm/package-lock.json ## the pages of docs/clients, also Terraform's AWS provider, uploads from Chromium and Delta Lake (needs npm, and micromamba or TOFU=DIR ARROW=DIR)
	@OSTOR_CLIENTS=$(abspath $(TOFU)) OSTOR_ARROW=$(abspath $(ARROW)) OSTOR_NPM=$(abspath $(BIN)/npm) OSTOR_E2E=1 OSTOR_BIN=$(CURDIR)/$(BIN) \
	  $(TEST) -parallel 3 -timeout 30m -run '^TestClient(Pages|Terraform|TerraformIAM|InBrowser)$$$(if $(TEST_NOTES),/^(terraform|javascript|deltalake|guide|reference))' $(call IN,./integration/e2e) $(REPORT) -v

brokers: ## events to real message brokers, which stop meanwhile (needs contrib/install-e2e-deps.sh)
	@OSTOR_BROKERS=1 $(TEST) $(call IN,./integration/brokers) $(REPORT) -v

vault: build $(VAULT)/vault ## SSE-KMS with a real HashiCorp Vault (needs micromamba, or VAULT=DIR with vault)
	@OSTOR_VAULT=$(abspath $(VAULT)) OSTOR_E2E=1 OSTOR_BIN=$(CURDIR)/$(BIN) $(TEST) -run '^TestVault$$' $(call IN,./integration/e2e) $(REPORT) -v

kubernetes: build $(KUBERNETES)/kube-apiserver ## temporary keys for service accounts of a real Kubernetes (needs micromamba, or KUBERNETES=DIR with kube-apiserver and etcd)
	@OSTOR_KUBERNETES=$(abspath $(KUBERNETES)) OSTOR_E2E=1 OSTOR_BIN=$(CURDIR)/$(BIN) $(TEST) -run '^TestKubernetes$$' $(call IN,./integration/e2e) $(REPORT) -v

# The tests also import the drives of these older releases of MinIO.
OLDER_MINIO = $(addsuffix /bin/minio,$(addprefix $(BIN)/minio-,2023.08.23.10.07.06 2024.02.06.21.36.22 2024.12.18.13.15.44))
WITH_MINIO = OSTOR_MINIO=$(abspath $(MINIO)) OSTOR_OLDER_MINIO="$(abspath $(OLDER_MINIO))" NODE_PATH=$(abspath $(BIN)/minio-js/node_modules)
minio: build $(MINIO)/minio $(OLDER_MINIO) $(BIN)/minio-js/node_modules ## imports from real MinIOs, and compares their answers to mc and the SDKs (needs npm and micromamba)
	@$(WITH_MINIO) OSTOR_E2E=1 OSTOR_BIN=$(CURDIR)/$(BIN) $(TEST) -run '^TestMinIO' $(call IN,./integration/e2e) $(REPORT) -v

migration: build $(MINIO)/minio $(OLDER_MINIO) $(BIN)/minio-js/node_modules $(STORES)/garage ## make minio, moves Garage, SeaweedFS and Ceph too, and backs up to MinIO and Garage (needs contrib/install-e2e-deps.sh, and micromamba or STORES=DIR with garage and weed)
	@$(WITH_MINIO) OSTOR_STORES=$(abspath $(STORES)) OSTOR_E2E=1 OSTOR_BIN=$(CURDIR)/$(BIN) \
	  $(TEST) -parallel 5 -timeout 30m -run '^Test(MinIO|MigrationFrom|BackupToOtherStores)' $(call IN,./integration/e2e ./integration/backup) $(REPORT) -v

##@ Test hosts, file systems and packages (as root)

# Except for the soak test, each package in HOSTS runs three or four clusters at once. Together they
# would starve a mount of CPU time until leases expire. So they run one at a time, beside the soak
# test.
SOAK     = ostor/integration/soak
ON_HOSTS = OSTOR_CRASH=long OSTOR_E2E=1 OSTOR_BIN=$(CURDIR)/$(BIN) $(TEST) -p 1 -timeout 45m

.PHONY: hosts-clusters hosts-soak
hosts: build ## the table of faults, rolling upgrades, all features at once, and the commands of docs/reference/cluster.md (needs root and contrib/install-e2e-deps.sh)
	@$(MAKE) --no-print-directory -j 2 -k -o build hosts-clusters $(if $(PACKAGES),,hosts-soak)

hosts-clusters hosts-soak: REPEAT = hosts
hosts-clusters: build
	@$(ON_HOSTS) $(call IN,$(filter-out $(SOAK),$(HOSTS))) $(REPORT) -v

hosts-soak: build
	@$(ON_HOSTS) $(call IN,$(SOAK)) $(REPORT) -v

.PHONY: faults upgrades
faults: build ## only the table of faults, on the simulator: FAULTS=kill,freeze,..., PROFILE=default (needs root and contrib/install-e2e-deps.sh)
	@FAULTS="$(FAULTS)" PROFILE="$(PROFILE)" OSTOR_LONG=1 OSTOR_BIN=$(CURDIR)/$(BIN) SEED=$(TEST_SEED) \
	  $(GO) test -v -vet=off -count=1 -timeout 45m ./integration/faults

upgrades: build ## the stores, backups and rolling upgrades of each release, where other targets have the newest and one other (needs root and the git history)
	@$(if $(filter %/guide,$(PACKAGES)),true,OSTOR_UPGRADES=all $(LONG) $(call IN,./integration/upgrade) $(REPORT) -v)
	@$(if $(filter %/upgrade,$(PACKAGES)),true,OSTOR_UPGRADES=all OSTOR_E2E=1 $(LONG) -run '^TestUpgrade$$' $(call IN,./integration/guide) $(REPORT) -v)

guide: build-clusterfs ## the commands of docs/reference/cluster-by-hand.md and docs/moosefs.md on a real MooseFS, and those of docs/glusterfs.md with power cuts (needs root and contrib/install-clusterfs-deps.sh)
	@$(GO) test -c -vet=off -o $(BIN)/test-guide ./integration/guide
	@$$([ "$$(id -u)" = 0 ] || echo sudo) $(BIN)/test-clusterfs -fs moosefs -bin $(BIN) -command 'cd integration/guide && \
	  SEED=$(TEST_SEED) OSTOR_LONG=1 OSTOR_GLUSTERFS=1 OSTOR_MOOSEFS=$$BASE/moosefs.sh OSTOR_BIN=$(CURDIR)/$(BIN) $(CURDIR)/$(BIN)/test-guide -test.v=test2json -test.run "^$(or $(RUN),Test(Guide|ThreeServers|FourServers))$$"' | \
	  $(GO) tool test2json -t -p ostor/integration/guide $(REPORT) -v

CLUSTERED = $(if $(filter file,$(origin FS)),ceph moosefs gluster nfs,$(FS))
clusterfs: $(addprefix clusterfs-,$(CLUSTERED)) ## three hosts on each real cluster file system, with faults: FS=ceph|gluster|moosefs|nfs|nfs3, FAULTS=power,fence,..., PROFILE=fast, MOUNT_READS=all-hosts (needs root, and contrib/install-clusterfs-deps.sh without and with nfs)

# Each run has its own processes, mounts and network, and mostly waits. So make -j can test several
# file systems at once. With FS_LOGS=DIR, the logs of ostor's programs go to DIR/ceph and so on.
clusterfs-%: build-clusterfs
	@$$([ "$$(id -u)" = 0 ] || echo sudo --preserve-env=NFS_OPTIONS) $(BIN)/test-clusterfs -fs "$*" -faults "$(FAULTS)" -profile "$(or $(PROFILE),auto)" -mount-reads "$(MOUNT_READS)" -seed "$(TEST_SEED)" -bin $(BIN) -log "$(if $(FS_LOGS),$(FS_LOGS)/$*,/dev/null)"

.PHONY: power
POWERED = $(if $(filter file,$(origin FS)),ceph gluster moosefs ext4 xfs btrfs,$(FS))
power: $(addprefix power-,$(POWERED)) ## cut the power of the storage under load: all file systems but NFS, or FS=ext4|xfs|btrfs|ceph|gluster|moosefs|nfs|nfs3; CUTS=3 (needs root and contrib/install-clusterfs-deps.sh)

power-%: build-clusterfs
	@$$([ "$$(id -u)" = 0 ] || echo sudo --preserve-env=DISKS,NFS_OPTIONS) $(BIN)/test-clusterfs -fs "$*" -cuts "$(or $(CUTS),3)" -profile "$(or $(PROFILE),auto)" -seed "$(TEST_SEED)" -bin $(BIN) -log "$(if $(FS_LOGS),$(FS_LOGS)/power-$*,/dev/null)"

# test-clusterfs must be linked statically, because it also runs in the virtual machines that mount
# NFS.
build-clusterfs: build
	@$(GO) build -o $(BIN)/test-clusterfs ./integration/clusterfs

# A small Debian with systemd for packages-test. It is built once.
DEBIAN = $(CACHE)/debian-12-systemd.tar
debian: $(DEBIAN)
# A second small Debian for make https, with a certificate authority, a DNS server, proxies and
# clients. Its servers are disabled, and each test starts those that it needs.
DEBIAN_HTTPS = $(CACHE)/debian-12-https.tar
$(DEBIAN_HTTPS): MORE = --include=pebble,bind9,certbot,python3-certbot-dns-rfc2136,haproxy,caddy,curl,rclone,python3-boto3,iproute2,procps \
  --customize-hook='chroot "$$1" systemctl --quiet disable named haproxy caddy'
$(DEBIAN_HTTPS): export RETRY_LIMIT = 1200
$(DEBIAN) $(DEBIAN_HTTPS):
	@mkdir -p $(CACHE)
	@$(RETRY) mmdebstrap --variant=apt --include=systemd,systemd-sysv,rpm --dpkgopt=force-unsafe-io --quiet $(MORE) \
	  --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/doc/*' --format=tar bookworm $@.part
	@mv $@.part $@

PACKAGES_TEST = OSTOR_PACKAGES=1 OSTOR_DEBIAN=$(abspath $(DEBIAN)) OSTOR_MINIO=$(abspath $(MINIO)) \
  GO="$(GO)" BIN="$(BIN)" WEB="$(WEB)" VERSION="$(VERSION)" $(TEST) -parallel 10 -timeout 40m

deb-test: packages $(DEBIAN) ## the deb under systemd, from its installation to its removal (needs root and contrib/install-packages-deps.sh)
	@$(PACKAGES_TEST) -run '^TestDeb$$' $(call IN,./integration/packages) $(REPORT) -v

deb-on-%: SHORTCUTS =
deb-on-%: build-clusterfs packages $(DEBIAN) ## deb-on-ceph, deb-on-moosefs: ostor cluster on three machines that mount this file system (needs root and contrib/install-clusterfs-deps.sh)
	@GOTOOLCHAIN=$(NEWEST_GO) $(GO) test -c -vet=off -o $(BIN)/test-packages ./integration/packages
	@OSTOR_PACKAGES=1 OSTOR_DEBIAN=$(abspath $(DEBIAN)) $(BIN)/test-clusterfs -fs $* -bin $(BIN) -command 'cd integration/packages && \
	  OSTOR_FS_SCRIPT=$$BASE/$*.sh $(CURDIR)/$(BIN)/test-packages -test.v=test2json -test.run "^TestOnClusterFileSystem$$"' | \
	  $(GO) tool test2json -t -p ostor/integration/packages $(REPORT) -v

.PHONY: https https-tools
https-tools: $(DEBIAN_HTTPS) $(PROXIES)/traefik
https: packages https-tools ## docs/https.md with certbot and Pebble, and the recipes for HAProxy, Caddy and Traefik (needs root, contrib/install-packages-deps.sh, and micromamba or PROXIES=DIR)
	@OSTOR_PROXIES=$(abspath $(PROXIES)) OSTOR_DEBIAN=$(abspath $(DEBIAN_HTTPS)) \
	  $(TEST) -parallel 6 -timeout 20m -run '^TestHTTPS' $(call IN,./integration/packages) $(REPORT) -v

packages-test: ## packages under systemd and the image in Podman, with the commands of the documents (needs root and contrib/install-packages-deps.sh)
	@$(MAKE) --no-print-directory packages-test-dist packages-test-run

.PHONY: packages-test-dist packages-test-run
packages-test-dist:
	@mkdir -p $(BIN) && rm -f $(BIN)/test-key* && ssh-keygen -q -t ed25519 -N "" -C ostor -f $(BIN)/test-key
	@$(MAKE) --no-print-directory release ARCHES="$$($(GO) env GOHOSTARCH)" SIGNING_KEY=$(BIN)/test-key
	@for r in $(PACKAGED); do $(OF_RELEASE) $${r#*=} dist >/dev/null || exit 1; done

packages-test-run: SHORTCUTS =
packages-test-run: REPEAT = packages-test-dist packages-test-run
packages-test-run: $(DEBIAN) $(MINIO)/minio
	@GOTOOLCHAIN=$(NEWEST_GO) $(PACKAGES_TEST) $(call IN,./integration/packages) $(REPORT) -v

kubelet: image kubelet-tools ## the commands of docs/kubernetes.md under a real kubelet, with one pod and with three (needs root and micromamba)
	@for r in $(filter 0.4.0=%,$(PACKAGED)) $(lastword $(PACKAGED)); do \
	  for part in src dist; do $(OF_RELEASE) $${r#*=} $$part >/dev/null || exit 1; done; done
	@PATH="$(abspath $(HELM)):$(abspath $(KUBERNETES)):$$PATH" OSTOR_KUBELET=$(abspath $(BIN))/kubelet \
	  $(TEST) -exec $(CURDIR)/integration/kubelet/node.sh -parallel 8 -timeout 30m $(call IN,./integration/kubelet) $(REPORT) -v

kubelet-tools: $(HELM)/helm $(KUBERNETES)/kubectl $(BIN)/kubelet

##@ Search for faults

crash: ## power cuts at every sync point, I/O errors at every operation, kill -9 under load
	@OSTOR_CRASH=long $(GO) test -count=1 -timeout 20m -run 'Crash|Kill|Nth|Every|Fail|IOError|Power|Error|Late' ./fsbackend/... ./pools/... ./objserver/... ./nameserver/... ./integration/...

sim: ## whole clusters and ownership under faults in simulated time, for SIM_TIME (10m); SEED=n replays
	@seed=$${SEED:-$$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')}; echo "make sim SEED=$$seed SIM_TIME=$(SIM_TIME)"; \
	SEED=$$seed SIM_TIME=$(SIM_TIME) $(GO) test -count=1 -v -timeout 0 -run 'TestOwnership$$|TestCluster$$' ./integration/sim | grep -v '^=== \|^ *--- PASS'

soak: build ## all features at once for SOAK_ROUNDS (30, needs root), then every other random test, with fresh seeds for SOAK_TIME (3600) seconds
	@end=$$(( $$(date +%s) + $(SOAK_TIME) )); while [ $$(date +%s) -lt $$end ]; do \
	  seed=$$(od -An -N4 -tu4 /dev/urandom | tr -d ' '); echo "== make soak: SEED=$$seed"; \
	  SEED=$$seed SOAK_ROUNDS=$(SOAK_ROUNDS) OSTOR_LONG=1 OSTOR_BIN=$(CURDIR)/$(BIN) $(GO) test -count=1 -v -timeout 0 ./integration/soak || exit 1; \
	  SEED=$$seed SIM_TIME=5m OSTOR_LONG=1 $(GO) test -count=1 -timeout 40m -skip '^TestEverything$$' ./... || exit 1; \
	  $(MAKE) --no-print-directory fuzz-short || exit 1; \
	done

fuzz: ## each fuzz target for FUZZTIME (30s)
	@for p in $$($(GO) list ./...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p 2>/dev/null | grep '^Fuzz'); do \
	    echo "== $$p $$f"; $(GO) test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZTIME) $$p || exit 1; \
	  done; done

# Limit the fuzzing by a count of inputs. With a short time limit, go test sometimes fails with
# "context deadline exceeded" on a busy machine.
fuzz-short: ## about a minute of fuzzing: FUZZCOUNT (2000x) inputs for each target of the gateway
	@for p in $$($(GO) list ./gateway/...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz'); do \
	    out=$$($(GO) test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZCOUNT) -fuzzminimizetime 100x $$p 2>&1) || { echo "$$out"; exit 1; }; \
	  done; done

invariants: ## the tests with costly internal checks
	@OSTOR_LONG=1 $(TEST) -tags invariants -short ./... $(REPORT)

attack: build ## what tenants notice while others attack the server, in five minutes; ONLY=NAMES, OLD=DIR attacks older programs
	@$(GO) build -o $(BIN)/test-attack ./integration/attack && $(GO) test -c -o $(BIN)/test-s3 ./integration/s3
	@$(BIN)/test-attack -bin $(or $(OLD),$(BIN)) -tests $(BIN)/test-s3 -only "$(ONLY)"

mutate: ## changes of authorisation, signatures, leases and the store that no test notices; ONLY=gateway/policy, TESTS=integration/s3
	@$(GO) build -o $(BIN)/mutate ./integration/mutate && OSTOR_LONG=1 $(BIN)/mutate -only "$(ONLY)" -tests "$(TESTS)"

cover: ## coverage of all packages into coverage.out
	@OSTOR_LONG=1 $(GO) test -short -coverprofile coverage.out -coverpkg ./... ./... >/dev/null; $(GO) tool cover -func coverage.out | tail -1

##@ Measure

bench attack recovery: SHORTCUTS =
bench-%: SHORTCUTS =

bench: build ## the table of docs/reference/benchmarks.md: rates, CPU, fdatasyncs, preads (BENCHTIME=2s); OLD=FILE compares with an older ostor
	@$(GO) run ./integration/bench -bin $(BIN)/ostor $(if $(OLD),-against $(OLD) -time 200ms,-time $(BENCHTIME))

bench-peers: program $(if $(findstring minio,$(PEERS)),$(MINIO)/minio) $(if $(findstring garage,$(PEERS))$(findstring seaweedfs,$(PEERS)),$(STORES)/garage) ## ostor beside MinIO, SeaweedFS, Garage and nginx; PEERS=NAMES, ONLY=ROWS, OLD=FILE (needs 20 GB, nginx, and micromamba or MINIO=DIR STORES=DIR)
	@$(GO) run ./integration/bench -bin $(BIN)/ostor -peers $(PEERS) -minio $(MINIO) -stores $(STORES) -rounds 5 -time 300ms \
	  -only '$(value ONLY)' $(if $(OLD),-against $(OLD)) $(FLAGS)

bench-fs: PEERS = ostor,no-md5,floor,minio$(FS_PEERS_$(FS))
FS_PEERS_ceph = ,radosgw
bench-fs: build-clusterfs $(MINIO)/minio ## ostor beside Ceph's gateway, MinIO and a bare program on FS=ceph|moosefs|gluster; PEERS=NAMES, ONLY=ROWS, OLD=FILE, PAGECACHE=1 (needs root, contrib/install-clusterfs-deps.sh, and 35 GB, or 75 GB for MooseFS)
	@$(GO) build -o $(BIN)/ ./integration/bench ./integration/bench/floor
	@$$([ "$$(id -u)" = 0 ] || echo sudo) env ONLY='$(value ONLY)' CEPH_ARGS=--fuse_disable_pagecache=$(if $(PAGECACHE),false,true) \
	  $(BIN)/test-clusterfs -fs "$(FS)" -bin $(BIN) -command '$(BIN)/bench -dir "$$DIR" -fs "$$SCRIPT" -bin $(BIN)/ostor \
	  -peers $(PEERS) -minio $(MINIO) -rounds 5 -time 1s -only "$$ONLY" $(if $(OLD),-against $(OLD)) $(FLAGS)'

CLUSTER_ROWS = PUT-4K-16$$,PUT-256K,PUT-1M-8$$,PUT-16M-4$$,LIST,GET-4K-16$$,GET-4K-16-pass,GET-256K,GET-1M,GET-16M-4-pass
bench-cluster: PEERS = ostor,cluster,minio$(FS_PEERS_$(FS))
bench-cluster: ## bench-fs for a cluster of three hosts; PEERS=spread uses all gateways, PEERS=detour,direct compares the ways of a download
	@$(MAKE) --no-print-directory bench-fs PEERS=$(PEERS) FLAGS="-keep-servers $(FLAGS)" ONLY='$(or $(value ONLY),$(CLUSTER_ROWS))'

bench-hosts: program ## clusters of 3, 6 and 12 hosts on a local disk, with the same load for each host; ONLY=ROWS (needs ss, and 10 GB)
	@$(GO) run ./integration/bench -bin $(BIN)/ostor -peers spread,spread6,spread12 -paced -keep-servers \
	  -rounds 3 -time 6s -only '$(value ONLY)' $(FLAGS)

bench-scale: build ## lists, versions and parts among NAMES (1000000) names; then HASHES (50000000) keys and BUCKETS (100000) beside small stores; 0 skips a table, KEEP=DIR reuses the stores, ONLY=backups has their backups (needs 35 GB)
	@[ $(NAMES) = 0 ] || $(GO) run ./integration/bench -bin $(BIN)/ostor -names $(NAMES) -serve "--ns 4 --memory 400"
	@[ $(HASHES)$(BUCKETS) = 00 ] || $(GO) run ./integration/bench -bin $(BIN)/ostor -hashes $(HASHES) -buckets $(BUCKETS) \
	  -keep '$(KEEP)' -only '$(value ONLY)'

bench-slow: build ## requests on a mount whose reads take DELAYS (0s,5ms,20ms), with NAMES (1000000) names in the bucket
	@$(GO) run ./integration/bench -bin $(BIN)/ostor -fuse $(BIN)/ostor-fuse -names $(NAMES) -slow $(DELAYS) -time 10s

bench-transfers: build ## PUT and GET on one connection, on a mount whose reads, writes and syncs take DELAYS (0s,5ms,20ms, or none); ONLY=ROWS, OLD=FILE
	@$(GO) run ./integration/bench -bin $(BIN)/ostor -fuse $(BIN)/ostor-fuse -transfers $(DELAYS) -rounds 5 -only '$(value ONLY)' $(if $(OLD),-against $(OLD))

AGE = $(BIN)/bench -bin $(BIN)/ostor -age -only "$(ONLY)" $(if $(OLD),-against $(OLD)) $(FLAGS)
ON_FS = $(filter-out file,$(origin FS))
bench-age: program $(if $(ON_FS),build-clusterfs) ## space after overwrites and deletions, how fast it returns, files after 500 restarts; ONLY=mixed,small,tiny,rate,restarts, OLD=FILE, FS=ceph|moosefs (needs 8 GB and 30 minutes)
	@$(GO) build -o $(BIN)/ ./integration/bench
	@$(if $(ON_FS),$$([ "$$(id -u)" = 0 ] || echo sudo) $(BIN)/test-clusterfs -fs "$(FS)" -bin $(BIN) \
	  -command '$(AGE) -dir "$$DIR" -fs "$$SCRIPT"',$(AGE))

bench-space: ONLY = rate
bench-space: bench-age ## only how fast space returns

bench-idle: build ## what the processes of an idle host cost in clusters of 2 to 2000 SERVICES
	@$(GO) run ./integration/bench -bin $(BIN)/ostor -idle $(SERVICES) -time 20s -dir /dev/shm

bench-check: build ## time, CPU and memory of fsck, stopped and beside clients, and of inspect check with NAMES (1000000) objects, or several numbers: 1000000,3000000
	@$(GO) run ./integration/bench -bin $(BIN)/ostor -check $(NAMES) -rounds 3 -time 4s

bench-backup: program ## backups beside cp -a and rclone; ONLY=large,small,changes,memory,clients, FLAGS="-backup-mib 512 ..." (needs 45 GB and rclone)
	@$(GO) run ./integration/bench -bin $(BIN)/ostor -backup $(or $(ONLY),all) -rounds 3 -time 4s $(FLAGS)

bench-procs: build ## separate processes on one host beside one process: CPU and wake-ups for each request; OLD=FILE compares with an older ostor
	@$(GO) run ./integration/bench -bin $(BIN)/ostor -processes -time 200ms $(if $(OLD),-against $(OLD))

bench-bounds: ## the benchmarks that fail when a restart, a refusal, or a request with a limit takes too long
	@OSTOR_LONG=1 $(GO) test -run '^$$' -bench '^BenchmarkBound' -benchtime 1x -p 1 ./integration/{fuse,held,kill,s3,serve}

recovery: ## how long a killed object server with a million objects and a full log takes to reply again
	@OSTOR_RECOVERY=1 $(GO) test -count=1 -v -timeout 60m -run 'TestRecoveryTime' ./objserver | grep -v '^time='

##@ Release

# "$(PACKAGE) WHAT ARCH..." runs the script that builds packages and images, with the settings of
# this file.
PACKAGE = GOTOOLCHAIN=$(NEWEST_GO) GO="$(GO)" BIN="$(BIN)" WEB="$(WEB)" VERSION="$(VERSION)" contrib/packages/build.sh

packages: ## a deb, an rpm and a tarball into ./dist, for this machine or for ARCHES="amd64 arm64"
	@$(PACKAGE) packages $(or $(ARCHES),$$($(GO) env GOHOSTARCH))

image: ## the container images into ./dist, for this machine or for ARCHES="amd64 arm64"; no container engine is needed
	@$(PACKAGE) image $(or $(ARCHES),$$($(GO) env GOHOSTARCH))

release: $(WEB) ## packages and images for amd64 and arm64 into ./dist, with checksums, and a signature with SIGNING_KEY=FILE
	@$(PACKAGE) all $(or $(ARCHES),amd64 arm64)
	@SIGNING_KEY="$(SIGNING_KEY)" contrib/packages/sign.sh

record: ## record the interfaces of RELEASE=VERSION or RELEASE=all for integration/compat (needs root and the git history)
	@[ -n "$(RELEASE)" ] || { echo "usage: make record RELEASE=VERSION, or RELEASE=all" >&2; exit 2; }
	@$(GO) test -vet=off -timeout 1h ./integration/compat -run '^TestRecords$$' -record "$(RELEASE)"

site: $(WEB) ## the documentation as a website into ./dist/site (needs npm)
	@cd internal/tools && $(GO) test -vet=off ./site && $(GO) run ./site -source ../.. -minisearch $(WEB)/minisearch -o ../../dist/site
	@echo "The documentation is in dist/site/index.html"

# CI runs the next targets first, so that most downloading and compiling is over before any test
# must renew a lease in time. Only the linking is left to go test.

seed:
	@echo $(TEST_SEED)

download: ## the toolchain of the packages, and the modules of ostor, its tools and its releases
	@GOTOOLCHAIN=$(NEWEST_GO) $(RETRY) $(GO) version
	@for dir in $(MODULES); do $(RETRY) $(GO) -C $$dir mod download || exit 1; done
	@for commit in $(RELEASED); do source=$$($(OF_RELEASE) $$commit src) && \
	  GOTOOLCHAIN=$(NEWEST_GO) $(RETRY) $(GO) -C $$source mod download || exit 1; done

tools: $(HELM)/helm $(TOFU)/tofu $(ARROW)/python3 $(VAULT)/vault $(KUBERNETES)/kube-apiserver $(MINIO)/minio $(OLDER_MINIO) $(STORES)/garage $(WEB) $(BIN)/oidc/node_modules $(BIN)/npm/package-lock.json $(BIN)/minio-js/node_modules ## the clients and services of the long suites (needs npm and micromamba)

compile: ## the programs of each release, and all tests without running them
	@for commit in $(RELEASED); do $(OF_RELEASE) $$commit bin >/dev/null || exit 1; done
	@$(GO) list -export -test -deps ./... >/dev/null
	@$(GO) tool -n test2json >/dev/null

# The remaining targets install tools. The targets above depend on the tools that they need.

# These programs for tests come from conda-forge, because Debian lacks them. MinIO and Garage are
# under the AGPL, and ostor contains none of their code.
$(BIN)/minio/bin/minio: CONDA = minio-server=2025.01.20.14.49.07 minio-client=2025.08.13.08.35.41
$(OLDER_MINIO): CONDA = minio-server=$(patsubst $(BIN)/minio-%/bin/minio,%,$@)
$(BIN)/stores/bin/garage: CONDA = garage=2.2.0 seaweedfs=4.18
$(BIN)/proxies/bin/traefik: CONDA = caddy=2.11.2 traefik=3.7.1
$(BIN)/vault/bin/vault: CONDA = vault=2.0.1
$(BIN)/kubernetes/bin/%: CONDA = kubernetes-{server,node,client}=1.34.3 etcd=3.4.16
$(BIN)/tofu/bin/tofu: CONDA = opentofu=1.11.5 terraform-provider-aws=6.46.0
$(BIN)/arrow/bin/python3: CONDA = python=3.12 pyarrow=25.0.0 deltalake=1.5.0
$(BIN)/helm/bin/helm: CONDA = kubernetes-helm=4.2.0
$(BIN)/actionlint/bin/actionlint: CONDA = actionlint=1.7.12 shellcheck
$(BIN)/actionlint/bin/actionlint $(BIN)/helm/bin/helm $(BIN)/proxies/bin/traefik $(BIN)/minio/bin/minio $(OLDER_MINIO) $(BIN)/stores/bin/garage $(BIN)/vault/bin/vault $(BIN)/kubernetes/bin/kube-apiserver $(BIN)/kubernetes/bin/kubectl $(BIN)/tofu/bin/tofu $(BIN)/arrow/bin/python3:
	@command -v micromamba >/dev/null || { echo "$(@F) is missing: install micromamba, or say where it is (make help)" >&2; exit 1; }
	@$(RETRY) micromamba create -y -q -p $(abspath $(@D)/..) --override-channels -c conda-forge $(CONDA)

$(BIN)/kubelet:
	@contrib/install-kubelet-deps.sh $@

NPM = command -v npm >/dev/null || { echo "install npm: this target needs some of its packages" >&2; exit 1; }; \
  $(RETRY) npm install --silent --prefix $(@D) --save-exact --ignore-scripts --no-audit --no-update-notifier

$(WEB):
	@$(NPM) axe-core@4.14.2 minisearch@7.3.1

# The OpenID provider for the test of single sign-on.
$(BIN)/oidc/node_modules:
	@$(NPM) oidc-provider@9.17.0

# This target fills a local npm cache. The tests install the same packages again from that cache.
$(BIN)/npm/package-lock.json:
	@$(NPM) --cache $(@D)/cache --omit-lockfile-registry-resolved=false @aws-sdk/client-s3@3.1203.0 @aws-sdk/s3-request-presigner@3.1203.0

$(BIN)/minio-js/node_modules:
	@$(NPM) minio@8.0.7

$(LINT): INLINED = all
$(LINT): internal/tools/lint/go.mod
	@mkdir -p $(BIN)
	@$(RETRY) $(GO) -C $(<D) mod download
	@cd $(<D) && $(GO) build -o $(abspath $(LINT)) github.com/golangci/golangci-lint/v2/cmd/golangci-lint
