# What one types. Everything happens in .venv; Debian packages are installed only where a program is missing, and said.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
export DEBIAN_FRONTEND := noninteractive
export PIP_DISABLE_PIP_VERSION_CHECK := 1
unexport PYTHONDONTWRITEBYTECODE # the tests start the program thousands of times: it is compiled once
export PATH := $(PATH):/usr/local/sbin:/usr/sbin:/sbin

PYTHON ?= python3
PY := .venv/bin/python
PYTEST := $(PY) -m pytest $(PYTEST_ARGS)
INSTALLED := .venv/installed
TOOLS := .venv/tools
# .venv works only in this folder and with this Python: it is made again if the folder was moved or Debian was upgraded.
# Before the first run there is no Python in it, which is no error: the empty answer has .venv made.
ifneq ($(file <$(INSTALLED)),$(CURDIR) $(shell $(PY) -V 2>/dev/null || true))
.PHONY: $(INSTALLED)
endif

# program:package+package ... that the tests run; the lab itself installs what it lacks (`orchestrate lab up`).
PROGRAMS := sshd:openssh-server ssh:openssh-client gcc:gcc+libc6-dev ip:iproute2 mke2fs:e2fsprogs \
	mmdebstrap:mmdebstrap+debian-archive-keyring named:bind9 shellcheck:shellcheck \
	ping:iputils-ping sudo:sudo smbclient:smbclient setfacl:acl getfattr:attr
# program:service that its package starts: the tests start servers of their own.
SERVICES := sshd:ssh named:named

# shell: as_root COMMAND..., and apt_install WHAT-FOR PACKAGE...
define SHELL_HELPERS
if [ -t 0 ]; then sudo=(sudo); else sudo=(sudo -n); fi # nobody there who could type a password
as_root() {
	if [ "$$(id -u)" = 0 ]; then "$$@"
	elif ! command -v sudo >/dev/null; then echo "make: this needs root, and sudo is not installed: $$*" >&2; return 1
	else "$${sudo[@]}" "$$@"; fi
}
apt_install() {
	what=$$1; shift
	if ! command -v apt-get >/dev/null; then echo "make: install these yourself ($$what), there is no apt-get here: $$*" >&2; return 1; fi
	echo "make: installing with apt-get, $$what: $$*"
	set -- env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
		-o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=600 "$$@" # a fresh machine may just be updating itself
	as_root "$$@" >/dev/null 2>&1 </dev/null && return
	# `update` knows no such timeout; what is still wrong after this it says itself.
	as_root timeout 600 python3 -c 'import fcntl; fcntl.lockf(open("/var/lib/apt/lists/lock", "a"), fcntl.LOCK_EX)' || true
	as_root apt-get update -qq </dev/null # a fresh machine has no package lists
	as_root "$$@" >/dev/null </dev/null
}
endef
export SHELL_HELPERS

# For the page.
PROGRAMS += chromium:chromium
# For the site's diagrams.
PROGRAMS += dot:graphviz
# For the rules and queries that docs/ offers to Prometheus.
PROGRAMS += promtool:prometheus
SERVICES += promtool:prometheus

.PHONY: help demo test test-all release-check qemu quick check lint lab-test lab-counts torture obedient sim search crash mutants conformance ssh-matrix bench growth rooms docs site pictures deb clean

SEEDS ?=
STATE ?=
LAB ?=
SERVICE ?=
GFS2 ?=
EVENTS ?=
SEED ?=
KIND ?=
ONLY ?=
JOBS ?=
LABS ?=
SHOW ?=
SINCE ?=
DURATIONS ?=
PROGRAM ?=
LAYOUT ?=
PROCESSORS ?=
PACE ?=
# The kernel of every lab that a target makes: unstable, release, a Debian package or a folder.
KERNEL ?= $(ORCHESTRATE_KERNEL)
export ORCHESTRATE_KERNEL := $(or $(abspath $(wildcard $(KERNEL))),$(KERNEL))

help: ## this list
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/make \1\t\2/p' Makefile | expand -t 18

demo: $(INSTALLED) ## two real kernels (kept in ./lab) that both serve, and a client that writes through a power cut; where one serves, SERVICE=1: a move; POWER_CUT=1
	$(PY) -m orchestrator demo $(if $(SERVICE),--service,$(if $(POWER_CUT),--power-cut,--both-serve))

LINT = $(PY) -m ruff check . && $(PY) -m ruff format --check -q . && $(PY) -m mypy
CHECK = $(LINT) && $(PYTEST) -q tests/project/test_architecture.py tests/project/test_rooms.py tests/project/test_shell_scripts.py
TIER_OPTIONS = $(if $(ONLY),--only '$(ONLY)') $(if $(JOBS),--jobs $(JOBS))

# tests/tiers.toml says which test is in which tier.
test: $(TOOLS) ## check, the tests that tell most, and a pair on real kernels: what CI runs
	exec $(PY) -m tests.tiers test $(TIER_OPTIONS) -- $(PYTEST_ARGS)

test-all: $(TOOLS) ## all other tests, and sim (hours); goes on where it was stopped; ONLY=no-kernels,sim,kernels; SHOW=1
	exec $(PY) -m tests.tiers test-all $(TIER_OPTIONS) $(if $(LABS),--labs $(LABS)) $(if $(STATE),--state '$(STATE)') \
		$(if $(SHOW),--show) -- $(PYTEST_ARGS)

release-check: $(TOOLS) ## what a release needs beside `make test` (hours); goes on where it was stopped on the same commit; SHOW=1
	exec $(PY) -m tests.tiers release-check $(if $(LABS),--labs $(LABS)) $(if $(STATE),--state '$(STATE)') $(if $(SHOW),--show)

qemu: $(TOOLS) ## set-up, power cuts and reboots on Debian's own kernel (hours without KVM); resumable; LAYOUT=both-serve; PROCESSORS=1
	@eval "$$SHELL_HELPERS"
	as_root $(PY) -m tests.lab.on_qemu $(if $(LAYOUT),--layout $(LAYOUT)) $(if $(PROCESSORS),--processors $(PROCESSORS)) $(if $(PACE),--pace $(PACE))

QUICK := tests/goldens tests/witness/test_decisions.py $(addprefix tests/states/test_,gate.py invariants.py on_nodes.py problems.py step_kinds.py)

quick: $(INSTALLED) ## check, the golden plans, each arrow reversed, and the safety rules; needs no root (two minutes)
	$(PYTEST) -q -m 'not long' $(QUICK) >.venv/quick.txt 2>&1 & tests=$$!
	trap 'kill $$tests' INT TERM
	code=0
	$(CHECK) || code=$$?
	wait $$tests || code=$$?
	cat .venv/quick.txt
	exit $$code

check: $(INSTALLED) ## ruff and its format, mypy --strict, shellcheck, and which room may import which
	$(CHECK)

lint: $(INSTALLED) ## only ruff and mypy
	$(LINT)

lab-test: $(TOOLS) ## the tests on real kernels (hours); goes on where it was stopped; SINCE=main: those that a change can affect
	exec $(PY) -m tests.tiers lab-test $(if $(ONLY),--only '$(ONLY)') $(if $(SINCE),--since '$(SINCE)') $(if $(LABS),--labs $(LABS)) \
		$(if $(STATE),--state '$(STATE)') $(if $(SHOW),--show) $(if $(DURATIONS),--keep-durations) -- $(PYTEST_ARGS)

lab-counts: $(INSTALLED) $(TOOLS) ## 20 times `up` killed, 20 times the cable cut; STATE=FILE makes it resumable (an hour or more)
	$(PY) -m tests.lab.counts $(if $(STATE),--state $(STATE))

torture: $(INSTALLED) $(TOOLS) ## EVENTS=300 random faults on real kernels while clients write (hours); JOBS=2; STATE=FILE makes it resumable
	@eval "$$SHELL_HELPERS"
	as_root $(PY) -m fixtures.torture $(if $(EVENTS),--events $(EVENTS)) $(if $(SEED),--seed $(SEED)) $(if $(KIND),--kind $(KIND)) \
		$(if $(ONLY),--only $(ONLY)) $(if $(JOBS),--jobs $(JOBS)) $(if $(STATE),--state '$(STATE)') $(if $(PROGRAM),--program '$(PROGRAM)') \
		$(if $(KERNEL),--kernel '$(KERNEL)')

sim: $(INSTALLED) ## SEEDS=10000: seeds with faults on every core; STATE=FILE makes a long run resumable
	$(PYTEST) -q -m long tests/sim/test_on_nodes_stories.py
	$(PY) -m fixtures.sim $(if $(SEEDS),--seeds $(SEEDS)) $(if $(STATE),--state $(STATE))

obedient: $(INSTALLED) ## an administrator who types only what is advised, from every simulated situation and fault; SEED=0
	$(PY) -m fixtures.obedient $(if $(SEED),--seed $(SEED))

search: $(INSTALLED) ## every joint state of two nodes and the orchestrator, to a fixed point
	$(PY) -m fixtures.search
	$(PY) -m fixtures.search.three
	$(PY) -m fixtures.search.tickets
	$(PY) -m fixtures.search.planned_stop

crash: $(TOOLS) ## the orchestrator killed at every step of every golden situation, and of every long job
	$(PY) -m fixtures.search.crash
	$(PYTEST) -q tests/sim/test_killed_jobs.py tests/sim/test_rolling_jobs.py tests/lab/test_killed_disk_jobs.py

mutants: $(INSTALLED) ## each guard taken away in turn: a disaster has to be found
	$(PY) -m fixtures.search.tickets.mutants
	$(PY) -m fixtures.search.mutants

conformance: $(INSTALLED) ## the lab's recorded scenarios on the simulator; LAB=1: on the lab
	$(PY) -m fixtures.conformance $(if $(LAB),,--sim)

ssh-matrix: $(INSTALLED) $(TOOLS) ## every fault of real sshds at every moment, 20 times over
	$(PY) -m tests.ssh.matrix --times 20

BENCHES := tests.bench.critical_path tests.bench.many_pairs tests.bench.event_latency tests.bench.repair_latency \
	tests.bench.many_clusters tests.bench.many_status tests.bench.event_storm tests.bench.page tests.bench.memory_over_a_day tests.bench.at_rest tests.bench.watching \
	tests.bench.recovery tests.bench tests.bench.service tests.bench.two_servers tests.bench.witness tests.bench.file_server tests.bench.shares \
	tests.bench.sessions tests.bench.versions tests.bench.working_day tests.bench.cache tests.bench.quotas tests.bench.audit tests.bench.commands \
	tests.bench.capacity

bench: $(INSTALLED) $(TOOLS) ## speed, CPU and memory, also beside Pacemaker (an hour); RUNS=10: each fault so often
	@trap 'exit 130' INT
	missed=() number=0
	for part in $(BENCHES); do
		number=$$((number + 1))
		echo; echo "== $$number of $(words $(BENCHES)): python -m $$part"
		$(PY) -m $$part || missed+=("$$part")
	done
	if [ $${#missed[@]} -gt 0 ]; then echo; echo "make bench: failed, or slower than its goal: $${missed[*]}" >&2; exit 1; fi

growth: $(INSTALLED) ## how time and memory grow with resources, journal, files and clusters: at the usual size, 10 and 100 times it
	$(PY) -m tests.bench.growth
	for pairs in 4 40 400; do $(PY) -m tests.bench.many_clusters --pairs $$pairs --rest 10; done

rooms: $(INSTALLED) ## which folder of the code imports which others
	$(PY) -m tests.project.test_rooms

docs: $(INSTALLED) ## write what docs/ has from the code: diagrams, layers, metrics, and the keys and schema of cluster.toml
	$(PY) -m orchestrator.graph >docs/internals/machines.md
	$(PY) -m orchestrator.config.schema >docs/cluster.schema.json
	$(PY) -m tests.project.test_docs
	$(PY) -m tests.supervisor.test_monitoring_docs

site: $(INSTALLED) ## the manual as a web site with search, in dist/site; a broken link fails it
	@eval "$$SHELL_HELPERS"
	if ! command -v dot >/dev/null; then apt_install 'for the diagrams' graphviz; fi
	rm -rf dist/site
	$(PY) -m sphinx --quiet --fail-on-warning --fresh-env --conf-dir fixtures/site --doctree-dir build/site . dist/site

pictures: $(INSTALLED) $(TOOLS) ## make the pictures that README and docs/ show: of the page, and of a terminal
	@eval "$$SHELL_HELPERS"
	if ! fc-list | grep -q Inter; then apt_install 'for the pictures' fonts-inter; fi
	$(PY) -m fixtures.web
	$(PY) -m fixtures.terminal

deb: $(INSTALLED) ## make dist/drbd-orchestrate_*.deb for Debian 12 and 13
	@eval "$$SHELL_HELPERS"
	if ! command -v strip >/dev/null; then apt_install 'for the package' binutils; fi
	fixtures/deb/build.sh $(PY)

clean: ## take down the lab in ./lab, remove .venv and caches
	@if [ -e lab/lab.json ] && [ -x $(PY) ]; then $(PY) -m orchestrator lab down; fi
	rm -rf lab/simulated
	rm -rf .venv build dist *.egg-info .mypy_cache .ruff_cache .pytest_cache .hypothesis .test-runs
	find . -name __pycache__ -type d -prune -exec rm -rf {} +

$(INSTALLED): pyproject.toml
	@eval "$$SHELL_HELPERS"
	if ! $(PYTHON) -c 'import venv, ensurepip' 2>/dev/null; then apt_install 'to make .venv' python3 python3-venv; fi
	$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || {
		echo "make: Python 3.11 or newer is needed, $(PYTHON) is $$($(PYTHON) -V 2>&1); name another: make PYTHON=python3.15" >&2; exit 2; }
	echo "make: installing into .venv"
	$(PYTHON) -m venv --clear .venv
	$(PY) -m pip install -q -e '.[lab,test,dev,site]' </dev/null
	$(PY) -m fixtures.node_wheel
	echo "$$(pwd -P) $$($(PY) -V)" >$@

$(TOOLS): Makefile | $(INSTALLED)
	@eval "$$SHELL_HELPERS"
	missing=() started=()
	for line in $(PROGRAMS); do
		if ! command -v "$${line%%:*}" >/dev/null; then
			names=$${line#*:}; missing+=($${names//+/ })
			for pair in $(SERVICES); do
				if [ "$${pair%%:*}" = "$${line%%:*}" ]; then started+=("$${pair#*:}.service"); fi
			done
		fi
	done
	if [ $${#missing[@]} -gt 0 ]; then apt_install 'for the tests' "$${missing[@]}"; fi
	for service in "$${started[@]}"; do
		if [ ! -d /run/systemd/system ]; then break; fi # no systemd: nothing was started
		echo "make: switching $$service off again: the tests start a server of their own"
		as_root systemctl disable --now -q "$$service" || echo "make: it could not be switched off: look at $$service yourself" >&2
	done
	touch $@

# A recipe is one script, not a shell per line.
.ONESHELL:
